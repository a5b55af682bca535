// @ts-check
// Runs the cases of TestInteropHandlers, all at once.
import { json } from "node:stream/consumers";
import { Client, op } from "coxswain";

const century = 100 * 365 * 86_400_000;

/**
 * @param {{ address: string, control: string, queue: string, failed: string, result: string, steps: string[],
 *   worker: boolean, unanswered: boolean, ttl: number, stop_timeout: number, timeout: number }} test
 */
async function run(test) {
  const [stopping, aborting] = [new AbortController(), new AbortController()];
  const tell = (/** @type {string} */ event) => fetch(test.control + encodeURIComponent(event));
  /** @type {Record<string, (job: import("coxswain").Item) => unknown>} */
  const steps = {
    ack: (job) => job.ack(op.incr(test.result)),
    "bad ack": (job) => job.ack(op.incr(test.result), op.delete("/missing")),
    finish: (job) => job.finish("ok", { ops: [op.incr(test.result)] }),
    "bad finish": (job) => job.finish(Buffer.alloc(1 << 17), { ops: [op.incr(test.result)] }),
    retry: (job) => job.retry(3_600_000),
    "bad retry": (job) => job.retry(century),
    postpone: (job) => job.postpone(3_600_000),
    "give up": (job) => job.fail("the job is invalid"),
    wait: (job) => job.sleep(),
    fail: () => Promise.reject(new Error("the handler has failed")),
    hang: () => new Promise(() => {}),
    stop: () => stopping.abort(),
    abort: () => aborting.abort(),
  };
  const handle = async (/** @type {import("coxswain").Item} */ job) => {
    if (job.text === "next") await tell("continues").then(() => new Promise(() => {}));
    for (const step of test.steps) {
      const name = step.replace(/^catch /, "");
      try {
        await (steps[name] ?? (() => tell(name)))(job);
      } catch (error) {
        if (name === step) throw error;
      }
    }
  };
  const client = new Client({ servers: [test.address], ttlMs: test.ttl * 1000, timeoutMs: test.ttl * 1000 });
  const options = { maxAttempts: 2, failedQueue: test.failed, stop: stopping.signal, stopTimeoutMs: test.stop_timeout * 1000, timeoutMs: test.timeout * 1000 };
  if (test.unanswered) void tell("await claim").then(() => stopping.abort());
  try {
    await client.consume(test.queue, handle, { signal: aborting.signal, ...(test.worker && options) });
    await tell("stops");
  } catch (error) {
    await tell(error === aborting.signal.reason ? "stops" : "fails");
  }
}

await Promise.all(/** @type {Parameters<typeof run>[0][]} */ (await json(process.stdin)).map(run));
