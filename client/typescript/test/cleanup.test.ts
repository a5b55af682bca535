// A client leaves no node that it does not know about, and sends nothing that its caller has given up.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type ClientRequest, createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { Client, type Hold, NoNodeError, type Node } from "coxswain";
import { Link } from "../dist/link.js";
import { startCluster } from "./cluster.js";
import { relay } from "./relay.js";

const [server] = [...(await startCluster(1)).keys()] as [string];
const faultMs = 200;

type Recipe = (client: Client, path: string, work: (hold: Hold) => unknown, timeoutMs?: number) => Promise<unknown>;
const recipes: Record<string, Recipe> = {
  lock: (client, path, work, timeoutMs) => client.lock(path, work, { timeoutMs }),
  read: (client, path, work, timeoutMs) => client.lock(path, work, { shared: true, timeoutMs }),
  campaign: (client, path, work, timeoutMs) => client.campaign(path, work, { timeoutMs }),
  semaphore: (client, path, work, timeoutMs) => client.semaphore(path, work, { permits: 1, timeoutMs }),
  take: (client, path, work, timeoutMs) => client.take(path, work, { timeoutMs }),
};

let seed = 1;
function flipCoin(): boolean {
  seed = (seed * 48271) % 0x7fffffff;
  return seed % 2 === 0;
}

let cases = 0;
const newPath = (): string => `/case${cases++}`;

function subtree(admin: Client, path: string): Promise<Node[]> {
  return admin.tree(path).catch((error: unknown) => (error instanceof NoNodeError ? [] : Promise.reject(error)));
}

async function ephemerals(admin: Client, path: string): Promise<string[]> {
  return (await subtree(admin, path)).filter(({ stat }) => stat.kind === "ephemeral").map((node) => node.path);
}

/** Acquires what makes recipe wait. */
async function occupy(admin: Client, recipe: string, path: string): Promise<{ node: string; release: () => Promise<unknown> }> {
  if (recipe === "take") await admin.enqueue(path, "job");
  return new Promise((resolve) => {
    const work = ({ node }: Hold) => new Promise<void>((leave) => resolve({ node, release: () => (leave(), ended) }));
    const ended: Promise<unknown> = recipes[recipe === "read" ? "lock" : recipe]!(admin, path, work).catch(() => {}); // a denial may end it
  });
}

interface Case {
  recipe: string;
  fault: "cut" | "denial" | 403 | 404 | 503;
  /** Of the first request that fails. Those that follow it fail for a moment too. */
  index: number;
  /** That request reaches the server, and only its response is lost. */
  delivered: boolean;
  givesUp: boolean;
}

async function run(admin: Client, { recipe, fault, index, delivered, givesUp }: Case): Promise<void> {
  const path = newPath();
  let failing = false;
  let ending: Promise<void> | undefined;
  const setAcls = async (nodes: string[], acl: string[]) => {
    for (const node of nodes) {
      const response = await fetch(`http://${server}/v1/acl${node}`, { method: "PUT", body: JSON.stringify({ acl }) });
      assert.ok(response.ok || response.status === 404, await response.text());
    }
  };
  /** Starts the fault, and returns the nodes that it has made inaccessible. */
  const begin = async (deliver?: () => ClientRequest) => {
    if (deliver) {
      const far = deliver();
      await Promise.race([once(far, "response"), setTimeout(50)]);
      far.destroy();
    }
    const nodes = fault === "denial" ? (await subtree(admin, path)).map((node) => node.path) : [];
    await setAcls(nodes, ["world:anyone:a"]);
    failing = true;
    return nodes;
  };
  const end = async (nodes: string[]) => {
    await setTimeout(faultMs);
    failing = false;
    await setAcls(nodes, []);
  };
  const proxy = createServer(async (near, reply) => {
    const body = await buffer(near).catch(() => Buffer.alloc(0));
    const forward = () => request(`http://${server}${near.url}`, { method: near.method, headers: near.headers, agent: false }).on("error", () => {}).end(body);
    const first = `${near.url} ${body}`.includes(path.slice(1)) && index-- === 0;
    if (first) {
      const beginning = begin(delivered ? forward : undefined);
      ending = beginning.then(end); // set at once, because the call may give up before the fault has begun
      await beginning;
    }
    if (failing && typeof fault === "number") return void reply.writeHead(fault).end("no route");
    if ((failing && fault === "cut") || (first && delivered)) return void reply.destroy();
    const far = forward().on("response", (response) => response.pipe(reply.writeHead(response.statusCode!, response.headers)));
    reply.on("close", () => far.destroy());
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  try {
    const blocker = await occupy(admin, recipe, path);
    await using client = new Client({ servers: `127.0.0.1:${(proxy.address() as AddressInfo).port}`, ttlMs: 60_000, warn: () => {} });
    const witness = await client.create("/witness-", "", { ephemeral: true, sequential: true });
    const using = recipes[recipe]!(client, path, () => {}, givesUp ? 100 : 20_000).then(() => "", (error: Error) => error.name);
    await (givesUp ? using : setTimeout(100));
    await blocker.release();
    // Only a denial may fail a patient call. Anything else is an outage.
    const allowed = ["", ...(givesUp ? ["WaitTimeoutError", "UnavailableError"] : []), ...(fault === "denial" ? ["NoAuthError", "HoldLostError"] : [])];
    assert.ok(allowed.includes(await using), await using);
    index = -1;
    await ending;
    const deadline = performance.now() + 20_000;
    while ((await ephemerals(admin, path)).length > 0) {
      assert.ok(performance.now() < deadline, "a node is left");
      await setTimeout(50);
    }
    assert.ok(await admin.exists(witness), "the session was given up");
  } finally {
    proxy.close().closeAllConnections();
  }
}

async function deleteWaiter(admin: Client, path: string, holder?: string): Promise<void> {
  for (;;) {
    const waiter = (await ephemerals(admin, path)).find((node) => node !== holder);
    if (waiter) return admin.delete(waiter);
    await setTimeout(10);
  }
}

for (const recipe of Object.keys(recipes)) {
  test(`failed requests leave no node: ${recipe}`, async () => {
    await using admin = new Client({ servers: server });
    // Concurrent cases use up each other's deadlines on a busy machine, so only a few run together.
    for (const fault of ["cut", "denial", 403, 404, 503] as const) {
      const all = [0, 1, 2].flatMap((index) => [false, true].map((delivered): Case => ({ recipe, fault, index, delivered, givesUp: flipCoin() })));
      const failures = await Promise.all(all.map((c) => run(admin, c).catch((error: unknown) => `${JSON.stringify(c)}: ${error}`)));
      assert.deepEqual(failures.filter(Boolean), []);
    }
  });

  test(`a deleted waiter gets an error: ${recipe}`, async () => {
    await using admin = new Client({ servers: server });
    await using client = new Client({ servers: server });
    const path = newPath();
    const blocker = await occupy(admin, recipe, path);
    const waiting = assert.rejects(recipes[recipe]!(client, path, () => {}), { name: "HoldLostError" });
    await deleteWaiter(admin, path, blocker.node);
    await waiting;
    await blocker.release();
  });
}

test("lead outlasts its deleted node", async () => {
  await using admin = new Client({ servers: server });
  await using client = new Client({ servers: server });
  const path = newPath();
  const leader = await admin.acquireLeadership(path);
  const standby = client.lead(path, () => "led");
  await deleteWaiter(admin, path, leader.node);
  await leader.release();
  assert.equal(await standby, "led");
});

test("a worker outlasts its deleted node", async () => {
  await using client = new Client({ servers: server });
  const [path, stop] = [newPath(), new AbortController()];
  const worker = client.consume(path, () => stop.abort(), { stop: stop.signal });
  await deleteWaiter(client, path);
  await client.enqueue(path, "job");
  await worker;
  assert.equal(await client.queueLength(path), 0);
});

test("an aborted acquire is never sent", async (t) => {
  let messages = "";
  using through = await relay(server, (data) => Boolean((messages += data.toString())));
  await using client = new Client({ servers: through.address });
  await client.create("/witness-", "", { ephemeral: true, sequential: true });
  const abort = new AbortController();
  const start = Link.prototype.start;
  t.mock.method(Link.prototype, "start", function (this: Link, exchange: Parameters<Link["start"]>[0]) {
    start.call(this, exchange);
    if (exchange.message.lane === "long") abort.abort(); // while it waits for a connection of its own
  });
  await assert.rejects(client.acquire("unsent", { signal: abort.signal }), { name: "AbortError" });
  assert.doesNotMatch(messages, /unsent/);
});
