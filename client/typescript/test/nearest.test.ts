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

test("no survey is due by default, with one server, at a preferred one or with a short TTL", () => {
  const relocating = [{ servers: "a" }, { preferred: "a" }, { ttlMs: 2000 }].map((options) => ({ ...options, relocate: true }));
  for (const options of [{}, { preferred: "b" }, ...relocating]) {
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
  await using client = new Client({ servers: [far.address, near.address], ttlMs: 60_000, relocate: true });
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
  await using client = new Client({ servers: [preferred.address, ...servers.slice(1)], preferred: preferred.address, relocate: true });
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
  await using client = new Client({ servers: [cutOff.address, servers[1]], preferred: cutOff.address, relocate: true });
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
  await using client = new Client({ servers: [first.address, better.address], preferred: better.address, relocate: true, ttlMs: 60_000 });
  const taken = client.take("unmoved", (item) => item.ack());
  while (checks <= 6 && calls === 0) await client.incr("/takes"); // two surveys
  assert.equal(calls, 0);
  await client.enqueue("unmoved", "");
  await taken;
  while (calls === 0) await client.incr("/takes");
});

test("a client returns from a full server", { timeout }, async (t) => {
  let [up, rejected] = [false, false];
  const full = createServer((request, response) => {
    if (!up) return void response.destroy();
    const probe = request.url!.startsWith("/v1/whoami");
    rejected ||= !probe;
    response.writeHead(probe ? 200 : 429).end("{}");
  });
  t.after(() => full.close().closeAllConnections());
  await once(full.listen(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${(full.address() as AddressInfo).port}`;
  await using client = new Client({ servers: [address, servers[0]], preferred: address, relocate: true });
  await client.incr("/full");
  up = true;
  while (!rejected) await client.get("/full");
});

test("a survey does not keep the process alive", { timeout }, async () => {
  using far = await relay(servers[0], distant);
  const program = `
    Object.assign(require("./dist/nearest.js").timing, { pauseMin: 0, roundPause: 3_600_000 });
    const client = new (require("coxswain").Client)({ servers: "${far.address},${servers[1]}", relocate: true });
    (async () => { for (let i = 0; i < 3; i++) await client.incr("/exits"); })();`;
  await Promise.all(Array.from({ length: 4 }, () => promisify(execFile)(process.execPath, ["-e", program]))); // each starts at a random server
});
