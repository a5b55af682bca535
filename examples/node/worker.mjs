// @ts-check
// examples/node/worker.mjs: eight jobs at a time, on any number of machines.
import { Client, op } from "coxswain";

const stopping = new AbortController();
process.once("SIGTERM", () => stopping.abort());

const client = new Client();
const options = { concurrency: 8, maxAttempts: 5, stop: stopping.signal };
await client.consume("jobs", async (job) => { // an error affects only this job
  const path = `/results/${encodeURIComponent(job.text)}`;
  const store = op.create(path, job.text.toUpperCase(), { parents: true, ifAbsent: true });
  await job.ack(store, op.incr("/finished"));
}, options);
await client.close();
