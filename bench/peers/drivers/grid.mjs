// @ts-check
// The grid's Node driver: grid.mjs typescript|etcd3|bullmq ADDRESS DIRECTORY, where DIRECTORY
// contains node_modules. ../griddrivers.go describes the commands.
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { createInterface } from "node:readline";

const [library, address, directory] = process.argv.slice(2);
const [host, port] = address.split(":");
const { GRID_NAME: name = "", GRID_CA: ca, GRID_USER: username, GRID_SECRET: secret } = process.env;
const load = createRequire(resolve(directory, "package.json"));

/**
 * @typedef {{ bytes: Buffer, text: string }} Value
 * @typedef {(key: string, value: Value) => Promise<unknown>} Call
 * @typedef {(handle: () => Promise<void>, concurrency: number, done: Promise<unknown>) => Promise<number>} Consume
 *   Runs a worker until done, and returns the number of jobs that remain.
 * @typedef {{ calls: Record<string, Call>, consume?: Consume }} Driver
 */

/** @type {(got: Uint8Array | null, want: Value) => void} */
const check = (got, want) => {
  if (got?.length !== want.bytes.length) throw new Error(`read ${got?.length} bytes, want ${want.bytes.length}`);
};

/** @type {Record<string, () => Driver>} */
const drivers = {
  typescript() {
    const { Client } = /** @type {typeof import("coxswain")} */ (load("coxswain"));
    const client = new Client({ servers: address, ...(ca ? { ca, token: secret } : {}) });
    return {
      calls: {
        get: async (key, value) => check((await client.get(key)).data, value),
        put: (key, value) => client.put(key, value.bytes),
        lock: (key) => client.lock(key.slice(1), async () => {}),
        add: (_, value) => client.enqueue(name, value.bytes),
      },
      async consume(handle, concurrency, done) {
        const stop = new AbortController();
        await Promise.all([client.consume(name, handle, { concurrency, stop: stop.signal }), done.then(() => stop.abort())]);
        return client.queueLength(name);
      },
    };
  },
  etcd3() {
    const { Etcd3 } = load("etcd3");
    const login = ca && { credentials: { rootCertificate: readFileSync(ca) }, auth: { username, password: secret } };
    // gRPC would send the IP address as the TLS server name, which Node rejects.
    const client = new Etcd3(login ? { hosts: `https://localhost:${port}`, ...login } : { hosts: address });
    return {
      calls: {
        get: async (key, value) => check(await client.get(key).buffer(), value),
        put: (key, value) => client.put(key).value(value.bytes).exec(),
        lock: (key) => client.lock(`${key}-lock`).do(async () => {}),
      },
    };
  },
  bullmq() {
    const { Queue, Worker } = load("bullmq");
    const connection = { host, port: Number(port), ...(ca ? { tls: { ca: readFileSync(ca) }, password: secret } : {}) };
    const queue = new Queue(name, { connection });
    return {
      // Removing a finished job is what coxswain does, and is cheaper than keeping it.
      calls: { add: (_, value) => queue.add("job", value.text, { removeOnComplete: true }) },
      async consume(handle, concurrency, done) {
        const worker = new Worker(name, handle, { connection, concurrency });
        worker.on("error", (/** @type {Error} */ error) => Promise.reject(error)); // ends the process
        await done;
        await worker.close();
        return queue.getJobCountByTypes("waiting", "active", "failed");
      },
    };
  },
};

const { calls, consume } = drivers[library]();
const created = new Set();
let count = 0;
for await (const line of createInterface({ input: process.stdin })) {
  const [operation, ...numbers] = line.split(" ");
  const [size, callers, seconds, maxJobs] = numbers.map(Number);
  const text = randomBytes(size / 2).toString("hex");
  const value = { text, bytes: Buffer.from(text) };
  const keys = Array.from({ length: callers }, (_, i) => `/${name}-${size}-${i}`);
  for (const key of operation === "get" || operation === "put" ? keys : []) {
    if (!created.has(key)) await calls.put(key, value);
    created.add(key);
  }
  const began = performance.now();
  if (consume && operation === "drain") {
    const done = Promise.withResolvers();
    let left = count;
    const handle = async () => {
      if (--left === 0) done.resolve(undefined);
    };
    if (await consume(handle, callers, done.promise)) throw new Error("some jobs were not acknowledged");
  } else {
    const limit = operation === "add" ? maxJobs : Infinity;
    count = 0;
    await Promise.all(
      keys.map(async (key) => {
        do {
          await calls[operation](key, value);
        } while (++count < limit && performance.now() - began < seconds * 1000);
      }),
    );
  }
  console.log(`${count} ${(performance.now() - began) / 1000}`);
}
process.exit();
