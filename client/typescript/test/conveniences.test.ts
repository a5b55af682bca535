// Delayed items, contenders and caches.

import assert from "node:assert/strict";
import { test } from "node:test";
import { AuthFailedError, Client, ClosedError, type Item, NoNodeError, NodeExistsError, op } from "coxswain";
import { Transport } from "../dist/transport.js";
import { timing } from "../dist/watch.js";
import { startCluster } from "./cluster.js";
import { relay } from "./relay.js";

const [server] = [...(await startCluster(1)).keys()] as [string];
const connect = (servers = server) => new Client({ servers, warn() {} });

test("a delayed item holds up no other", async () => {
  await using client = connect();
  await client.enqueue("delayed", "never", { delayMs: 3_600_000, priority: 0 });
  const [later, soon] = [await client.enqueue("delayed", "later"), await client.enqueue("delayed", "soon")];
  const seen: unknown[] = [];
  const aborting = new AbortController();
  let due = 0;
  const handle = async (item: Item) => {
    seen.push([item.id, item.attempt, item.attempt === 1 || performance.now() >= due]);
    if (item.attempt === 2) return aborting.abort(new SyntaxError());
    due = performance.now() + 200;
    await item.retry(item.text === "soon" ? 200 : 3_600_000);
  };
  await assert.rejects(client.consume("delayed", handle, { signal: aborting.signal }), SyntaxError);
  assert.deepEqual(seen, [[later, 1, true], [soon, 1, true], [soon, 2, true]]);
  assert.equal(await client.queueLength("delayed"), 3);
  await assert.rejects(client.cancel("delayed", later, { ifData: "" }), NoNodeError);
  await client.cancel("delayed", later, { ifData: "later" });
  await client.take("delayed", () => assert.rejects(client.cancel("delayed", soon), NodeExistsError));
  assert.equal(await client.queueLength("delayed"), 2);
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

test("a cache loads again after its watch was rejected", { timeout: 60_000 }, async () => {
  timing.reloadPause = 10;
  let rejecting = true;
  let rejected = false;
  using link = await relay(server, (data, source) => {
    rejected ||= data.includes("GET /v1/watch");
    if (!rejecting || !rejected) return true;
    const problem = JSON.stringify({ code: "AuthFailed", detail: "login failed" });
    source.end(`HTTP/1.1 401 Unauthorized\r\nConnection: close\r\nContent-Length: ${problem.length}\r\n\r\n${problem}`);
    return false;
  });
  await using client = connect(link.address);
  await using writer = connect();
  await using cache = await client.cache("/reloaded");
  await assert.rejects(async () => {
    while (!cache.get("/reloaded")) await writer.get("/");
  }, AuthFailedError);
  const { mzxid } = await writer.put("/reloaded", "new");
  rejecting = false;
  while (cache.zxid < mzxid) await writer.get("/");
  assert.equal(cache.get("/reloaded")?.text, "new");
});

for (const kind of ["instances", "config"]) {
  test(`a watch of ${kind} catches up after a rejection`, { timeout: 60_000 }, async (t) => {
    timing.reloadPause = 10;
    const warnings: string[] = [];
    await using client = new Client({ servers: server, warn: (message) => warnings.push(message) });
    const name = `followed-${kind}`;
    const change = (n: number) => (kind === "config" ? client.setConfig(name, n) : client.register(name, `a:${n}`));
    const watch = () => (kind === "config" ? client.watchConfig(name) : client.watchInstances(name));
    const events = Transport.prototype.events;
    let streams = 0;
    t.mock.method(Transport.prototype, "events", async function* (this: Transport, request: Parameters<typeof events>[0]) {
      if ([0, 2, 3].includes(streams++)) throw new AuthFailedError("login failed");
      for await (const event of events.call(this, request)) {
        yield event;
        if (event.body) return;
      }
    });
    await change(1);
    await assert.rejects(watch().next(), AuthFailedError);
    await using followed = watch();
    const first = await followed.next();
    await change(2);
    assert.notDeepEqual(await followed.next(), first);
    assert.equal(warnings.length, 1);
  });
}

test("op.put creates a node or replaces its data", async () => {
  await using client = new Client({ servers: server });
  for (const text of ["first", "second"]) {
    await client.transaction([op.put("/put/node", text, { parents: true })]);
    assert.equal((await client.get("/put/node")).text, text);
  }
});

test("closing a client ends lead without another campaign", async () => {
  const warnings: string[] = [];
  const client = new Client({ servers: server, warn: (message) => warnings.push(message) });
  const leading = client.lead("closed", (hold) => Promise.all([client.close(), hold.sleep()]));
  await assert.rejects(leading, ClosedError);
  assert.deepEqual(warnings, []);
});
