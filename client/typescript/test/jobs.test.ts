// Failed jobs, keys, schedules, pausing and the rate limiter. The recipes' tests cover their rules.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BadRequestError, Client, ClosedError, HoldLostError, type Item, NoNodeError, WaitTimeoutError, op } from "coxswain";
import { Transport } from "../dist/transport.js";
import { startCluster } from "./cluster.js";
import { relay } from "./relay.js";

const [server] = [...(await startCluster(1)).keys()] as [string];
const connect = () => new Client({ servers: server, warn() {} });
const now = { timeoutMs: 0 };

test("a failed job keeps its ID and errors", async () => {
  await using client = connect();
  const [stopping, began] = [new AbortController(), Date.now()];
  const id = await client.enqueue("invoices", "order");
  const handle = ({ attempt }: Item) => {
    if (attempt === 2) stopping.abort();
    throw new RangeError(`no VAT number ${attempt}`, { cause: { field: "vat" } });
  };
  await client.consume("invoices", handle, { maxAttempts: 2, retryDelayMs: 1, stop: stopping.signal });
  const [failed, ...others] = await client.failedJobs("invoices");
  assert.deepEqual([failed!.id, failed!.text, failed!.origin, failed!.attempts, others], [id, "order", "/queues/invoices", 2, []]);
  const want = [1, 2].map((n) => [n, `RangeError: no VAT number ${n}; caused by { field: 'vat' }`]);
  assert.deepEqual(failed!.errors.map(({ attempt, error }) => [attempt, error]), want);
  assert.ok(failed!.errors.every(({ time }) => began <= time.getTime() && time.getTime() <= Date.now()));
  assert.equal(await client.queueLength("invoices"), 0);
  await client.requeue("invoices", id);
  const job = await client.take("invoices", (job) => job.fail("still none").then(() => job), now);
  assert.deepEqual([job.id, job.attempt, job.errors, job.due, job.acknowledged], [id, 1, failed!.errors, undefined, false]);
  assert.equal((await client.failedJobs("invoices"))[0]!.errors.at(-1)!.error, "still none");
  await client.cancel("invoices", id);
  assert.deepEqual(await client.failedJobs("invoices"), []);
  await assert.rejects(client.requeue("invoices", id), NoNodeError);
});

test("failedJobs lists all pages and large data", async () => {
  await using client = connect();
  const stopping = new AbortController();
  const payloads = ["", "x".repeat(5000), ...Array.from({ length: 50 }, (_, i) => String(i))];
  await client.transaction(payloads.map((data) => op.enqueue("many", data)));
  let seen = 0;
  const handle = () => {
    if (++seen === payloads.length) stopping.abort();
    throw new Error("\ud800" + "é".repeat(5000));
  };
  await client.consume("many", handle, { concurrency: 64, maxAttempts: 1, stop: stopping.signal });
  const failed = await client.failedJobs("many");
  assert.deepEqual(failed.map(({ text }) => text).sort(), payloads.sort());
  assert.ok(failed.every(({ errors }) => errors[0]!.error.startsWith("Error: \ufffdéé")));
});

test("fail moves a job to the worker's failed queue", async () => {
  await using client = connect();
  const stopping = new AbortController();
  const id = await client.enqueue("payments", "");
  const handle = (job: Item) => (stopping.abort(), job.fail(new Error("unknown currency")));
  await client.consume("payments", handle, { failedQueue: "payments-failed", stop: stopping.signal });
  const job = await client.take("payments-failed", (job) => job, now);
  assert.deepEqual([job.id, job.origin, job.errors.map(({ error }) => error)], [id, "/queues/payments", ["Error: unknown currency"]]);
  await client.requeue("payments-failed", id);
  assert.deepEqual([await client.queueLength("payments"), await client.queueLength("payments-failed")], [1, 0]);
});

test("postponing uses no attempt", async () => {
  await using client = connect();
  const id = await client.enqueue("postponed", "");
  for (const delayMs of [0, 1, 3_600_000]) {
    assert.deepEqual(await client.take("postponed", (job) => job.postpone(delayMs).then(() => [job.id, job.attempt])), [id, 1]);
  }
  await assert.rejects(client.take("postponed", () => {}, now), WaitTimeoutError);
  assert.equal(await client.queueLength("postponed"), 1);
});

test("a key drops a duplicate, but not its transaction", async () => {
  await using client = connect();
  const id = await client.enqueue("keyed", "first", { key: "k", keepMs: 60_000 });
  assert.equal(await client.enqueue("keyed", "second", { key: "k" }), id);
  const { results } = await client.transaction([op.enqueue("keyed", "", { key: "k" }), op.enqueue("keyed", "", { key: "other" }), op.incr("/keyed")]);
  assert.deepEqual([results[0]!.path, results[0]!.existed, results[1]!.existed, results[2]!.sum], [id, true, false, 1]);
  for (const options of [{ key: "" }, { key: "k", keepMs: 0 }, { key: "k", keepMs: NaN }, { keepMs: 1 }]) {
    await assert.rejects(client.enqueue("keyed", "", options), BadRequestError, JSON.stringify(options));
  }
  assert.equal(await client.queueLength("keyed"), 2);
});

test("a paused queue delivers nothing", async () => {
  await using client = connect();
  await client.pauseQueue("paused");
  const id = await client.enqueue("paused", "");
  assert.equal(await client.queuePaused("paused"), true);
  await assert.rejects(client.take("paused", () => {}, now), WaitTimeoutError);
  await client.resumeQueue("paused");
  assert.deepEqual([await client.take("paused", (job) => job.id, now), await client.queuePaused("paused")], [id, false]);
});

test("a schedule adds a job when it is due", async () => {
  await using client = connect();
  const rule = { zone: "Europe/Berlin", priority: 7, runMissed: true };
  await client.schedule("ticks", "every second", "* * * * * *", { ...rule, data: "tick" });
  const listed = await client.schedules("ticks");
  const job = await client.take("ticks", (job) => job);
  assert.deepEqual(listed, [{ name: "every second", cron: "* * * * * *", ...rule, next: job.due, overdue: false }]);
  assert.equal(job.text, "tick");
  await assert.rejects(client.schedule("ticks", "bad", "every day"), BadRequestError);
  await client.unschedule("ticks", "every second");
  assert.deepEqual(await client.schedules("ticks"), []);
});

test("a limiter is shared", async () => {
  await using client = connect();
  const limiter = client.limiter("partner/api", 0.001, 3);
  assert.deepEqual([await limiter.allow({ take: 2 }), await client.limiter("partner/api", 0.001, 3).allow(), await limiter.allow()], [true, true, false]);
  await assert.rejects(limiter.wait({ timeoutMs: 600_000 }), WaitTimeoutError); // at once
  await assert.rejects(limiter.wait({ take: 4 }), BadRequestError);
  await limiter.setLimit(100, 3);
  await limiter.wait({ take: 3 });
});

test("a refused attempt tells how long to wait", async () => {
  await using client = connect();
  const limiter = client.limiter("refusing", 0.001, 1);
  assert.deepEqual(await limiter.attempt({ timeoutMs: 60_000 }), { granted: true, retryAfterMs: 0 });
  const { granted, retryAfterMs } = await limiter.attempt();
  assert.ok(!granted && retryAfterMs > 900_000 && retryAfterMs <= 1_000_000, String(retryAfterMs));
});

test("allow gives up after its timeout", async () => {
  using silent = await relay(server, () => new Promise(() => {}));
  await using client = new Client({ servers: silent.address, warn() {} });
  await assert.rejects(client.limiter("silent", 1, 1).allow({ timeoutMs: 50 }), { name: "UnavailableError", message: /gave up waiting/ });
});

test("a job's error includes the causes inside an AggregateError", async () => {
  await using client = connect();
  const stopping = new AbortController();
  await client.enqueue("aggregate", "");
  const handle = () => (stopping.abort(), Promise.any(["refused", "unreachable"].map((text) => Promise.reject(new Error(text)))));
  await client.consume("aggregate", handle, { maxAttempts: 1, stop: stopping.signal });
  const [job] = await client.failedJobs("aggregate");
  assert.match(job!.errors[0]!.error, /^AggregateError.*; caused by Error: refused; caused by Error: unreachable$/);
});

test("close ends a wait for tokens", async () => {
  const client = connect();
  const limiter = client.limiter("closing", 0.001, 1);
  await limiter.wait();
  const waiting = assert.rejects(limiter.wait(), ClosedError);
  assert.equal(await limiter.allow(), false);
  await client.close();
  await waiting;
});

test("a wait for tokens sends a long request only if it is overtaken", async (t) => {
  await using client = connect();
  for (const [second, long] of [[30_000, 330_000], [100, 20_000]]) {
    const bodies = [{ granted: false, retry_ms: 100 }, { granted: false, retry_ms: second }, { granted: true }];
    const waits: unknown[] = [];
    const call = t.mock.method(Transport.prototype, "call", async ({ waitMs }: { waitMs: number }) => ({ body: bodies[waits.push(waitMs) - 1] }));
    await client.limiter("busy", 1, 1).wait();
    call.mock.restore();
    assert.deepEqual(waits, [20_000, 20_000, long]);
  }
});

test("tryEnqueue reports a duplicate", async () => {
  await using client = connect();
  const { id, added } = await client.tryEnqueue("tried", "", { key: "k" });
  assert.deepEqual([added, await client.tryEnqueue("tried", "", { key: "k" })], [true, { id, added: false }]);
});

test("a job reports its progress and result", async () => {
  await using client = connect();
  const id = await client.enqueue("exports", "");
  const status = { id, attempts: 1, errors: [], progress: undefined, result: undefined, resultDropped: false };
  assert.deepEqual(await client.job("exports", id, { waitMs: 10 }), { ...status, state: "ready", attempts: 0 });
  await client.take("exports", async (job) => {
    await job.progress("40%");
    const progress = { data: Buffer.from("40%"), text: "40%" };
    assert.deepEqual(await client.job("exports", id.split("/").at(-1)!), { ...status, state: "claimed", progress });
    const results = await job.finish("", { ops: [op.incr("/exported")], keepMs: 60_000 });
    assert.deepEqual([results.map(({ sum }) => sum), job.acknowledged], [[1], true]);
  });
  assert.deepEqual(await client.job("exports", id), { ...status, state: "finished", result: { data: Buffer.alloc(0), text: "" } });
});

test("late progress fails only a caller that awaits it", async () => {
  await using client = connect();
  await client.enqueue("late", "");
  await client.take("late", async (job) => {
    await job.finish("");
    void job.progress("ignored");
    await assert.rejects(job.progress("awaited"), HoldLostError);
  });
});

test("a job without a record is unknown", async () => {
  await using client = connect();
  const id = await client.enqueue("plain", "");
  await client.take("plain", (job) => job.ack());
  assert.equal((await client.job("plain", id, { waitMs: Infinity })).state, "unknown");
  for (const bad of ["", ".."]) await assert.rejects(client.job("plain", bad), BadRequestError);
  await assert.rejects(client.job("plain", id, { waitMs: NaN }), RangeError);
});

test("a rejected result acknowledges nothing", async () => {
  await using client = connect();
  for (const result of ["x".repeat(64 * 1024 + 1), { not: "bytes" }]) {
    const [id, stopping] = [await client.enqueue("rejected", ""), new AbortController()];
    const handle = (job: Item) => (stopping.abort(), job.finish(result as string).catch(() => {}));
    await client.consume("rejected", handle, { maxAttempts: 1, stop: stopping.signal });
    assert.equal((await client.job("rejected", id)).state, "failed");
  }
});

test("abort ends the handler and every wait", async () => {
  await using client = connect();
  const id = await client.enqueue("aborted", "");
  // They outnumber the requests that a client sends at a time, and must not hold up the others.
  const waits = Array.from({ length: 200 }, () => client.job("aborted", id, { waitMs: Infinity }));
  await assert.rejects(client.take("aborted", (job) => client.abort("aborted", id).then(() => job.sleep())), HoldLostError);
  assert.deepEqual(new Set((await Promise.all(waits)).map(({ state }) => state)), new Set(["cancelled"]));
  await assert.rejects(client.abort("aborted", id), NoNodeError);
});
