// Moving to a nearer or preferred server.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import { Client, type Options, type State, op } from "coxswain";
import { Rotation, Survey, timing } from "../dist/nearest.js";
import { Settings } from "../dist/settings.js";
import { Transport } from "../dist/transport.js";
import { startCluster } from "./cluster.js";
import { relay } from "./relay.js";

const servers = [...(await startCluster()).keys()] as [string, string, string];
const distant = () => setTimeout(40, true);
const timeout = 60_000;
const { avoidMin } = timing;
beforeEach(() => Object.assign(timing, { pauseMin: 0, pauseMax: 0, roundPause: 0, avoidMin: 0 }));

/** Starts a relay that breaks connections until up is set, and counts the requests of the application. */
async function switchable(target: string) {
  const state = { up: false, increments: 0 };
  const through = await relay(target, (data) => {
    if (state.up && data.includes("sequence=")) state.increments++;
    return state.up;
  });
  return Object.assign(state, through);
}

test("a survey picks among the nearest servers that are better in every round", async () => {
  const always = (rtt: number) => [rtt, rtt, rtt];
  const cases: [rtts: number[][], options: Options, want: string][] = [
    [[80, 1, 4, 20].map(always), {}, "b,c"],
    [[80, 76, 80, Infinity].map(always), {}, "none"],
    [[[30, 30, 3], ...[1, 1, 1].map(always)], {}, "none"], // its own server was only busy
    [[always(80), [1, 1, Infinity], [1, 90, 1], always(20)], {}, "d"],
    [[Infinity, 1, 1, 1].map(always), {}, "none"],
    [[1, 1, 80, Infinity].map(always), { preferred: "c, d, unknown" }, "c"],
  ];
  for (const [rtts, options, want] of cases) {
    const settings = new Settings({ servers: "a,b,c,d", ...options });
    const choose = async () => {
      const left = structuredClone(rtts);
      const survey = new Survey(settings.urls[0]!, settings);
      await survey.run(async (url) => left[settings.urls.indexOf(url)]!.shift()!);
      return survey.better ? new URL(survey.better).hostname : "none";
    };
    const chosen = new Set(await Promise.all(Array.from({ length: 40 }, choose)));
    assert.equal([...chosen].sort().join(), want);
  }
});

test("no survey is due without relocate, with one server, at a preferred one or with a short TTL", () => {
  const unasked = [{}, { preferred: "unknown" }, { relocate: false, preferred: "b" }];
  for (const options of [...unasked, { relocate: true, servers: "a" }, { preferred: "a" }, { relocate: true, ttlMs: 2000 }]) {
    const settings = new Settings({ servers: "a,b", ...options });
    assert.equal(new Survey(settings.urls[0]!, settings).due, Infinity);
  }
});

test("preferred servers come first", () => {
  const settings = new Settings({ servers: "a,b,c,d", preferred: ["b:7181", "c"] });
  assert.deepEqual(new Set(Array.from({ length: 40 }, () => new Rotation(settings).urls[0])), new Set(settings.urls.slice(1, 3)));
});

test("a move keeps holds, waiters, events and calls", { timeout }, async () => {
  using far = await relay(servers[0], distant);
  using near = await switchable(servers[1]);
  await using client = new Client({ servers: [far.address, near.address], relocate: true, ttlMs: 60_000 });
  await using other = new Client({ servers: servers[2], ttlMs: 60_000 });
  let count = await client.incr("/moves");
  await using hold = await client.acquire("moved");
  const awaited = await other.acquire("awaited");
  const waiter = client.lock("awaited", () => {});
  const events = client.watch("/moves");
  await events.next();
  while ((await other.children("/locks/awaited")).length < 2);
  const waiters = await other.children("/locks/awaited");
  const states: State[] = [];
  client.addListener((state) => states.push(state));
  near.up = true;
  while (near.increments === 0) {
    assert.equal(await client.incr("/moves"), ++count);
    assert.equal((await events.nextWithin(timeout)).nodes[0]!.text, String(count));
  }
  await hold.commit(op.set("/moves", "last"));
  assert.equal((await events.nextWithin(timeout)).nodes[0]!.text, "last");
  assert.deepEqual(await other.children("/locks/awaited"), waiters);
  await awaited.release();
  await waiter;
  assert.deepEqual(states, []);
});

test("a client returns to its preferred server", { timeout }, async () => {
  using preferred = await switchable(servers[0]);
  await using client = new Client({ servers: [preferred.address, ...servers.slice(1)], preferred: preferred.address });
  await client.incr("/returns");
  preferred.up = true;
  while (preferred.increments === 0) await client.incr("/returns");
});

test("a client does not move to a server without a quorum", { timeout }, async () => {
  let [checks, calls] = [0, 0];
  using cutOff = await relay(servers[0], (data) => {
    if (data.includes("sequence=")) calls++;
    if (data.includes("linearizable")) checks++;
    return !data.includes("sequence=") && !data.includes("linearizable");
  });
  await using client = new Client({ servers: [cutOff.address, servers[1]], preferred: cutOff.address });
  while (checks < 10) await client.incr("/stays");
  assert.ok(calls < 5, `${calls} calls reached it`); // the first, and failovers on a slow machine
});

test("a move waits for a take", { timeout }, async (t) => {
  const { patience } = timing;
  timing.patience = 0;
  t.after(() => (timing.patience = patience));
  let [waiting, checks, calls] = [false, 0, 0];
  using first = await relay(servers[0], (data) => {
    waiting ||= data.includes("/take?") && data.includes("wait=");
    return true;
  });
  using better = await relay(servers[1], (data) => {
    if (waiting && data.includes("linearizable")) checks++;
    if (waiting && data.includes("sequence=")) calls++;
    return waiting;
  });
  await using client = new Client({ servers: [first.address, better.address], preferred: better.address, ttlMs: 60_000 });
  const taken = client.take("unmoved", (item) => item.ack());
  while (checks <= 6 && calls === 0) await client.incr("/takes"); // two surveys
  assert.equal(calls, 0);
  await client.enqueue("unmoved", "");
  await taken;
  while (calls === 0) await client.incr("/takes");
});

test("COXSWAIN_RELOCATE turns moves on, unless the program decides", (t) => {
  t.after(() => delete process.env.COXSWAIN_RELOCATE);
  const moves = (options?: Options) => new Settings({ servers: "a,b", ...options }).relocate;
  for (const [value, want] of Object.entries({ "1": true, " True ": true, "0": false, FALSE: false, "": false })) {
    process.env.COXSWAIN_RELOCATE = value;
    assert.deepEqual([moves(), moves({ relocate: !want }), moves({ preferred: "b" })], [want, !want, true]);
  }
  process.env.COXSWAIN_RELOCATE = "yes";
  assert.throws(moves, /COXSWAIN_RELOCATE/);
});

test("avoidance doubles with each outage", (t) => {
  timing.avoidMin = avoidMin;
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const rotation = new Rotation(new Settings({ servers: "a,b" }));
  const url = rotation.urls[0]!;
  for (const minutes of [5, 10, 20, 40, 80, 80]) {
    for (let i = 0; i < 3; i++) rotation.noteFailure(url);
    now += minutes * 60_000 - 1;
    assert.ok(rotation.avoids(url));
    now++;
    assert.ok(!rotation.avoids(url));
  }
  now += 24 * 3_600_000;
  rotation.noteFailure(url);
  now += 5 * 60_000;
  assert.ok(!rotation.avoids(url));
});

/** Starts an HTTP port that records requests, and responds with the status that decide returns. */
async function mock(decide: (url: string, authorization?: string) => number | undefined, code = "Busy") {
  const requests: string[] = [];
  const server = createServer((request, response) => {
    requests.push(request.url!);
    const status = decide(request.url!, request.headers.authorization);
    if (status) response.writeHead(status).end(JSON.stringify({ code, detail: "" }));
    else response.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    count: (prefix = "/") => requests.filter((url) => url.startsWith(prefix)).length,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}

/** Returns a transport that starts at the first server, and prefers the second. */
function transportTo(mocks: { address: string }[], options?: Options) {
  const servers = mocks.map(({ address }) => address);
  const transport = new Transport(new Settings({ servers, preferred: servers[0], ...options }));
  transport.settings.preferred[0] = transport.settings.urls[1]!;
  return {
    get: (path = "/v1/nodes/") => transport.call({ method: "GET", path }),
    write: () => transport.write({ method: "DELETE", path: "/v1/nodes/a" }),
    [Symbol.dispose]: () => transport.close(),
  };
}

for (const status of [401, 429, 503, undefined]) {
  test(`a move that fails with ${status ?? "no response"} is not repeated`, { timeout }, async () => {
    timing.avoidMin = avoidMin;
    let swapped = false;
    using previous = await mock(() => (swapped ? 503 : 200));
    using failing = await mock((url) => (url.startsWith("/v1/nodes/") && !swapped ? status : 200));
    using other = await mock(() => 503);
    using transport = transportTo([previous, failing, other]);
    while (failing.count("/v1/nodes/") === 0) await transport.get();
    const before = failing.count();
    for (let i = 0; i < 20; i++) await transport.get();
    assert.deepEqual([failing.count(), other.count()], [before, 0]);

    swapped = true;
    await transport.get(); // a failover still reaches it
  });
}

test("a throttled write does not undo a move", { timeout }, async () => {
  const statuses = [200, 429, 429];
  using previous = await mock(() => 200);
  using better = await mock((url) => (url.includes("sequence") ? statuses.pop() : 200), "Throttled");
  using transport = transportTo([previous, better]);
  while (better.count("/v1/nodes/") === 0) await transport.get();
  await transport.write();
  assert.deepEqual(statuses, []);
});

test("a failover keeps the accepted secret", { timeout }, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "coxswain-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const tokenFile = join(dir, "token");
  writeFileSync(tokenFile, "current");
  using broken = await mock(() => undefined);
  using working = await mock((_, authorization) => (authorization === "Bearer current" ? 200 : 401));
  using transport = transportTo([broken, working], { tokenFile });
  writeFileSync(tokenFile, "future");
  await transport.get();
  assert.equal(working.count("/v1/nodes/"), 1);
});

test("a session fails over from a full previous server", { timeout }, async () => {
  using previous = await mock((url) => (url.startsWith("/v1/session") ? 429 : 200));
  using crowded = await mock((url) => (url.startsWith("/v1/nodes/") ? 429 : 200));
  using transport = transportTo([previous, crowded]);
  while (crowded.count("/v1/nodes/") === 0) await transport.get();
  await transport.get("/v1/session");
  assert.equal(crowded.count("/v1/session"), 1);
});

test("a survey does not keep the process alive", { timeout }, async () => {
  using far = await relay(servers[0], distant);
  const program = `
    Object.assign(require("./dist/nearest.js").timing, { pauseMin: 0, roundPause: 3_600_000 });
    const client = new (require("coxswain").Client)({ servers: "${far.address},${servers[1]}", relocate: true });
    (async () => { for (let i = 0; i < 3; i++) await client.incr("/exits"); })();`;
  await Promise.all(Array.from({ length: 4 }, () => promisify(execFile)(process.execPath, ["-e", program]))); // each starts at a random server
});
