// A real server for tests, exported as "coxswain/testing".

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { Client } from "./client.js";
import { type Options, testServers } from "./settings.js";

const startTimeout = 60_000;
const startAttempts = 3; // another process may take a free port first
const serverPackage = `coxswain-server-${process.platform}-${process.arch}`;

/** A server that runs for a test. */
export interface TestServer extends AsyncDisposable {
  /** The HTTP address, as HOST:PORT. */
  readonly address: string;
  /** Returns a new client of this server, which ignores the environment's login, TLS and namespace. */
  client(options?: Options): Client;
  /** Closes those clients, stops the server and deletes its data. */
  close(): Promise<void>;
}

/**
 * Starts an empty server on loopback, and resolves once it is ready. `program` defaults to
 * COXSWAIN_BINARY, then to the installed server package, and then to the coxswain on PATH. While it runs,
 * calls reject in a client that was given no address and defaults to another server.
 */
export async function startServer(options: { program?: string } = {}): Promise<TestServer> {
  const program = options.program || process.env.COXSWAIN_BINARY || packagedProgram() || "coxswain";
  for (let attempt = 1; ; attempt++) {
    const [http, raft] = await freeAddresses();
    const server = new Server(program, http!, raft!);
    if (await server.ready()) return server;
    await server.close();
    if (attempt === startAttempts) throw new Error(`the server did not start:\n${server.log}`);
  }
}

/** The servers to remove if the process exits before they are closed. */
const running = new Set<Server>();
process.on("exit", () => running.forEach((server) => server.remove()));

/** Removes a server when standard input closes, because a killed process runs no exit handler. */
const watchdogScript = `process.stdin.resume().on("close", () => {
  try {
    process.kill(Number(process.argv[1]), "SIGKILL");
  } finally {
    fs.rmSync(process.argv[2], { recursive: true, force: true, maxRetries: 3 });
  }
})`;

function startWatchdog(server: ChildProcess, directory: string): ChildProcess {
  const args = ["-e", watchdogScript, String(server.pid), directory];
  const env = { ...process.env, NODE_OPTIONS: "" };
  const watchdog = spawn(process.execPath, args, { env, detached: true, stdio: ["pipe", "ignore", "ignore"] });
  server.on("close", () => watchdog.kill("SIGKILL")); // the process ID may be reused
  watchdog.unref();
  return watchdog;
}

class Server implements TestServer {
  log = "";
  readonly #directory = mkdtempSync(join(tmpdir(), "coxswain-"));
  readonly #clients: Client[] = [];
  readonly #child: ChildProcess;
  readonly #watchdog: ChildProcess;
  readonly #exited: Promise<unknown>;

  constructor(
    readonly program: string,
    readonly address: string,
    raft: string,
  ) {
    const flags = `--http-addr ${address} --raft-addr ${raft} --client-addr 127.0.0.1:0 --admin-addr off`;
    const args = ["serve", "--data-dir", this.#directory, ...flags.split(" ")];
    this.#child = spawn(program, args, { env: isolatedEnvironment(), stdio: ["ignore", "ignore", "pipe"] });
    this.#child.stderr?.on("data", (text) => (this.log = (this.log + text).slice(-2000)));
    this.#exited = once(this.#child, "close").catch((error: Error) => {
      this.log = `${error.message}; install a release's ${serverPackage} tarball, or set COXSWAIN_BINARY`;
    });
    this.#watchdog = startWatchdog(this.#child, this.#directory);
    this.#keepAlive("unref");
    running.add(this);
    testServers.add(`http://${address}`);
  }

  #keepAlive(method: "ref" | "unref"): void {
    this.#child[method]();
    (this.#child.stderr as Socket | null)?.[method]();
  }

  async ready(): Promise<boolean> {
    const deadline = performance.now() + startTimeout;
    const args = ["health", "--data-dir", this.#directory];
    while (this.#child.exitCode === null && this.#child.signalCode === null && performance.now() < deadline) {
      const error = await new Promise((resolve) => execFile(this.program, args, { env: isolatedEnvironment() }, resolve));
      if (!error) return true;
      await setTimeout(20);
    }
    return false;
  }

  client(options: Options = {}): Client {
    const environment = process.env;
    process.env = isolatedEnvironment(); // only the constructor reads it
    try {
      const client = new Client({ ...options, servers: this.address });
      this.#clients.push(client);
      return client;
    } finally {
      process.env = environment;
    }
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.#clients.map((client) => client.close()));
    this.#child.kill("SIGKILL");
    this.#keepAlive("ref");
    await this.#exited;
    this.remove();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  remove(): void {
    running.delete(this);
    testServers.delete(`http://${this.address}`);
    this.#child.kill("SIGKILL");
    this.#watchdog.kill("SIGKILL");
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 3 });
  }
}

/** Omits the variables that configure servers and clients, because a test must not join a real cluster. */
function isolatedEnvironment(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^COX(SWAIN)?_/.test(name)));
}

function packagedProgram(): string | undefined {
  try {
    // A linked client package is outside the project's node_modules.
    return require.resolve(`${serverPackage}/coxswain`, { paths: [__dirname, process.cwd()] });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "MODULE_NOT_FOUND") return undefined;
    throw error;
  }
}

async function freeAddresses(): Promise<string[]> {
  const listeners = [createServer(), createServer()];
  for (const listener of listeners) await once(listener.listen(0, "127.0.0.1"), "listening");
  const addresses = listeners.map((listener) => `127.0.0.1:${(listener.address() as AddressInfo).port}`);
  for (const listener of listeners) await once(listener.close(), "close");
  return addresses;
}
