import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { Client } from "coxswain";

/** Reads a file of test data that the Python client also uses. */
export function shared(name: string) {
  return JSON.parse(readFileSync(`../../internal/test/clients/testdata/${name}`, "utf8"));
}

export async function freeAddresses(n: number): Promise<string[]> {
  const listeners = Array.from({ length: n }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(listeners.map((listener) => once(listener, "listening")));
  const addresses = listeners.map((listener) => `127.0.0.1:${(listener.address() as AddressInfo).port}`);
  await Promise.all(listeners.map((listener) => once(listener.close(), "close")));
  return addresses;
}

/** Starts servers of the coxswain on PATH, until the tests end. It returns them by HTTP address. */
export async function startCluster(size = 3, limits: string[] = []): Promise<Map<string, ChildProcess>> {
  const [free, dir] = [await freeAddresses(9), await mkdtemp(join(tmpdir(), "coxswain-"))];
  const indexes = [0, 1, 2].slice(0, size);
  const members = indexes.map((i) => `${i + 1}=${free[i]}`).join();
  const servers = new Map<string, ChildProcess>();
  for (const i of indexes) {
    const flags = `--id ${i + 1} --members ${members} --raft-addr ${free[i]} --client-addr ${free[3 + i]} --http-addr ${free[6 + i]}`;
    const args = ["serve", "--data-dir", join(dir, String(i)), "--admin-addr", "off", "--log-level", "error", ...flags.split(" "), ...limits];
    servers.set(free[6 + i]!, spawn("coxswain", args, { stdio: "ignore" }));
  }
  after(async () => {
    await Promise.all([...servers.values()].map((server) => server.kill("SIGKILL") && once(server, "exit")));
    await rm(dir, { recursive: true });
  });
  for (const address of servers.keys()) {
    await using client = new Client({ servers: address });
    await client.incr("/started");
  }
  return servers;
}
