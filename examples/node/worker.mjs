// @ts-check
// examples/node/worker.mjs: a pool of eight, on any number of machines.
import { Client, op } from "coxswain";

const client = new Client();
const work = () =>
  client.consume("jobs", async (job) => {
    // job.signal aborts if the job is reassigned.
    const path = `/results/${encodeURIComponent(job.text)}`;
    const store = op.create(path, job.text.toUpperCase(), { parents: true, ifAbsent: true });
    await job.ack(store, op.incr("/finished"));
  });
await Promise.all(Array.from({ length: 8 }, work));
