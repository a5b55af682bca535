// @ts-check
// Holds a lock, waits for another, watches and consumes. See worker in workers_test.go.

import { Client, op } from "coxswain";

const [root, name, watches] = process.argv.slice(2);
const client = new Client();
const since = BigInt(process.env.SINCE ?? "");

await Promise.all([
  client.lock(`${root}/locks/${name}`, async (hold) => {
    for (;;) {
      await hold.commit(op.incr(`${root}/${name}`));
      await hold.sleep(500);
    }
  }),
  client.lock(`${root}/locks/line`, () => console.log("turn")),
  client.consume(`${root}/queues/${name}`, (item) => console.log(`item ${item.text}`)),
  ...Array.from({ length: Number(watches) }, async (_, index) => {
    for await (const event of client.watch(`${root}/tick`, { since })) console.log(`watch${index} ${event.nodes[0]?.text}`);
  }),
]);
