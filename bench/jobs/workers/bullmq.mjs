// The BullMQ worker. ../measure.go describes its commands. It is not type-checked, because only the
// benchmark installs BullMQ.
import { createInterface } from "node:readline";
import { Queue, QueueEvents, Worker } from "bullmq";

const [host, port] = process.argv[2].split(":");
const connection = { host, port: Number(port) };
const queue = new Queue("jobs", { connection });
let worker;
for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...numbers] = line.split(" ");
  if (command === "run") {
    const [, concurrency, jobs] = numbers.map(Number);
    let handled = 0;
    const handle = async () => {
      if (++handled === jobs) console.log("ok");
    };
    worker = new Worker("jobs", handle, { connection, concurrency });
    continue;
  }
  if (command === "results") {
    const events = new QueueEvents("jobs", { connection });
    worker = new Worker("jobs", async (job) => job.data, { connection });
    await events.waitUntilReady();
    for (let left = Number(numbers[0]); left > 0; left--) {
      const job = await queue.add("job", "x".repeat(100), { removeOnComplete: { age: 600 } });
      if ((await job.waitUntilFinished(events)) !== job.data) throw new Error("wrong result");
    }
    await Promise.all([worker.close(), events.close()]);
  } else if (command === "fill") {
    // Removing a finished job is what coxswain does, and is cheaper than keeping it.
    const job = { name: "job", data: "x".repeat(100), opts: { removeOnComplete: true } };
    for (let left = Number(numbers[0]); left > 0; left -= 500) await queue.addBulk(Array(Math.min(left, 500)).fill(job));
  } else {
    await worker.close();
    if ((await queue.getJobCountByTypes("waiting", "active", "failed")) > 0) throw new Error("some jobs were not completed");
  }
  console.log("ok");
}
await queue.close();
