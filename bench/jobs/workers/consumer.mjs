// @ts-check
// The TypeScript worker. ../measure.go describes its commands.
import { createInterface } from "node:readline";
import { Client } from "coxswain";

const client = new Client({ servers: process.argv[2] });
let stop = async () => {};
for await (const line of createInterface({ input: process.stdin })) {
  if (line === "stop") {
    await stop();
    console.log("ok");
    continue;
  }
  const [workers, concurrency, jobs] = line.split(" ").slice(1).map(Number);
  const stopping = new AbortController();
  let handled = 0;
  const handle = async () => {
    if (++handled === jobs) console.log("ok");
  };
  const running = Array.from({ length: workers }, () => client.consume("jobs", handle, { concurrency, stop: stopping.signal }));
  stop = async () => {
    stopping.abort();
    await Promise.all(running);
  };
}
await client.close();
