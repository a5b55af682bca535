// @ts-check
// Behaves like ../app, and also reenters a lock.
import { createInterface } from "node:readline";
import { Client, op } from "coxswain";

const config = JSON.parse(process.argv[2] ?? "");
const login = config.User ? { user: config.User, password: config.Password } : {};
const options = { servers: config.Servers.join(","), ttlMs: config.SessionMS, timeoutMs: config.TimeoutMS, ...login, ...(config.CA ? { ca: config.CA } : {}) };
const value = "x".repeat(1024 * (config.BurstKiB ?? 0));
const clients = Array.from({ length: config.Clients }, () => new Client(options));
/** @type {import("coxswain").Hold[]} */
const holds = [];
/** @type {Promise<unknown>[]} */
const watching = [];
/** @type {string[]} */
const errors = [];

/** @param {unknown} error */
const record = (error) => errors.push(String(error));

/** @param {number} n @param {(client: Client, i: number) => Promise<unknown>} call */
const times = (n, call) => clients.flatMap((client) => Array.from({ length: n }, (_, i) => call(client, i)));

/** @param {Client} client @param {AsyncIterable<import("coxswain").WatchEvent>} events */
async function follow(client, events) {
  let deletions = 0;
  for await (const { type, path } of events) {
    if (type === "Snapshot" || path.endsWith("/end")) break;
    if (type !== "Deleted") continue;
    deletions++;
    if (deletions === 1) await client.get(config.Root);
  }
  if (deletions !== config.Deletions) record(`the watch reported ${deletions} of ${config.Deletions} deletions`);
}

/** @param {Client} client */
async function watch(client) {
  const events = client.watch(config.Root, { recursive: true });
  const { value: snapshot } = await events.next();
  const saved = JSON.stringify(snapshot, (_, value) => (typeof value === "bigint" ? { bigint: String(value) } : value));
  if (!JSON.parse(saved).zxid.bigint) record(`the replacer did not see a bigint in ${saved}`);
  await client.put(config.Root, "");
  await events.next(); // the stream opens only after the snapshot
  const following = follow(client, events);
  following.catch(() => {}); // only the step await reports it
  watching.push(following);
}

/** @param {Client} client */
async function abandon(client) {
  const events = client.watch(`${config.Root}/quiet`);
  await events.next();
  await events.return(undefined);
}

/** Resolves once the lock is held, which it is until the client closes. @param {Client} client */
const lock = (client) =>
  new Promise((resolve, reject) => {
    const hold = client.lock(`app-${process.pid}-${clients.indexOf(client)}`, (hold) => {
      resolve(holds.push(hold));
      return hold.sleep();
    });
    hold.catch(reject);
  });

/** Reenters a lock with concurrent calls, of which it awaits only the slowest. @param {Client} client */
async function reenter(client) {
  if (!client.acquire) return; // reentrant locks came with acquire
  /** @param {(hold: import("coxswain").Hold) => Promise<unknown>} work */
  const locked = (work) => client.lock(`app-${process.pid}-reentrant`, work, { reentrant: true });
  /** @param {number} count */
  const commits = (count) =>
    locked(async (hold) => {
      for (let i = 0; i < count; i++) await hold.commit(op.check("/"));
    });
  await locked(() => {
    const slowest = commits(5);
    commits(1).catch(record);
    return slowest;
  });
}

/** @type {Record<string, () => Promise<unknown>[]>} */
const steps = {
  open: () => clients.map((client) => client.get(config.Root)),
  watch: () => times(config.Watches, watch),
  abandon: () => clients.map(abandon),
  lock: () => [...clients.map(lock), reenter(clients[0])],
  burst: () => Array.from({ length: config.Burst }, (_, i) => clients[0].put(`${config.Root}-burst-${i}`, value)),
  await: () => watching,
  check: () => holds.map((hold) => hold.commit(op.check("/"))),
  close: () => clients.map((client) => client.close()),
};

for await (const step of createInterface({ input: process.stdin })) {
  await Promise.all(steps[step]().map((call) => call.catch(record)));
  console.log(JSON.stringify(errors.splice(0)));
}
