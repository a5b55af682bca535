import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import * as coxswain from "coxswain";
import { Client, type Hold, type Options, type WaitOptions, op } from "coxswain";
import { freeAddresses, startCluster } from "./cluster.js";

const cluster = await startCluster();
const servers = [...cluster.keys()];
const connect = (options: Options = {}) => new Client({ servers, warn: () => {}, ...options });
const next = async <T>(values: AsyncGenerator<T>): Promise<T> => (await values.next()).value;
const nothing = () => {};

test("mzxid guards against a recreated node", async () => {
  await using client = connect();
  const old = await client.put("/recreated", "first");
  await client.delete("/recreated", { mzxid: old.mzxid });
  await assert.rejects(client.put("/recreated", "stale", { mzxid: old.mzxid }), coxswain.NoNodeError);
  const { version, mzxid } = await client.put("/recreated", "second");
  assert.equal(version, old.version);
  await assert.rejects(client.put("/recreated", "stale", { mzxid: old.mzxid }), coxswain.ConflictError);
  assert.equal((await client.put("/recreated", "third", { mzxid })).version, 1);
});

test("nodes", async () => {
  await using client = connect();
  const path = "/nodes/ä ?#%";
  assert.equal((await client.put(path, Uint8Array.of(255), { parents: true })).version, 0);
  assert.equal(await client.create("/nodes/n-", "x", { sequential: true }), "/nodes/n-0000000001");
  assert.deepEqual(await client.children("/nodes"), ["n-0000000001", "ä ?#%"]);
  assert.deepEqual((await client.tree("/nodes")).map((node) => node.data.toString("hex")), ["", "78", "ff"]);
  await assert.rejects(client.put(path, "", { version: 7 }), coxswain.ConflictError);
  await assert.rejects(client.get("/nodes/../started"), coxswain.BadRequestError);
  const { held, results } = await client.transaction([op.delete(path)], { when: [op.absent(path)], otherwise: [op.get(path)] });
  assert.deepEqual([held, results[0]?.data[0]], [false, 255]);
  await client.delete("/nodes", { recursive: true });
  assert.equal(await client.exists("/nodes"), undefined);
});

test("a JSON replacer sees a result's bigints", async () => {
  await using client = connect();
  await client.transaction([op.incr("/json", 1)]);
  const { stat } = await client.get("/json");
  const event = await next(client.watch("/json"));
  const written = JSON.parse(JSON.stringify({ stat, event }, (_, value) => (typeof value === "bigint" ? `${value}n` : value)));
  assert.equal(written.stat.mzxid, `${stat.mzxid}n`);
  assert.equal(written.event.position, `${event.position}n`);
});

test("operations in the wrong form name the right one", async () => {
  await using client = connect();
  await assert.rejects(client.transaction(op.get("/") as never), /in an array/);
  await client.lock("form", (hold) => assert.rejects(hold.commit([op.get("/")] as never), /separate arguments/));
});

test("more calls than slots, some aborted, apply once each", async () => {
  await using client = connect();
  const aborted = new AbortController();
  const sums = Promise.all(Array.from({ length: 200 }, () => client.incr("/many")));
  const reads = Promise.allSettled(Array.from({ length: 8 }, () => client.get("/started", aborted)));
  aborted.abort();
  assert.ok((await reads).every((read) => read.status === "rejected"));
  assert.equal(new Set(await sums).size, 200);
  assert.equal(await client.incr("/many", 0), 200);
});

test("tasks of one client exclude each other", async () => {
  await using client = connect();
  await client.put("/sum", "0");
  const add = async (hold: Hold) => hold.commit(op.set("/sum", String(Number((await client.get("/sum")).text) + 1)));
  await Promise.all(Array.from({ length: 20 }, () => client.lock("sum", add)));
  assert.equal((await client.get("/sum")).text, "20");
});

test("a timeout leaves nothing behind", async () => {
  await using client = connect();
  const read = async () => {
    await client.lock("rw", nothing, { shared: true, timeoutMs: 0 });
    await assert.rejects(client.lock("rw", nothing, { timeoutMs: 50 }), coxswain.WaitTimeoutError);
    assert.equal((await client.children("/locks/rw")).length, 1);
  };
  await client.lock("rw", read, { shared: true });
});

test("an abort at any moment leaves nothing behind", async () => {
  await using client = connect();
  await client.enqueue("aborted", "job");
  for (const acquire of [
    (work: (hold: Hold) => unknown, options: WaitOptions) => client.lock("aborted", work, options),
    (work: (hold: Hold) => unknown, options: WaitOptions) => client.semaphore("aborted", work, { permits: 1, ...options }),
    (work: (hold: Hold) => unknown, options: WaitOptions) => client.take("aborted", work, options),
  ]) {
    for (let delay = 0; delay < 15; delay++) {
      await assert.rejects(acquire((hold) => hold.sleep(), { signal: AbortSignal.timeout(delay) }), { name: "TimeoutError" });
    }
    await acquire(nothing, { timeoutMs: 0 });
  }
});

test("lead campaigns again after a deletion", async () => {
  await using client = connect({ ttlMs: 600_000 }); // no renewal can report it
  const fences: bigint[] = [];
  const work = async (hold: Hold) => {
    assert.equal((await client.leader("e"))?.term, hold.fence);
    if (fences.push(hold.fence) === 2) return "done";
    await client.delete("/elections/e", { recursive: true });
    return hold.sleep();
  };
  assert.equal(await client.lead("e", work), "done");
  assert.ok(fences[0]! < fences[1]!);
});

test("a blocked event loop invalidates the hold", async () => {
  await using client = connect({ ttlMs: 2000 });
  const successor = `import { Client } from "coxswain"; const c = new Client(); await c.lock("blocked", () => {}); await c.close();`;
  let overlapped = true;
  const block = (hold: Hold) => {
    execFileSync(process.execPath, ["--input-type=module", "-e", successor], { env: { COXSWAIN_SERVERS: servers.join() } });
    overlapped = hold.valid || !hold.signal.aborted;
  };
  await assert.rejects(client.lock("blocked", block), coxswain.HoldLostError);
  assert.equal(overlapped, false);
  await client.lock("blocked", nothing); // in a new session
});

test("a failed item is redelivered", async () => {
  await using client = connect();
  await client.enqueue("a/b", "first");
  const stopping = new AbortController();
  const handle = (item: coxswain.Item) => (item.text === "last" ? (stopping.abort(), Promise.reject(new EvalError())) : item.ack(op.enqueue("a/b", "last")));
  await client.consume("a/b", handle, { retryDelayMs: 1, stop: stopping.signal });
  assert.deepEqual(await client.take("a/b", async (item) => (await item.ack(), [item.text, item.attempt])), ["last", 2]);
  assert.equal(await client.queueLength("a/b"), 0);
});

test("a waiter and a watch leave a frozen server", async (t) => {
  const [frozen, other] = servers as [string, string];
  await using client = connect({ servers: [frozen, other] });
  await using holder = connect({ servers: other });
  const events = client.watch("/locks/frozen", { recursive: true });
  const granted: string[] = [];
  const waiters: Promise<unknown>[] = [];
  await holder.lock("frozen", async () => {
    await next(events);
    for (const [who, name] of [[client, "first"], [holder, "second"]] as const) {
      waiters.push(who.lock("frozen", () => granted.push(name)));
      assert.equal((await next(events)).type, "Created");
    }
    cluster.get(frozen)?.kill("SIGSTOP");
    t.after(() => cluster.get(frozen)?.kill("SIGCONT"));
  });
  for (let i = 0; i < 3; i++) assert.equal((await next(events)).type, "Deleted");
  await Promise.all(waiters);
  assert.deepEqual(granted, ["first", "second"]);
});

test("configuration", async () => {
  await using client = connect();
  const [first, versions] = [await client.setConfig("c", { rate: 1 }), client.watchConfig("c")];
  assert.deepEqual([await next(versions), await client.getConfig("c")], [first, first]);
  assert.deepEqual(await client.setConfig("c", null, { ifZxid: first.zxid }), await next(versions));
  await assert.rejects(client.setConfig("c", 3, { ifZxid: first.zxid }), coxswain.ConflictError);
});

test("an instance is registered again after its session is lost", async () => {
  await using client = connect({ ttlMs: 4000 });
  const [path, registration] = ["/services/web/10.0.0.7:80", await client.register("web", "10.0.0.7:80", { tags: ["eu"] })];
  await registration.report(false, "no database");
  assert.deepEqual(await client.instances("web"), []);
  const { owner } = (await client.get(path)).stat;
  assert.equal((await fetch(`http://${servers[0]}/v1/sessions/${owner}`, { method: "DELETE" })).status, 204);
  for await (const [instance] of client.watchInstances("web", { passing: false })) {
    if (instance?.note === "no database" && ![undefined, owner].includes((await client.exists(path))?.owner)) break;
  }
  await registration.close();
  assert.deepEqual(await client.instances("web", { passing: false }), []);
});

test("close ends waits", async () => {
  const client = connect();
  const events = client.watch("/queues/closed", { recursive: true });
  await next(events);
  const consumer = assert.rejects(client.consume("closed", nothing), coxswain.ClosedError);
  await next(events);
  await client.close();
  await consumer;
  await assert.rejects(async () => {
    for (;;) await next(events);
  }, coxswain.ClosedError);
});

test("a wrong address fails a wait", async () => {
  await using client = connect({ servers: await freeAddresses(2), timeoutMs: 200 });
  await assert.rejects(client.lock("never", nothing), { name: "UnavailableError" });
});

test("ambiguous settings are rejected", () => {
  const rejected: Options[] = [
    { servers: [] },
    { servers: "a/app" },
    { servers: "a/namespaces/x", namespace: "y" },
    { servers: "http://a", ca: "package.json" },
    { namespace: "" },
    { user: "bob" },
    { password: "secret" },
    { ttlMs: 10 },
  ];
  for (const options of rejected) assert.throws(() => connect(options), RangeError, JSON.stringify(options));
});
