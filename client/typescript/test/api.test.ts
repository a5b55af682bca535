// Locks, watches and registrations, used in the ways that other libraries have taught.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import dns from "node:dns/promises";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import { Client, ClosedError, type Hold, type Options, OutcomeUnknownError, WaitTimeoutError, op } from "coxswain";
import { errorOf } from "../dist/problem.js";
import { startCluster } from "./cluster.js";
import { relay } from "./relay.js";

const [server] = [...(await startCluster(1)).keys()] as [string];
const connect = (options: Options = {}) => new Client({ servers: server, warn() {}, ...options });

async function killSession(client: Client, hold: Hold): Promise<void> {
  const { owner } = (await client.get(hold.node)).stat;
  assert.equal((await fetch(`http://${server}/v1/sessions/${owner}`, { method: "DELETE" })).status, 204);
}

test("hints name options", async () => {
  await using client = connect();
  await using other = connect();
  await assert.rejects(client.put("/absent/child", ""), /: \{ parents: true \} creates it/);
  await client.register("hinted", "127.0.0.1:1", { id: "a" });
  await assert.rejects(other.register("hinted", "127.0.0.1:2", { id: "a" }), /or use another id/);
  const error = errorOf(403, { code: "NoAuth", detail: "/a; ?namespace=pay selects your namespace" });
  assert.equal(error.message, '/a; new Client({ namespace: "pay" }) selects your namespace');
});

test("acquire, try and release, at any path", async () => {
  await using client = connect();
  {
    await using hold = await client.acquire("/app/lock");
    assert.match(hold.node, /^\/app\/lock\//);
    assert.equal(await client.tryAcquire("/app/lock"), undefined);
  }
  const again = await client.tryAcquire("/app/lock");
  assert.ok(again?.valid);
  await again.release();
  await again.release();
  assert.ok(!again.valid);
});

test("a reentrant lock admits only its own work", async () => {
  await using client = connect();
  const options = { reentrant: true, timeoutMs: 0 };
  const nested = (outer: Hold) => client.lock("reentrant", (inner) => inner === outer, options);
  assert.ok(await client.lock("reentrant", nested, options));
  await using other = await client.acquire("reentrant");
  await assert.rejects(nested(other), WaitTimeoutError);
});

test("release reports a loss", async () => {
  await using client = connect();
  for (const compatible of [undefined, "kazoo"] as const) {
    const hold = await client.acquire(`broken-${compatible}`, { compatible });
    await hold.commit(op.incr("/broken"));
    await client.delete(hold.node);
    await assert.rejects(hold.release(), { name: "HoldLostError", commits: 1 });
  }
  await assert.rejects(client.semaphore("ended", (hold) => killSession(client, hold), { permits: 1 }), { name: "HoldLostError" });
});

test("a loss during a write is an unknown outcome", async () => {
  const works: Record<string, (client: Client, hold: Hold) => Promise<unknown>> = {
    signal: (client, { signal }) => client.incr("/unknown", 1, { signal }),
    abandoned: (_, hold) => Promise.all([hold.commit(op.incr("/unknown")), hold.sleep()]),
    nested: (client, { signal }) => client.lock("unknown-inner", (inner) => client.incr("/unknown", 1, { signal: inner.signal }), { signal }),
  };
  await using observer = connect();
  for (const [name, work] of Object.entries(works)) {
    let node = "";
    using link = await relay(server, async (data) => {
      if (!data.includes('"sum"')) return true;
      await observer.delete(node);
      return new Promise(() => {});
    });
    await using client = connect({ servers: link.address });
    const held = client.lock("unknown", (hold) => {
      node = hold.node;
      return work(client, hold);
    });
    await assert.rejects(held, OutcomeUnknownError, name);
  }
});

test("a watch never ends silently", async () => {
  const client = connect();
  const [events, left] = [client.watch("/patient"), client.watch("/patient")];
  await events.next();
  await assert.rejects(events.nextWithin(10), WaitTimeoutError);
  await client.put("/patient", "");
  assert.equal((await events.next()).value.type, "Created");
  for await (const event of left) if (event.type === "Snapshot") break;
  await assert.rejects(left.next(), ClosedError);
  await client.close();
  await assert.rejects(events.next(), ClosedError);
  await assert.rejects(events.next(), ClosedError);
});

test("a position never skips part of a transaction", async () => {
  await using client = connect();
  const events = client.watch("/resumed", { recursive: true });
  await events.next();
  await client.transaction(["/resumed", "/resumed/a", "/resumed/b"].map((path) => op.create(path)));
  await client.create("/resumed/later");
  for (const want of ["/resumed", "/resumed", "/resumed/later"]) {
    const since = (await events.next()).value.position;
    assert.equal((await client.watch("/resumed", { recursive: true, since }).next()).value.path, want);
  }
});

test("a registration returns after a deletion or a rival", async () => {
  await using client = connect();
  await using rival = connect();
  const lists = client.watchInstances("kept");
  const instance = async () => {
    for (; ; await lists.next()) for (const found of await client.instances("kept")) return found;
  };
  await using first = await client.register("kept", "a:80");
  await client.delete("/services/kept/a:80");
  await instance();
  const second = await rival.register("kept", "a:80");
  await first.report(true, "mine");
  await second.close();
  assert.equal((await instance()).note, "mine");
});

test("states", async () => {
  const states: string[] = [];
  let down = false;
  using link = await relay(server, () => !down || states.length > 1);
  const client = connect({ servers: link.address });
  client.addListener((state) => states.push(state));
  await client.get("/");
  down = true;
  await assert.rejects(client.lock("states", (hold) => killSession(client, hold)), { name: "HoldLostError" });
  await client.get("/");
  await client.close();
  assert.deepEqual(states, ["connected", "suspended", "connected", "lost", "connected", "closed"]);
});

test("the wall clock does not affect holds", async (t) => {
  await using client = connect();
  await using hold = await client.acquire("clock");
  const later = Date.now() + 3_600_000;
  t.mock.method(Date, "now", () => later);
  hold.check();
});

test("a long path", async () => {
  await using client = connect();
  await client.put("/" + "é".repeat(2000), "long");
  assert.equal((await client.get("/" + "é".repeat(2000))).text, "long");
});

test("a sum is exact or absent", async () => {
  await using client = connect();
  assert.equal(await client.incr("/large", Number.MAX_SAFE_INTEGER), Number.MAX_SAFE_INTEGER);
  await assert.rejects(client.incr("/large"), { name: "RangeError", message: /was incremented to 9007199254740992/ });
  const { results } = await client.transaction([op.incr("/large"), op.create("/sum", '{"sum":1}'), op.get("/sum")]);
  assert.deepEqual([results[0]?.sum, results[0]?.bigSum, results[2]?.text], [undefined, 9007199254740993n, '{"sum":1}']);
});

/** Serves size waiters and watches, and a label and an event that exceed HTTP/2's windows. */
async function crowd(client: Client, name: string, size: number): Promise<void> {
  const large = "x".repeat(300_000);
  const watches = Array.from({ length: size }, () => client.watch(`/${name}`));
  await Promise.all(watches.map((watch) => watch.next()));
  const events = Promise.all(watches.map((watch) => watch.next()));
  const hold = await client.acquire(name);
  const line = client.watch(`/locks/${name}`, { recursive: true });
  await line.next();
  const waiters = Promise.all(watches.map((_, i) => client.lock(name, () => {}, { label: i === size - 1 ? large : "" })));
  for (let i = 0; i < size; i++) await line.next();
  await client.put(`/${name}`, large);
  assert.ok((await events).every(({ value }) => value.nodes[0]?.text === large));
  await hold.release();
  await waiters;
}

test("waits and watches share a connection", async () => {
  using link = await relay(server, () => true);
  await using client = connect({ servers: link.address });
  await crowd(client, "shared", 60);
  assert.ok(link.connections <= 30, `${link.connections} connections`);
});

test("an address without HTTP/2 gets more connections", async () => {
  using link = await relay(server, (data) => !data.includes("PRI * HTTP/2.0"));
  await using client = connect({ servers: link.address });
  await crowd(client, "unshared", 12);
});

test("a blocked event loop is no failure of the server", async () => {
  const states: string[] = [];
  using link = await relay(server, () => {
    if (states.length > 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1600); // twice exceeds the attempt's timeout
    return true;
  });
  await using client = connect({ servers: link.address });
  client.addListener((state) => states.push(state));
  await client.get("/");
  await client.get("/");
  assert.deepEqual(states, ["connected"]);
});

test("a known address outlives the name server", async (t) => {
  await using client = connect({ servers: server.replace("127.0.0.1", "localhost") });
  await client.get("/");
  const lookup = t.mock.method(dns, "lookup", () => new Promise(() => {}));
  await client.lock("names", () => {}, { timeoutMs: 10_000 }); // on new connections
  assert.ok(lookup.mock.callCount() > 0);
});

test("a program exits after close, or without a session", async () => {
  const options = { env: { ...process.env, COXSWAIN_HTTP_SERVERS: server }, timeout: 60_000 };
  const hold = "await c.acquire('exit'); for (let i = 0; i < 12; i++) await c.watchLeader('exit').next(); await c.close()";
  for (const program of ["await c.get('/')", hold]) {
    await promisify(execFile)("node", ["-e", `const c = new (require("./").Client)(); (async () => { ${program} })()`], options);
  }
});

test("a loss counts the commits of nested holds", async () => {
  await using client = connect();
  for (const lost of ["outer", "inner"]) {
    const nested = client.lock("outer", async (outer) => {
      await outer.commit(op.incr("/nested"));
      await client.lock("inner", async (inner) => {
        await inner.commit(op.incr("/nested"));
        await client.delete(lost === "outer" ? outer.node : inner.node);
      });
    });
    await assert.rejects(nested, { name: "HoldLostError", commits: 2 });
  }
});

test("lead does not repeat finished work", async () => {
  await using client = connect();
  const once = (hold: Hold) => hold.commit(op.create("/finished")).then(() => client.delete(hold.node));
  await assert.rejects(client.lead("finished", once), { name: "HoldLostError", commits: 1 });
});

test("a failed request spares an idle HTTP/2 connection", async () => {
  let [prefaces, broken] = [0, false];
  using link = await relay(server, (data) => {
    if (data.includes("PRI * HTTP/2.0")) prefaces++;
    if (broken || !data.includes("GET /v1/nodes/")) return true;
    broken = true;
    return setTimeout(2500, false); // longer than a dead connection is tolerated
  });
  await using client = connect({ servers: link.address });
  const watches = Array.from({ length: 9 }, () => client.watchLeader("idle"));
  const next = () => Promise.all(watches.map((watch) => watch.next()));
  await next();
  await client.get("/");
  await client.campaign("idle", next);
  assert.equal(prefaces, 1);
});

test("watches without HTTP/2 give way when descriptors run out", async () => {
  using link = await relay(server, (data) => !data.includes("PRI * HTTP/2.0"));
  const program = `
    import { openSync } from "node:fs";
    import { Client } from "coxswain";
    const client = new Client({ servers: "${link.address}", timeoutMs: 10_000 });
    for (let i = 0; i < 20; i++) await client.watchLeader("crowded").next();
    try {
      for (;;) openSync("/dev/null");
    } catch {
      console.log(await client.incr("/crowded"));
    }
    await client.close();`;
  const { stdout } = await promisify(execFile)("sh", ["-c", 'ulimit -n 256 && exec "$0" --input-type=module -e "$1"', process.execPath, program]);
  assert.equal(stdout, "1\n");
});

test("a commit may delete its hold", async () => {
  await using client = connect();
  for (const compatible of [undefined, "kazoo"] as const) {
    for (const recursive of [false, true]) {
      const work = async (hold: Hold) => {
        await hold.commit(op.delete(recursive ? "/deleted" : hold.node, { recursive }));
        return hold.valid;
      };
      assert.equal(await client.lock("/deleted", work, { compatible, timeoutMs: 10_000 }), false);
    }
  }
});

test("calls that share a signal add one listener to it", async () => {
  await using client = connect();
  await using hold = await client.acquire("signal");
  const stopping = new AbortController();
  const { signal } = stopping;
  const calls = Array.from({ length: 12 }, () => [client.acquire("signal", { signal }), client.get(hold.node, { signal })]);
  assert.equal(getEventListeners(signal, "abort").length, 1);
  stopping.abort();
  await Promise.all(calls.flat().map((call) => assert.rejects(call, { name: "AbortError" })));
  assert.equal(getEventListeners(signal, "abort").length, 0);
});

test("registrations take no stream", async () => {
  let seen = "";
  using link = await relay(server, (data) => {
    seen += data;
    return true;
  });
  await using client = connect({ servers: link.address });
  await using observer = connect();
  for (let i = 0; i < 12; i++) await client.register("many", "a:80", { id: `ä %@${i}` });
  while (!/"holds".*11@/.test(seen)) await observer.get("/");
  await observer.delete("/services/many", { recursive: true });
  for await (const instances of observer.watchInstances("many")) if (instances.length === 12) break;
  assert.doesNotMatch(seen, /\/v1\/watch|wait=/);
});

test("a watch rejects a future position", async () => {
  await using client = connect();
  await assert.rejects(client.watch("/future", { since: 1n << 60n }).nextWithin(10_000), { code: "NotReached" });
});

test("a watch is unaffected by changes to its values", async () => {
  await using client = connect();
  const instance = await client.register("modified", "a:80");
  const watch = client.watchInstances("modified");
  (await watch.next()).value.pop();
  await instance.close();
  assert.deepEqual(await watch.nextWithin(10_000), []);
});

test("concurrent waits that time out lose no event", async () => {
  await using client = connect();
  const watch = client.watch("/overlap");
  await watch.next();
  await Promise.all([1, 2].map((ms) => assert.rejects(watch.nextWithin(ms), WaitTimeoutError)));
  for (const text of ["1", "2"]) await client.put("/overlap", text);
  for (const text of ["1", "2"]) assert.equal((await watch.nextWithin(10_000)).nodes[0]?.text, text);
});

test("concurrent closes free the locks", async () => {
  await using client = connect();
  const holder = connect({ ttlMs: 600_000 });
  await holder.acquire("closed-twice");
  await Promise.all([holder.close(), holder.close()]);
  assert.ok(await client.tryAcquire("closed-twice"));
});

test("a registration is updated in place", async () => {
  await using client = connect();
  const instance = await client.register("updated", "a:80", { tags: ["eu"], metadata: { weight: "1" } });
  await instance.report(false, "cold");
  const events = client.watch("/services/updated/a:80");
  const { path } = (await events.next()).value;
  const oversized = instance.update({ metadata: { large: "x".repeat(1 << 20) } });
  await Promise.all([assert.rejects(oversized, { code: "TooLarge" }), instance.update({ tags: ["us"] })]);
  await client.delete(path);
  for (const type of ["DataChanged", "Deleted", "Created"]) assert.equal((await events.nextWithin(10_000)).type, type);
  const [found] = await client.instances("updated", { passing: false });
  assert.deepEqual([found?.tags, found?.metadata, found?.note], [["us"], { weight: "1" }, "cold"]);
  await instance.close();
  await assert.rejects(instance.update({ tags: [] }), { name: "ClosedError" });
});

test("a registration survives an oversized report", async () => {
  await using client = connect();
  await using instance = await client.register("oversized", "a:80");
  await assert.rejects(instance.report(false, "x".repeat(5 << 20)), { code: "TooLarge" });
  const events = client.watch("/services/oversized/a:80");
  await client.delete((await events.next()).value.path);
  for (const type of ["Deleted", "Created"]) assert.equal((await events.nextWithin(10_000)).type, type);
});

test("replays of waiters leave connections for other calls", async () => {
  let [dropped, allDropped] = [0, () => {}];
  const replaying = new Promise<void>((resolve) => (allDropped = resolve));
  using proxy = await relay(server, (data) => {
    if (!data.includes("POST /v1/locks/")) return !data.includes("PRI * HTTP/2.0");
    if (!data.includes("wait=")) return new Promise(() => {});
    dropped++;
    if (dropped === 40) allDropped();
    return false;
  });
  await using client = connect({ servers: proxy.address, timeoutMs: 2500 });
  const waiting = new AbortController();
  void Promise.allSettled(Array.from({ length: 40 }, () => client.acquire("herd", { signal: waiting.signal })));
  await replaying;
  for (let i = 0; i < 100; i++) {
    if (i === 50) waiting.abort(); // a withdrawal begins with a replay too
    await client.get("/", { stale: true });
  }
});
