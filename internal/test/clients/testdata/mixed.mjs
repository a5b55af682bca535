// @ts-check
// Behaves like mixed.py.
import assert from "node:assert";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, HoldLostError, OutcomeUnknownError, SessionExpiredError, UnavailableError, op } from "coxswain";

const progress = "/progress/node/";
const delayMs = 1500;
const client = new Client();

/** @param {unknown} error */
function tolerate(error) {
  if (![UnavailableError, HoldLostError, SessionExpiredError].some((kind) => error instanceof kind)) throw error;
}

/** @type {(pauseMs: number, work: () => Promise<unknown>) => Promise<never>} */
const repeat = async (pauseMs, work) => {
  for (;;) {
    await work().catch(tolerate);
    await sleep(pauseMs);
  }
};

/** @type {(n: number, start: (i: number) => Promise<unknown>) => Promise<unknown>[]} */
const times = (n, start) => Array.from({ length: n }, (_, i) => start(i));

function addUnderLock() {
  return client.lock("sum", async (hold) => {
    const [total = 0n, fence = 0n] = (await client.get("/sum")).text.split(" ").map(BigInt);
    await hold.commit(op.set("/sum", `${total + 1n} ${hold.fence}`), op.incr(progress + "locks"));
    assert(hold.fence > fence, `fence ${hold.fence} committed after ${fence}`);
  });
}

async function count() {
  for (let last = 0, unknown = 0; ; await sleep(200)) {
    try {
      const total = await client.incr(progress + "writes");
      assert(last < total && total <= last + unknown + 1, `${total} follows ${last} and ${unknown} unknown writes`);
      unknown -= total - last - 1;
      last = total;
    } catch (error) {
      tolerate(error);
      if (error instanceof OutcomeUnknownError) unknown++;
    }
  }
}

/** @param {number} i */
async function watch(i) {
  let last = 0;
  for await (const { type, nodes } of client.watch("/pair/a")) {
    const value = Number(nodes[0]?.text);
    assert(value === last + 1 || (type === "Snapshot" && value >= last), `${type} ${value} follows ${last}`);
    last = value;
    if (value % 10 === 0) await client.put(`${progress}watch-${i}`, "", { parents: true }).catch(tolerate);
  }
}

const cache = await client.cache("/pair");
let seen = "";
async function checkCache() {
  const a = cache.get("/pair/a")?.text;
  assert(a !== undefined && a === cache.get("/pair/b")?.text);
  if (a === seen) return;
  seen = a;
  await client.incr(progress + "cache");
}

function produce() {
  const job = op.enqueue("node", String(Date.now() + delayMs), { delayMs });
  return client.transaction([job, op.incr("/added")], { when: [op.absent("/draining")] });
}

/** @type {Map<string, number>} */
const due = new Map();
/** @param {import("coxswain").Item} job */
async function handle(job) {
  assert(Date.now() >= (due.get(job.id) ?? Number(job.text)), `${job.path} is early`);
  if (job.attempt > 1) return job.ack(op.incr(progress + "jobs"));
  const earliest = Date.now() + delayMs;
  await job.retry(delayMs);
  return due.set(job.id, earliest);
}

/** @param {unknown} error of a handler, which consume would only log */
function exitUnlessTolerated(error) {
  setImmediate(tolerate, error);
  throw error;
}

async function burst() {
  for (const result of await Promise.allSettled(times(300, (i) => client.put(`/bursts/node/${i}`, "", { parents: true })))) {
    if (result.status === "rejected") throw result.reason;
  }
  await client.incr(progress + "bursts");
}

function lead() {
  return client.campaign("node", async (term) => {
    await term.commit(op.incr("/terms/node"));
    await term.sleep();
  });
}

await Promise.all([
  count(),
  ...times(12, watch),
  ...times(2, () => repeat(500, addUnderLock)),
  ...times(3, () => repeat(0, () => client.consume("node", (job) => handle(job).catch(exitUnlessTolerated)))),
  repeat(1000, produce),
  repeat(500, checkCache),
  repeat(10_000, burst),
  repeat(0, lead),
]);
