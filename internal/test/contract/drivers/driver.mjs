// @ts-check
// Serves the contract suite with the TypeScript package. library.go describes the protocol.
import { createInterface } from "node:readline";
import { Client, op } from "coxswain";

/** @typedef {import("coxswain").Hold} Hold */
/** @type {Map<number, Client>} */
const clients = new Map();
/** @type {Map<string, {hold: Hold, release: () => Promise<unknown>}>} */
const holds = new Map();
/** @type {Map<number, AbortController>} */
const calls = new Map();

/** @type {(zxid: bigint) => string} */
const hex = (zxid) => "0x" + zxid.toString(16);
/** @type {(message: object) => void} */
const send = (message) => console.log(JSON.stringify(message, (_, value) => (typeof value === "bigint" ? hex(value) : value)));
/** @type {(stat?: import("coxswain").Stat) => object} */
const statJSON = (stat) => ({ ...stat, ctime_ms: stat?.ctimeMs, mtime_ms: stat?.mtimeMs, data_length: stat?.dataLength });

/** @type {(scope: (work: (hold: Hold) => Promise<void>) => Promise<void>) => Promise<object>} */
function acquire(scope) {
  return new Promise((granted, failed) => {
    /** @type {Promise<void>} */
    const ended = scope(
      (hold) =>
        new Promise((finish) => {
          hold.signal.addEventListener("abort", () => finish());
          holds.set(hex(hold.fence), { hold, release: () => (finish(), ended) });
          granted({ node: hold.node, fence: hold.fence });
        }),
    ).catch(failed);
  });
}

/** @type {(r: any, signal: AbortSignal) => Promise<unknown>} */
async function perform(r, signal) {
  if (r.method === "dial") {
    return void clients.set(r.client, new Client({ servers: r.servers, ttlMs: r.ms, timeoutMs: 60_000, warn: () => {}, ...r.options }));
  }
  const client = clients.get(r.client);
  if (!client) throw new Error("the client is closed");
  const name = r.path?.split("/").slice(2).join("/");
  switch (r.method) {
    case "get": {
      const { text, stat } = await client.get(r.path, { signal });
      return { text, stat: statJSON(stat) };
    }
    case "set": {
      const write = op.set(r.path, r.data, { version: r.version });
      const results = r.fence ? await holds.get(r.fence)?.hold.commit(write) : (await client.transaction([write], { signal })).results;
      return { stat: statJSON(results?.[0]?.stat) };
    }
    case "ephemeral":
      return void (await client.create(r.path, "", { ephemeral: true, signal }));
    case "lock":
      return acquire((work) => client.lock(name, work, { timeoutMs: r.ms, signal }));
    case "campaign":
      return acquire((work) => client.campaign(name, work, { value: r.data, timeoutMs: r.ms, signal }));
    case "release":
      return holds.get(r.fence)?.release();
    case "leader":
      return { text: (await client.leader(name, { signal }))?.text };
    case "watch":
      for await (const { type, path, zxid } of client.watch(r.path, { since: BigInt(r.since), signal })) send({ id: r.id, event: { type, path, zxid } });
      break;
    case "renew": // a transaction that needs the session, and writes nothing
      return client.transaction([], { otherwise: [op.create("/unused", "", { ephemeral: true })], signal });
    case "close":
      clients.delete(r.client);
      return client.close();
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const r = JSON.parse(line);
  if (r.method === "cancel") {
    calls.get(r.id)?.abort();
    continue;
  }
  const call = new AbortController();
  calls.set(r.id, call);
  void perform(r, call.signal)
    .then(
      (result) => send({ id: r.id, result }),
      (error) => send({ id: r.id, error: error.name.replace(/Error$/, "") || "Error", detail: error.message }),
    )
    .finally(() => calls.delete(r.id));
}
process.exit();
