// @ts-check
// The TypeScript counterpart of configs.py, which describes it.
import { createInterface } from "node:readline";
import { Client, InvalidError } from "coxswain";

const client = new Client();

/** @type {(kind: string, config?: import("coxswain").Config) => void} */
const report = (kind, config) => console.log(JSON.stringify({ kind, value: config?.value, zxid: Number(config?.zxid ?? 0) }));

/** @param {{value?: object, schema?: object, version?: number}} call */
function start({ value, schema, version }) {
  if (value) return client.setConfig("limits", value, { schema });
  return version ? client.rollbackConfig("limits", version) : client.getConfig("limits");
}

async function serve() {
  for await (const line of createInterface(process.stdin)) {
    try {
      report("returned", await start(JSON.parse(line)));
    } catch (error) {
      if (!(error instanceof InvalidError)) throw error;
      report("invalid");
    }
  }
}

async function watch() {
  for await (const config of client.watchConfig("limits")) report("watched", config);
}

await Promise.all([serve(), watch()]);
