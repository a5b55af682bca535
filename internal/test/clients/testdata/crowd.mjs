// @ts-check
// Behaves like crowd.py.
import { Client } from "coxswain";

const [watches = 0, waiters = 0] = process.argv.slice(2).map(Number);
const client = new Client();
/** @type {Map<string, number>} */
const seen = new Map();

/** Prints line when it has been counted total times. @type {(line: string, total: number) => void} */
const count = (line, total) => {
  seen.set(line, (seen.get(line) ?? 0) + 1);
  if (seen.get(line) === total) console.log(line);
};

/** @param {number} i */
async function watch(i) {
  for await (const { type, nodes } of client.watch(`/watched/${i}`)) count(type === "Snapshot" ? "watching" : `saw ${nodes[0]?.text}`, watches);
}

async function wait() {
  await client.lock("crowded", () => {});
  count("served", waiters);
}

await client.campaign("crowd", (term) => {
  client.addListener((state) => console.error(state));
  console.log("leading");
  return Promise.all([term.sleep(), ...Array.from({ length: watches }, (_, i) => watch(i)), ...Array.from({ length: waiters }, wait)]);
});
