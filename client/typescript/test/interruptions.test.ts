// Interrupts every kind of call before each of its messages, and compares its result with the cluster.
//
// Each call works below a root of its own. A call that writes leaves exactly one effect there.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, ClosedError, type Hold, HoldLostError, NoNodeError, OutcomeUnknownError, UnavailableError, op } from "coxswain";
import { startCluster } from "./cluster.js";
import { relay } from "./relay.js";

const [server] = [...(await startCluster(1)).keys()] as [string];
const timeoutMs = 200;
const outageMs = 500;
const sample = ["put", "lock", "take", "register", "watch"]; // make test-clients-long sets EVERY_CALL
const jobs = new Map<string, string>(); // the ID of the job in ROOT/aborted, by root

type Start = (client: Client, root: string, options: { signal: AbortSignal }) => Promise<unknown>;

const effect = (root: string) => op.create(`${root}/effects/`, "", { sequential: true });
const commit = (root: string) => (hold: Hold) => hold.commit(effect(root));

const reads: Record<string, Start> = {
  get: (c, root, o) => c.get(root, o),
  exists: (c, root, o) => c.exists(`${root}/absent`, o),
  children: (c, root, o) => c.children(root, o),
  tree: (c, root, o) => c.tree(root, o),
  leader: (c, root, o) => c.leader(`${root}/line`, o),
  queueLength: (c, root, o) => c.queueLength(`${root}/queue`, o),
  job: (c, root, o) => c.job(`${root}/aborted`, jobs.get(root)!, { waitMs: 10, ...o }),
  configSchema: (c, root, o) => c.configSchema(`${root}/config`, o),
  instances: (c, root, o) => c.instances(root.slice(1), o),
  getConfig: (c, root, o) => c.getConfig(`${root}/config`, o),
  configHistory: (c, root, o) => c.configHistory(`${root}/config`, o),
  watch: (c, root, o) => c.watch(root, { recursive: true, ...o }).next(),
  watchLeader: (c, root, o) => c.watchLeader(`${root}/line`, o).next(),
  watchInstances: (c, root, o) => c.watchInstances(root.slice(1), o).next(),
  watchConfig: (c, root, o) => c.watchConfig(`${root}/config`, o).next(),
  ownPartitions: (c, root, o) => {
    const stopping = new AbortController();
    return c.ownPartitions(`${root}/line`, "a", ["p"], () => stopping.abort(), { ...o, stop: stopping.signal });
  },
  register: async (c, root, o) => {
    await using instance = await c.register(root.slice(1), "a:80", o);
    await instance.report(false);
  },
};
const writes: Record<string, Start> = {
  put: (c, root, o) => c.put(`${root}/effects/a`, "", o),
  create: (c, root, o) => c.create(`${root}/effects/`, "", { sequential: true, ...o }),
  delete: (c, root, o) => c.delete(`${root}/victim`, o),
  incr: (c, root, o) => c.incr(`${root}/effects/a`, 1, o),
  transaction: (c, root, o) => c.transaction([effect(root)], o),
  enqueue: (c, root, o) => c.enqueue(`${root}/effects/a`, "", o),
  tryEnqueue: (c, root, o) => c.tryEnqueue(`${root}/effects/a`, "", o),
  rollbackConfig: (c, root, o) => c.rollbackConfig(`${root}/config`, 1, o),
  abort: (c, root, o) => c.abort(`${root}/aborted`, jobs.get(root)!, o),
  setConfig: (c, root, o) => c.setConfig(`${root}/effects/a`, 1, o),
};
const holds: Record<string, Start> = {
  lock: (c, root, o) => c.lock(`${root}/line`, commit(root), o),
  compatible: (c, root, o) => c.lock(`${root}/line`, commit(root), { compatible: "kazoo", ...o }),
  semaphore: (c, root, o) => c.semaphore(`${root}/line`, commit(root), { permits: 1, ...o }),
  campaign: (c, root, o) => c.campaign(`${root}/line`, commit(root), o),
  finish: (c, root, o) => c.take(`${root}/queue`, (item) => item.progress("").then(() => item.finish("", { ops: [effect(root)] })), o),
  take: (c, root, o) => c.take(`${root}/queue`, (item) => item.ack(effect(root)), o),
};

/** The errors that each fault may cause. The abort's reason is one that says that nothing changed. */
const faults = {
  abort: [HoldLostError, OutcomeUnknownError],
  drop: [],
  outage: [UnavailableError],
  break: [HoldLostError],
  "break-and-drop": [HoldLostError],
  close: [ClosedError, HoldLostError, OutcomeUnknownError],
};
type Fault = keyof typeof faults;

async function owned(observer: Client, root: string): Promise<string[]> {
  return (await observer.tree(root)).filter((node) => node.stat.owner).map((node) => node.path);
}

async function effects(observer: Client, root: string): Promise<number> {
  const nodes = new Map((await observer.tree(root)).map((node) => [node.path.slice(root.length), node.stat]));
  const items = [...nodes.keys()].filter((path) => path.startsWith("/effects/a/items/"));
  if (items.length > 0) return items.length;
  const single = nodes.get("/effects/a");
  const removed = ["/victim", jobs.get(root)!.slice(root.length)].filter((path) => !nodes.has(path));
  return single ? single.version + 1 : nodes.get("/effects")!.numChildren + removed.length + nodes.get("/config")!.version;
}

/** Deletes the nodes that the call owns, and returns the zxid at which it did, or 0. */
async function breakHold(observer: Client, root: string): Promise<bigint> {
  let zxid = 0n;
  for (const node of await owned(observer, root)) {
    try {
      zxid = (await observer.transaction([op.delete(node), op.set(root, "")])).results[1]!.stat!.mzxid;
    } catch (error) {
      if (!(error instanceof NoNodeError)) throw error;
    }
  }
  return zxid;
}

/** Runs one call with one fault before its message number step, and reports whether it had that many. */
async function trial(observer: Client, name: string, start: Start, fault: Fault, step: number): Promise<boolean> {
  const root = `/${name}-${fault}-${step}`;
  const nodes = [op.create(`${root}/effects`, "", { parents: true }), op.create(`${root}/victim`), op.create(`${root}/config`, "1")];
  await observer.transaction([...nodes, op.enqueue(`${root}/queue`, "")]);
  jobs.set(root, await observer.enqueue(`${root}/aborted`, ""));
  const aborting = new AbortController();
  let messages = 0;
  let downUntil = 0;
  let brokenAt = 0n;
  using link = await relay(server, async () => {
    if (messages++ !== step) return performance.now() >= downUntil;
    if (fault === "abort") aborting.abort(new HoldLostError("another hold was lost"));
    if (fault === "close") await client.close();
    if (fault === "outage") downUntil = performance.now() + outageMs;
    if (fault.startsWith("break")) brokenAt = await breakHold(observer, root);
    return !["drop", "outage", "break-and-drop"].includes(fault);
  });
  await using client: Client = new Client({ servers: link.address, timeoutMs: fault === "outage" ? timeoutMs : undefined, ttlMs: 600_000, warn() {} });
  const error: unknown = await start(client, root, { signal: aborting.signal }).then(() => undefined, (thrown: unknown) => thrown);
  const happened = messages > step;
  step = -1;
  downUntil = 0;

  const about = `${root}: ${error}`;
  const applied = await effects(observer, root);
  assert.ok(error === undefined || faults[fault].some((kind) => error instanceof kind), about);
  if (error === undefined) assert.equal(applied, Number(!(name in reads)), about);
  else if (error instanceof OutcomeUnknownError) assert.ok(applied <= 1, about);
  else assert.equal(applied, error instanceof HoldLostError ? error.commits : 0, about);
  if (brokenAt && error === undefined && name !== "compatible") {
    // It must have queued again.
    assert.ok((await observer.tree(`${root}/effects`)).at(-1)!.stat.czxid > brokenAt, about);
  }
  if (fault !== "close" && fault !== "outage") {
    assert.deepEqual([await owned(observer, root), await observer.instances(root.slice(1), { passing: false })], [[], []], about);
  }
  return happened;
}

for (const fault of Object.keys(faults) as Fault[]) {
  test(`interruption: ${fault}`, async () => {
    await using observer = new Client({ servers: server });
    const calls = Object.entries(fault.startsWith("break") ? holds : { ...reads, ...writes, ...holds });
    const interrupt = async ([name, start]: [string, Start]) => {
      for (let step = 0; await trial(observer, name, start, fault, step); step++);
    };
    await Promise.all(calls.filter(([name]) => process.env.EVERY_CALL || sample.includes(name)).map(interrupt));
  });
}
