// Moving to a nearer or preferred server.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import { Client, type Options, type State, op } from "coxswain";
import { Survey, rotation, timing } from "../dist/nearest.js";
import { Settings } from "../dist/settings.js";
import { Transport } from "../dist/transport.js";
import { startCluster } from "./cluster.js";
import { relay } from "./relay.js";

const servers = [...(await startCluster()).keys()] as [string, string, string];
const distant = () => setTimeout(40, true);
const timeout = 60_000;
Object.assign(timing, { pauseMin: 0, pauseMax: 0, roundPause: 0 });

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
  for (const options of [{ relocate: false }, { relocate: false, preferred: "b" }, { servers: "a" }, { preferred: "a" }, { ttlMs: 2000 }]) {
    const settings = new Settings({ servers: "a,b", ...options });
    assert.equal(new Survey(settings.urls[0]!, settings).due, Infinity);
  }
});

test("preferred servers come first", () => {
  const settings = new Settings({ servers: "a,b,c,d", preferred: ["b:7181", "c"] });
  assert.deepEqual(new Set(Array.from({ length: 40 }, () => rotation(settings)[0])), new Set(settings.urls.slice(1, 3)));
});

test("a move keeps holds, waiters, events and calls", { timeout }, async () => {
  using far = await relay(servers[0], distant);
  using near = await switchable(servers[1]);
  await using client = new Client({ servers: [far.address, near.address], ttlMs: 60_000 });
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

test("a guest leaves when its watches crowd the server", { timeout }, async () => {
  const [small, home] = [...(await startCluster(3, ["--max-watches", "24"])).keys()] as [string, string];
  using better = await switchable(small);
  await using guest = new Client({ servers: [better.address, home], preferred: better.address, ttlMs: 60_000 });
  await using bystander = new Client({ servers: small });
  await using hold = await guest.acquire("crowded");
  better.up = true;
  while (better.increments === 0) await guest.incr("/calls");
  const states: State[] = [];
  guest.addListener((state) => states.push(state));
  const watches = [];
  for (let i = 0; i < 40; i++) {
    watches.push((i < 20 ? guest : bystander).watch(`/w${i}`));
    await watches[i]!.next();
  }
  await hold.commit(...watches.map((_, i) => op.create(`/w${i}`, "new")));
  for (const watch of watches) assert.equal((await watch.nextWithin(timeout)).nodes[0]!.text, "new");
  better.increments = 0;
  await guest.incr("/calls");
  assert.equal(better.increments, 0);
  assert.deepEqual(states, []);
});

/** Starts an HTTP port that records requests, and responds with the status that decide returns. */
async function mock(decide: (url: string, guest: boolean) => number | undefined, welcomes = true) {
  const requests: { url: string; guest: boolean }[] = [];
  const server = createServer((request, response) => {
    const [url, guest] = [request.url!, "coxswain-guest" in request.headers];
    const status = decide(url, guest);
    if (!status) return void response.destroy();
    requests.push({ url, guest });
    response.writeHead(status, welcomes ? { "Coxswain-Guest": "welcome" } : {}).end("{}");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests,
    count: (prefix: string) => requests.filter(({ url }) => url.startsWith(prefix)).length,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}

/** Starts a server that is down for all but guests, and gives their calls that status. */
function host(status: number, welcomes = true) {
  return mock((url, guest) => (!guest ? undefined : url.startsWith("/v1/nodes/") ? status : 200), welcomes);
}

/** Returns a transport that prefers the first server. */
function transportTo(...mocks: { address: string }[]) {
  const servers = mocks.map(({ address }) => address);
  const transport = new Transport(new Settings({ servers, preferred: servers[0] }));
  return { get: (path = "/v1/nodes/") => transport.call({ method: "GET", path }), [Symbol.dispose]: () => transport.close() };
}

test("a client does not move to a server that ignores guests", { timeout }, async () => {
  using old = await host(200, false);
  using home = await mock(() => 200);
  using transport = transportTo(old, home);
  while (old.requests.length < 20) await transport.get();
  assert.equal(old.count("/v1/"), 0);
});

for (const status of [429, 503]) {
  test(`a guest returns home after status ${status}`, { timeout }, async () => {
    let attempts = 0; // the first fails, so that home is not the next server after the crowded one
    const decide = () => (attempts++ === 0 ? undefined : 200);
    using crowded = await host(status);
    using first = await mock(decide);
    using second = await mock(decide);
    using transport = transportTo(crowded, first, second);
    while (crowded.count("/v1/nodes/") === 0) await transport.get();
    assert.ok(first.requests.length === 0 || second.requests.length === 0);
    assert.ok([...first.requests, ...second.requests].every(({ guest }) => !guest));
  });
}

test("a session fails over from a full home", { timeout }, async () => {
  using crowded = await mock((url, guest) => (!url.startsWith("/v1/nodes/") ? 200 : guest ? 429 : undefined));
  using home = await mock((url) => (url.startsWith("/v1/session") ? 429 : 200));
  using transport = transportTo(crowded, home);
  while (crowded.count("/v1/nodes/") === 0) await transport.get();
  await transport.get("/v1/session");
  assert.equal(crowded.requests.at(-1)!.guest, false);
});

test("a survey does not keep the process alive", { timeout }, async () => {
  using far = await relay(servers[0], distant);
  const program = `
    Object.assign(require("./dist/nearest.js").timing, { pauseMin: 0, roundPause: 3_600_000 });
    const client = new (require("coxswain").Client)({ servers: "${far.address},${servers[1]}" });
    (async () => { for (let i = 0; i < 3; i++) await client.incr("/exits"); })();`;
  await Promise.all(Array.from({ length: 4 }, () => promisify(execFile)(process.execPath, ["-e", program]))); // each starts at a random server
});
