// @ts-check
// The TypeScript counterpart of jobs.py, which describes it.
import { setTimeout } from "node:timers/promises";
import { Client, op } from "coxswain";

const isReplica = process.argv[2] === "replica";

/** @param {import("coxswain").Item} job */
async function handle(job) {
  const [kind] = job.text.split("-");
  if (kind === "bad" || (kind === "flaky" && job.attempt === 1)) throw new Error("the job has failed");
  if (kind === "slow") await setTimeout(500);
  if (kind === "endless" || (kind === "long" && isReplica)) await job.sleep(3_600_000);
  if (kind === "crash") await setTimeout(200).then(() => process.exit(9));
  await job.ack(op.create(`/results/${job.text}`, String(job.attempt), { parents: true }));
}

const stopping = new AbortController();
process.once("SIGTERM", () => stopping.abort());
const client = new Client({ ttlMs: 4000 });
console.log("started");
if (process.argv[2] === "pool") {
  const loop = async () => {
    for (;;) await client.take("jobs", handle);
  };
  await Promise.all(Array.from({ length: 8 }, loop));
}
const size = isReplica ? { concurrency: 64, stopTimeoutMs: 100 } : { concurrency: 8 };
await client.consume("jobs", handle, { ...size, maxAttempts: 3, failedQueue: "failed", retryDelayMs: 10, stop: stopping.signal });
await client.close();
