// Repeating a call on one client must not make the process grow. To measure, set FLAT_CALLS to the
// number of repetitions, and select a call with --test-name-pattern.

import assert from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { getEventListeners } from "node:events";
import { readdirSync } from "node:fs";
import { after, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { Client, WaitTimeoutError, op } from "coxswain";
import { startCluster } from "./cluster.js";

const repeats = Number(process.env.FLAT_CALLS ?? 40);
const bytesPerCallMax = 200; // a retained promise with its closure takes more
const roundsMax = 8; // pools and compiler data grow in some rounds, but a leak grows in all

// Each of V8's compilers adds data to the heap during the first few hundred calls.
for (const flag of ["--expose-gc", "--no-flush-bytecode", "--no-turbofan", "--no-maglev", "--no-sparkplug"]) setFlagsFromString(flag);
const gc = runInNewContext("gc") as () => void;

after(() => Promise.all([client.close(), rival.close()]));
const servers = [...(await startCluster(1)).keys()];
const client = new Client({ servers, ttlMs: 600_000 });
const rival = new Client({ servers, ttlMs: 600_000 });
const lasting = new AbortController().signal;

await rival.acquire("busy");
await rival.acquirePermits("busy", { permits: 1 });
await rival.acquireLeadership("busy");
const held = await client.acquire("held");
const instance = await client.register("lasting", "localhost:1");
const [quiet, awaited, changing] = [client.watch("/quiet"), client.watch("/quiet"), client.watch("/changing", { recursive: true })];
for (const watch of [quiet, awaited, changing]) await watch.next();
awaited.next().catch(() => {}); // until the client is closed
await client.create("/changing");
await changing.next();
await client.cache("/changing");

type Options = { signal: AbortSignal };
type Call = (name: string, options: Options) => Promise<unknown>;

const nothing = () => {};
const stop = new Error("stop");

/** Rethrows error unless it is the expected one. */
const except = (expected: (error: unknown) => boolean) => (error: unknown) => assert.ok(expected(error), error as Error);
const timesOut = (wait: Promise<unknown>) => wait.then(() => assert.fail("no timeout"), except((error) => error instanceof WaitTimeoutError));
const node = (name: string) => rival.put(`/${name}`, "1").then(() => `/${name}`);
const queue = (name: string) => rival.enqueue(name, "").then(() => name);
const config = (name: string) => rival.setConfig(name, 1).then(() => name);
const first = (watch: AsyncGenerator) => watch.next().finally(() => watch.return(undefined));

/** Returns a call that runs in the asynchronous context of its previous run's callback. */
function rescheduled(reentrant: boolean): Call {
  let resume = AsyncResource.bind((run: () => Promise<unknown>) => run());
  const schedule = () => void (resume = AsyncResource.bind((run: () => Promise<unknown>) => run()));
  return (name, o) => resume(() => client.lock(name, schedule, { ...o, reentrant }));
}

function consumeOne(timeoutMs?: number): Call {
  return async (name, o) => {
    const stopping = new AbortController();
    await client.consume(await queue(name), (job) => (stopping.abort(), job.signal), { ...o, timeoutMs, stop: stopping.signal });
  };
}

/** A key starts with the method of Client that it covers. */
const calls: Record<string, Call> = {
  addListener: async () => client.addListener(() => {})(),
  get: async (name, o) => client.get(await node(name), o),
  exists: (name, o) => client.exists(`/absent/${name}`, o),
  children: async (name, o) => client.children(await node(name), o),
  tree: async (name, o) => client.tree(await node(name), o),
  put: (name, o) => client.put(`/${name}`, "1", o),
  create: (name, o) => client.create(`/${name}-`, "", { ...o, sequential: true, ephemeral: true }),
  delete: async (name, o) => client.delete(await node(name), o),
  deleteAll: async (name, o) => client.deleteAll(await node(name), o),
  incr: (name, o) => client.incr(`/${name}`, 1, o),
  transaction: (name, o) => client.transaction([op.incr(`/${name}`)], o),
  watch: (name, o) => first(client.watch(`/${name}`, o)),
  "watch, timing out": () => timesOut(quiet.nextWithin(0)),
  "watch, timing out behind another wait": () => timesOut(awaited.nextWithin(0)),
  "watch and cache, with events": async (name) => {
    await rival.transaction([op.create(`/changing/${name}`), op.delete(`/changing/${name}`)]);
    await changing.next();
    await changing.nextWithin(60_000);
  },
  cache: async (name, o) => (await client.cache(`/${name}`, o)).close(),
  lock: (name, o) => client.lock(name, nothing, o),
  "lock, timing out": (_, o) => timesOut(client.lock("busy", nothing, { ...o, timeoutMs: 1 })),
  "lock, reentered": (name, o) => client.lock(name, () => client.lock(name, nothing, { reentrant: true }), { ...o, reentrant: true }),
  "lock, rescheduled": rescheduled(false),
  "lock, reentrant and rescheduled": rescheduled(true),
  acquire: async (name, o) => (await client.acquire(name, o)).release(),
  "acquire, using the hold": (name) => held.commit(op.incr(`/${name}`)).then(() => held.sleep(0)),
  tryAcquire: (_, o) => client.tryAcquire("busy", o),
  contenders: (name, o) => client.contenders(name, o),
  semaphore: (name, o) => client.semaphore(name, nothing, { ...o, permits: 1 }),
  "acquirePermits, timing out": (_, o) => timesOut(client.acquirePermits("busy", { ...o, timeoutMs: 1 })),
  campaign: (name, o) => client.campaign(name, nothing, o),
  "acquireLeadership, timing out": (_, o) => timesOut(client.acquireLeadership("busy", { ...o, timeoutMs: 1 })),
  lead: (name, o) => client.lead(name, nothing, o),
  leader: (name, o) => client.leader(name, o),
  watchLeader: (name, o) => first(client.watchLeader(name, o)),
  ownPartitions: (name, o) => {
    const stopping = new AbortController();
    return client.ownPartitions(name, "a", ["p"], () => stopping.abort(), { ...o, stop: stopping.signal });
  },
  enqueue: (name, o) => client.enqueue(name, "", o),
  tryEnqueue: (name, o) => client.tryEnqueue(name, "", { ...o, key: "k" }),
  cancel: async (name, o) => client.cancel(name, await rival.enqueue(name, ""), o),
  job: async (name, o) => client.job(name, await rival.enqueue(name, ""), o),
  "job, waiting": async (name, o) => client.job(name, await rival.enqueue(name, ""), { ...o, waitMs: 1 }),
  abort: async (name, o) => client.abort(name, await rival.enqueue(name, ""), o),
  queueLength: (name, o) => client.queueLength(name, o),
  take: async (name, o) => client.take(await queue(name), (item) => item.retry(600_000), o),
  "take, finishing": async (name, o) => client.take(await queue(name), (item) => item.progress("").then(() => item.finish("")), o),
  "take, timing out": (name, o) => timesOut(client.take(name, nothing, { ...o, timeoutMs: 1 })),
  consume: consumeOne(),
  "consume, with a timeout": consumeOne(600_000),
  failedJobs: (name, o) => client.failedJobs(name, o),
  requeue: async (name, o) => client.requeue(name, await rival.take(await queue(name), (job) => job.fail("").then(() => job.id)), o),
  pauseQueue: (name, o) => client.pauseQueue(name, o),
  resumeQueue: (name, o) => client.resumeQueue(name, o),
  queuePaused: (name, o) => client.queuePaused(name, o),
  schedule: (name, o) => client.schedule(name, "s", "@yearly", o),
  unschedule: (name, o) => client.unschedule(name, "s", o),
  schedules: (name, o) => client.schedules(name, o),
  limiter: (name, o) => client.limiter(name, 1000, 10).wait(o),
  register: async (name, o) => (await client.register(name, "localhost:1", o)).close(),
  "register, using the instance": (name) => instance.report(true, name).then(() => instance.update({ tags: [name] })),
  instances: (name, o) => client.instances(name, o),
  watchInstances: (name, o) => first(client.watchInstances(name, o)),
  getConfig: async (name, o) => client.getConfig(await config(name), o),
  setConfig: (name, o) => client.setConfig(name, 1, o),
  configSchema: async (name, o) => client.configSchema(await config(name), o),
  configHistory: (name, o) => client.configHistory(name, o),
  rollbackConfig: async (name, o) => client.rollbackConfig(name, (await rival.setConfig(name, 1)).version, o),
  watchConfig: async (name, o) => first(client.watchConfig(await config(name), o)),
  close: async (name, o) => {
    await using other = new Client({ servers });
    await other.lock(name, nothing, { ...o, reentrant: true });
  },
};

let names = 0;

/** Alternates between one name and new ones, and cancels every fourth call. */
async function repeat(call: Call, name: string, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    if (i % 4 < 3) {
      await call(i % 4 === 0 ? name : `n${names++}`, { signal: lasting });
      continue;
    }
    const cancel = new AbortController();
    const timer = setTimeout(() => cancel.abort(stop), i % 5);
    await call(`n${names++}`, { signal: cancel.signal }).catch(except((error) => error === stop));
    clearTimeout(timer);
  }
}

async function usage(): Promise<{ bytes: number; handles: number }> {
  for (let i = 0; i < 2; i++) {
    await setImmediate(); // lets sockets close and finalizers run
    gc();
  }
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith("code"));
  return {
    bytes: spaces.reduce((sum, space) => sum + space.space_used_size, 0),
    handles: process.getActiveResourcesInfo().length + readdirSync("/dev/fd").length,
  };
}

test("the table covers every method", () => {
  const covered = new Set(["constructor", "state", ...Object.keys(calls).map((key) => key.split(/\W/)[0])]);
  assert.deepEqual(Object.getOwnPropertyNames(Client.prototype).filter((method) => !covered.has(method)), []);
});

for (const [title, call] of Object.entries(calls)) {
  test(`flat: ${title}`, async (t) => {
    const name = `n${names++}`;
    await repeat(call, name, 20);
    let before = await usage();
    for (let round = 1; ; round++) {
      await repeat(call, name, repeats);
      const now = await usage();
      const each = Math.round((now.bytes - before.bytes) / repeats);
      const growth = `${title}: ${each} bytes per call, and ${now.handles - before.handles} sockets and timers`;
      if (process.env.FLAT_CALLS) t.diagnostic(growth);
      if (each <= bytesPerCallMax && now.handles <= before.handles) break;
      assert.ok(round < roundsMax, growth);
      before = now; // a new sample could count the same temporary objects in every round
    }
    for (const signal of [lasting, held.signal]) assert.deepEqual(getEventListeners(signal, "abort"), []);
  });
}
