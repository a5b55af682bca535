// Delayed items, contenders, caches and reentry.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Client, ClosedError, HoldLostError, type Item, WaitTimeoutError, op } from "coxswain";
import { startCluster } from "./cluster.js";
import { relay } from "./relay.js";

const [server] = [...(await startCluster(1)).keys()] as [string];
const connect = (servers = server) => new Client({ servers, warn() {} });

test("a delayed item holds up no other", async () => {
  await using client = connect();
  await client.enqueue("delayed", "never", { delayMs: 3_600_000, priority: 0 });
  const [later, soon] = [await client.enqueue("delayed", "later"), await client.enqueue("delayed", "soon")];
  const seen: unknown[] = [];
  let due = 0;
  const handle = async (item: Item) => {
    seen.push([item.id, item.attempt]);
    assert.ok(item.attempt === 1 || performance.now() >= due);
    if (item.attempt === 2) throw new SyntaxError();
    due = performance.now() + 200;
    await item.retry(item.text === "soon" ? 200 : 3_600_000);
  };
  await assert.rejects(client.consume("delayed", handle), SyntaxError);
  assert.deepEqual(seen, [[later, 1], [soon, 1], [soon, 2]]);
  assert.equal(await client.queueLength("delayed"), 3);
  for (const delayMs of [-1, NaN, Infinity]) assert.throws(() => op.enqueue("delayed", "", { delayMs }), RangeError);
});

test("a delay applies once if its response is lost", async () => {
  const requests = new Set<string>();
  let dropped = 0;
  using link = await relay(server, (data) => {
    if (data.includes("POST") && data.includes("delay")) requests.add(data.toString());
    return !(data.toString().startsWith("HTTP/1.1") && dropped < requests.size && ++dropped);
  });
  await using client = connect(link.address);
  await client.enqueue("once", "", { delayMs: 1 });
  await client.take("once", (item) => item.retry(3_600_000));
  assert.deepEqual([dropped, await client.queueLength("once")], [2, 1]);
});

test("contenders lists holders and then waiters", async () => {
  await using client = connect();
  assert.deepEqual(await client.contenders("asked"), []);
  const hold = await client.acquire("asked", { label: Buffer.of(255) });
  await using events = client.watch("/locks/asked", { recursive: true });
  await events.next();
  const waiter = client.lock("asked", () => {}, { shared: true, label: "reader" });
  await events.next();
  const [first, second] = await client.contenders("asked");
  assert.deepEqual([first?.node, first?.fence, first?.holds, first?.data], [hold.node, hold.fence, true, Buffer.of(255)]);
  assert.deepEqual([second?.holds, second?.shared, second?.text], [false, true, "reader"]);
  assert.ok(first?.name.endsWith(`/${process.pid}`));
  await hold.release();
  await waiter;
});

test("a cache shows whole transactions", async () => {
  await using client = connect();
  const cache = await client.cache("/cached");
  const catchUp = async (zxid: bigint) => {
    while (cache.zxid < zxid) {
      assert.equal(cache.get("/cached/a")?.text, cache.get("/cached/a/b")?.text);
      await client.get("/");
    }
  };
  assert.equal(cache.nodes().size, 0);
  await client.transaction([op.create("/cached/a/b", "", { parents: true }), op.create("/cached/c")]);
  for (let i = 0; i < 20; i++) await client.transaction(["a", "a/b"].map((name) => op.set(`/cached/${name}`, String(i))));
  await catchUp((await client.get("/cached/a")).stat.mzxid);
  assert.deepEqual([cache.children("/cached"), cache.get("/cached/a/b")?.text], [["a", "c"], "19"]);
  await client.delete("/cached/a", { recursive: true });
  await catchUp((await client.put("/cached", "")).mzxid);
  assert.deepEqual([[...cache.nodes().keys()], cache.children("/cached")], [["/cached", "/cached/c"], ["c"]]);
  await cache.close();
  assert.throws(() => cache.get("/cached"), ClosedError);
});

test("concurrent calls that reenter a lock take turns", async () => {
  await using client = connect();
  const locked = <T>(work: () => Promise<T>, timeoutMs?: number) => client.lock("turns", work, { reentrant: true, timeoutMs });
  const add = () => locked(async () => client.put("/turns", String(Number((await client.get("/turns")).text) + 1)));
  await client.put("/turns", "0");
  await locked(() => Promise.all([add(), locked(() => Promise.all([add(), add()])), add()]));
  assert.equal((await client.get("/turns")).text, "4");

  // The first call keeps its turn until the second has given up.
  let giveUp = () => {};
  const gaveUp = new Promise<void>((resolve) => (giveUp = resolve));
  await locked(() => Promise.all([locked(() => gaveUp), assert.rejects(locked(add, 0), WaitTimeoutError).finally(giveUp)]));
});

test("reentrant calls that wait long cause one warning, which keeps no process alive", { timeout: 60_000 }, async (t) => {
  let warnings = 0;
  let release = () => {};
  const warned = new Promise<void>((resolve) => (release = resolve));
  const warn = (message: string) => {
    if (!message.includes("reentrant call")) return;
    warnings++;
    release();
  };
  await using client = new Client({ servers: server, warn });
  const locked = (work: () => Promise<void>) => client.lock("stuck", work, { reentrant: true });
  await locked(async () => {
    const timers = t.mock.method(globalThis, "setTimeout");
    const calls = [locked(() => warned), locked(async () => {}), locked(async () => {})];
    const waits = timers.mock.calls.slice(1);
    timers.mock.restore();
    assert.deepEqual(waits.map((call) => call.result?.hasRef()), [false, false]);
    for (const call of waits) call.arguments[0]();
    await Promise.all(calls);
  });
  assert.equal(warnings, 1);
});

test("after close, reentrant calls fail in order and leave no timeout running", async (t) => {
  await using client = connect();
  const timeoutMs = 12_345;
  const locked = (work: () => Promise<void>) => client.lock("queued", work, { reentrant: true, timeoutMs });
  const [started, cleared] = [t.mock.method(globalThis, "setTimeout"), t.mock.method(globalThis, "clearTimeout")];
  const failures: [number, boolean][] = [];
  let stopped: boolean[] = [];
  const closeClient = async () => {
    await client.close();
    await setImmediate(); // Node reports unhandled rejections before this returns
    const timeouts = started.mock.calls.filter((call) => call.arguments[1] === timeoutMs).map((call) => call.result);
    stopped = timeouts.map((timer) => cleared.mock.calls.some((call) => call.arguments[0] === timer));
  };
  const outer = locked(async () => {
    const calls = [locked(closeClient), locked(async () => {}), locked(async () => {})];
    for (const [i, call] of calls.entries()) {
      await call.catch((error: unknown) => failures.push([i, error instanceof HoldLostError]));
    }
  });
  await assert.rejects(outer, HoldLostError);
  assert.deepEqual(failures, [[0, true], [1, true], [2, true]]);
  assert.deepEqual(stopped, [true, true, true]);
});

test("concurrent readers that reenter a lock run together", async () => {
  await using client = connect();
  const reading = <T>(work: () => Promise<T>) => client.lock("readers", work, { shared: true, reentrant: true, timeoutMs: 5000 });
  let arrive = () => {};
  const arrived = new Promise<void>((resolve) => (arrive = resolve));
  await reading(() => Promise.all([reading(() => arrived), reading(async () => arrive())]));
});

test("a nested callback returns before a reentrant call that it did not await", { timeout: 20_000 }, async (t) => {
  const client = connect();
  t.after(() => client.close());
  const locked = <T>(work: () => Promise<T>, timeoutMs?: number) => client.lock("unawaited", work, { reentrant: true, timeoutMs });
  let finish = () => {};
  const finished = new Promise<void>((resolve) => (finish = resolve));
  await locked(async () => {
    const { background } = await locked(async () => ({ background: locked(() => finished) }));
    await assert.rejects(locked(async () => {}, 0), WaitTimeoutError); // the background call keeps the turn
    finish();
    await background;
    await locked(async () => {});
  });
});
