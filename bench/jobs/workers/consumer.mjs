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
  const stopping = new AbortController();
  if (line.startsWith("results")) {
    await using producer = new Client({ servers: process.argv[2] });
    const worker = client.consume("jobs", (job) => job.finish(job.data), { stop: stopping.signal });
    for (let left = Number(line.split(" ")[1]); left > 0; left--) {
      const id = await producer.enqueue("jobs", "x".repeat(100));
      if ((await producer.job("jobs", id, { waitMs: 60_000 })).result?.data.length !== 100) throw new Error("wrong result");
    }
    stopping.abort();
    await worker;
    console.log("ok");
    continue;
  }
  const [workers, concurrency, jobs] = line.split(" ").slice(1).map(Number);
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
