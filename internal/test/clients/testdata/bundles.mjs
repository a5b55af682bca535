// @ts-check
// The TypeScript counterpart of bundles.py, which describes it.
import { json } from "node:stream/consumers";
import { Client, CoxswainError } from "coxswain";

/** @typedef {{op: string, path: string, value: string, cancel_us: number, outcome: string, Begin: number, End: number}} Call */

const client = new Client({ timeoutMs: 120_000 });
const now = () => Number(process.hrtime.bigint());

/** @type {(call: Call, signal: AbortSignal) => Promise<unknown>} */
async function start(call, signal) {
  if (call.op === "get") return (call.value = (await client.get(call.path, { signal })).text);
  if (call.op === "enqueue") return client.enqueue(call.path, call.value, { signal });
  return client.put(call.path, call.value, { version: call.op === "conflict" ? 1e9 : undefined, signal });
}

/** @param {Call[]} calls */
async function run(calls) {
  for (const call of calls) {
    const controller = new AbortController();
    if (call.cancel_us === 0) queueMicrotask(() => controller.abort());
    else if (call.cancel_us > 0) setTimeout(() => controller.abort(), call.cancel_us / 1000);
    Object.assign(call, { Begin: now(), outcome: "ok" });
    try {
      await start(call, controller.signal);
    } catch (error) {
      if (error instanceof CoxswainError) call.outcome = error.name.replace(/Error$/, "");
      else if (error === controller.signal.reason) call.outcome = "cancelled";
      else throw error;
    }
    call.End = now();
  }
}

const plan = /** @type {Call[][]} */ (await json(process.stdin));
await Promise.all(plan.map(run));
await client.close();
console.log(JSON.stringify(plan.flat()));
