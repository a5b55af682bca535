// The options of consume. TestInteropHandlers checks what happens to a single job.

import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { Client, ClosedError, type Item, type WorkerOptions, op } from "coxswain";
import { startCluster } from "./cluster.js";

const [server] = [...(await startCluster(1)).keys()] as [string];
const connect = (warn: (message: string) => void = () => {}) => new Client({ servers: server, warn });

test("bad options are rejected", async () => {
  await using client = connect();
  for (const options of [
    { concurrency: 0 },
    { concurrency: 1.5 },
    { concurrency: "2" },
    { maxAttempts: 0, failedQueue: "failed" },
    { maxAttempts: 3, failedQueue: "/queues/q" },
    { retryDelayMs: 0 },
    { retryDelayMs: NaN },
    { retryDelayMs: Infinity },
    { retryDelayMs: 2, maxRetryDelayMs: 1 },
    { maxRetryDelayMs: 500 },
    { stopTimeoutMs: -1 },
    { timeoutMs: -1 },
    { stop: new AbortController() },
  ]) {
    await assert.rejects(client.consume("q", () => {}, options as WorkerOptions), /^(Type|Range)Error/, JSON.stringify(options));
  }
  await assert.rejects(client.consume("q", async function* () {}), /generator/);
});

test("an unknown option is reported once", async () => {
  const warnings: string[] = [];
  await using client = connect((message) => warnings.push(message));
  const options = { stop: AbortSignal.abort(), maxAttemps: 3 };
  for (let i = 0; i < 2; i++) await client.consume("q", () => {}, options);
  assert.equal(warnings.length, 1);
  assert.match(warnings[0]!, /unknown option maxAttemps/);
});

test("an ack that the handler did not await is not overtaken", async () => {
  await using client = connect();
  const stopping = new AbortController();
  await client.enqueue("unawaited", "");
  const handle = (job: Item) => {
    job.ack(op.delete("/missing")).catch(() => {});
    stopping.abort();
  };
  await client.consume("unawaited", handle, { stop: stopping.signal });
  assert.equal(await client.queueLength("unawaited"), 1);
  assert.equal(getEventListeners(stopping.signal, "abort").length, 0);
});

test("a failing job waits ever longer, and then moves unchanged", async () => {
  const warnings: string[] = [];
  await using client = connect((message) => warnings.push(message));
  const stopping = new AbortController();
  const id = await client.enqueue("failing", "job");
  const times: number[] = [];
  const handle = (job: Item) => {
    if (times.push(performance.now()) === 3) stopping.abort();
    job.data.fill(0);
    return Promise.reject(undefined);
  };
  await client.consume("failing", handle, { maxAttempts: 3, failedQueue: "failed", retryDelayMs: 600, stop: stopping.signal });
  assert.ok(times[2]! - times[1]! >= 1200);
  const moved = await client.take("failed", (job) => job, { timeoutMs: 0 });
  assert.equal(moved.text, "job");
  assert.equal(warnings.at(-1), `job ${id} was moved to the failed queue failed`);
  assert.equal(moved.id, id);
  assert.equal(warnings.filter((message) => message.includes(id)).length, 4);
});

test("the deadline releases a job whose handler never ends, which uses no attempt", async () => {
  await using client = connect();
  const stopping = new AbortController();
  await client.enqueue("endless", "");
  await client.consume("endless", () => new Promise(() => stopping.abort()), { stop: stopping.signal, stopTimeoutMs: 0 });
  assert.equal(await client.take("endless", (job) => job.attempt), 1);
});

test("a failing job blocks no other, and cannot forge a log line", async () => {
  const warnings: string[] = [];
  await using client = connect((message) => warnings.push(message));
  const aborting = new AbortController();
  await client.transaction([op.enqueue("plain", "bad\ncoxswain: \x1b[2J"), op.enqueue("plain", "good")]);
  const handle = (job: Item) => (job.text === "good" ? job.ack().then(() => aborting.abort()) : Promise.reject(new Error(job.text)));
  await assert.rejects(client.consume("plain", handle, { signal: aborting.signal }), { name: "AbortError" });
  assert.equal(await client.queueLength("plain"), 1);
  assert.match(warnings[0]!, /failed at attempt 1: Error: bad\n {2}coxswain: \\x1b\[2J\n/);
});

test("a worker claims no more than it can start", async () => {
  await using client = connect();
  const stopping = new AbortController();
  await client.transaction(Array.from({ length: 5 }, () => op.enqueue("slots", "")));
  let [started, claims] = [0, 0];
  const handle = async (job: Item) => {
    if (++started === 3) {
      claims = (await client.tree("/queues/slots")).filter(({ path }) => path.endsWith("/claim")).length;
      stopping.abort();
    }
    await job.sleep();
  };
  await client.consume("slots", handle, { concurrency: 3, stop: stopping.signal, stopTimeoutMs: 0 });
  assert.deepEqual([started, claims], [3, 3]);
});

test("close ends a worker", async () => {
  const client = connect();
  await client.enqueue("closing", "");
  await assert.rejects(client.consume("closing", () => client.close(), { concurrency: 3 }), ClosedError);
});

test("handlers that block the event loop do not lose their batch", async () => {
  await using client = new Client({ servers: server, ttlMs: 4000 });
  const jobs = 10; // together they block for longer than the TTL
  const stopping = new AbortController();
  const valid: boolean[] = [];
  for (let i = 0; i < jobs; i++) await client.enqueue("blocking", "");
  const handle = (job: Item) => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 450);
    if (valid.push(job.valid) === jobs) stopping.abort();
  };
  await client.consume("blocking", handle, { concurrency: jobs, stop: stopping.signal });
  assert.deepEqual(valid, Array(jobs).fill(true));
  assert.equal(await client.queueLength("blocking"), 0);
});

test("a handler that has timed out keeps its slot", async () => {
  await using client = connect();
  const [stopping, started] = [new AbortController(), [] as string[]];
  await client.transaction(["slow", "next"].map((text) => op.enqueue("slow", text)));
  const handle = async (job: Item) => {
    started.push(job.text);
    if (job.text === "next") return stopping.abort();
    await assert.rejects(job.sleep(), /timed out/);
    await assert.rejects(job.ack(), /timed out/);
    while (await client.exists(job.node));
    await client.take("slow", (waiting) => started.push(`left ${waiting.text}`), { timeoutMs: 0 }); // the worker has not taken it
  };
  await client.consume("slow", handle, { timeoutMs: 50, retryDelayMs: 600_000, stop: stopping.signal });
  assert.deepEqual(started, ["slow", "left next", "next"]);
});

test("a handler that ignores its timeout stops the worker", async () => {
  await using client = connect();
  const id = await client.enqueue("hung", "");
  const consumed = client.consume("hung", () => new Promise(() => {}), { timeoutMs: 50, stopTimeoutMs: 50, maxAttempts: 1 });
  await assert.rejects(consumed, new RegExp(`${id} ignores its timeout`));
  let failed;
  while (!([failed] = await client.failedJobs("hung")).length);
  assert.deepEqual(failed!.errors.map(({ error }) => error), ["the handler timed out after 0.05s"]);
});
