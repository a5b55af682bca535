// @ts-check
// Starts every long-running call, and prints its name and the error that ends or stalls it.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "coxswain";

const [root = "", name = ""] = process.argv.slice(2);
const client = new Client({ namespace: root.split("/").at(-1), warn });

/**
 * Watches of configurations and instances log a rejection, and keep trying.
 * @param {string} message
 */
function warn(message) {
  const [, path, error] = /^cannot follow (\S+), and will keep trying: (\w+)Error/.exec(message) ?? [];
  if (path) console.log(path, error);
}

/** @param {() => unknown} read */
async function poll(read) {
  for (;;) await Promise.all([read(), sleep(500)]);
}

/** @param {AsyncIterator<unknown>} watch */
async function drain(watch) {
  for (;;) await watch.next();
}

const cache = await client.cache("/tick");
const calls = {
  get: poll(() => client.get("/tick")),
  cache: poll(() => cache.nodes()),
  watch: drain(client.watch("/tick")),
  config: drain(client.watchConfig("absent")),
  instances: drain(client.watchInstances("absent")),
  observe: drain(client.watchLeader("absent")),
  consume: client.consume("empty", (job) => job.ack()),
  lock: client.acquire("line"),
  semaphore: client.acquirePermits("line", { permits: 1 }),
  campaign: client.acquireLeadership("line"),
  lead: client.lead(name, (hold) => once(hold.signal, "abort")),
};
for (const [call, running] of Object.entries(calls)) {
  running.catch((error) => console.log(call, error.name.replace(/Error$/, "")));
}
