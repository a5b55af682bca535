// Failures that a scripted server reproduces more reliably than a cluster.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { mkdtempSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { Client, type Item, type Options, op } from "coxswain";
import { Rejections } from "../dist/credentials.js";
import { freeAddresses } from "./cluster.js";

type Reply = [status: number, body?: object];
const unknown: Reply = [504, { code: "NoQuorum", detail: "", outcome: "unknown" }];
const session: Reply = [201, { session: "s", ttl_ms: 10_000 }];
const held: Reply = [200, { ticket: "t", hold: "/a@0x1" }];

/** Returns a client of a server that calls respond with the method and URL, and the body. */
async function scripted(t: TestContext, respond: (request: string, body: string) => Reply | Promise<Reply>, options: Options = {}): Promise<Client> {
  const server = createServer(async (request, response) => {
    const [status, body] = await respond(`${request.method} ${request.url}`, await text(request).catch(() => ""));
    response.writeHead(status).end(JSON.stringify(body));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const client = new Client({ servers: `127.0.0.1:${(server.address() as AddressInfo).port}`, ...options });
  t.after(() => client.close().finally(() => server.close()));
  return client;
}

test("a rejection after an unknown outcome", async (t) => {
  for (const [status, code, name] of [
    [507, "NoSpace", "OutcomeUnknownError"],
    [403, "NoAuth", "OutcomeUnknownError"],
    [400, "NoNamespace", "OutcomeUnknownError"],
    [409, "NodeExists", "NodeExistsError"],
  ] as const) {
    const replies: Reply[] = [[status, { code, detail: "" }], unknown];
    await assert.rejects((await scripted(t, () => replies.pop()!)).create("/a"), { name });
  }
});

test("close during a write reports an unknown outcome", async (t) => {
  const client: Client = await scripted(t, () => (void client.close(), unknown));
  await assert.rejects(client.incr("/a"), { name: "OutcomeUnknownError" });
});

test("a waiter at a limit does not spin", async (t) => {
  let requests = 0;
  const client = await scripted(t, (request) => {
    requests++;
    if (request.includes("wait=")) return [429, { code: "TooMany", detail: "" }];
    return request.includes("/sessions") ? session : [202, { ticket: "t" }];
  });
  await assert.rejects(client.lock("a", () => {}, { timeoutMs: 500 }), { name: "WaitTimeoutError" });
  assert.ok(requests < 14, `${requests} requests`);
});

test("a waiter at a limit warns and keeps waiting", async (t) => {
  const warnings: string[] = [];
  const respond = (request: string): Reply => {
    if (request.includes("/sessions")) return session;
    if (warnings.length > 0) return held;
    return request.includes("wait=") ? [429, { code: "TooMany", detail: "stream limit" }] : [202, { ticket: "t" }];
  };
  const client = await scripted(t, respond, { warn: (message) => warnings.push(message) });
  await client.lock("a", () => {}, { timeoutMs: 25_000 });
  assert.match(warnings.join("\n"), /^still retrying.*stream limit.*$/);
});

test("a first refused connection names the flag before the call fails", async () => {
  const warned = new AbortController();
  await using client = new Client({ servers: await freeAddresses(1), warn: (message) => warned.abort(new Error(message)) });
  await assert.rejects(client.get("/a", { signal: warned.signal }), /still retrying.*--http-addr/);
});

test("a waiter gives up if an outage keeps it from opening a session", async (t) => {
  const client = await scripted(t, (request) => (request.includes("/sessions") ? [503, { code: "NoQuorum", detail: "" }] : [200, { held: true, results: [] }]));
  await client.transaction([op.incr("/a")]); // only a cluster that was reached before is waited for
  await assert.rejects(client.lock("a", () => {}, { timeoutMs: 0 }), { name: "UnavailableError", message: /gave up waiting/ });
});

test("commit outlasts the timeout while the hold is valid", async (t) => {
  const commits: Reply[] = [...Array<Reply>(2).fill([200, { held: true, results: [] }]), ...Array<Reply>(7).fill(unknown)]; // with the release
  const respond = (request: string) => (request.includes("/transactions") ? commits.pop()! : request.includes("/sessions") ? session : held);
  await (await scripted(t, respond, { timeoutMs: 300 })).lock("a", (hold) => hold.commit(op.incr("/a")));
});

test("an expiry that interrupts a release is a loss", async (t) => {
  const client = await scripted(t, (request) => {
    if (request.includes("/transactions")) return unknown;
    if (request.startsWith("PUT")) return [410, { code: "SessionExpired", detail: "" }];
    return request.includes("/sessions") ? [201, { session: "s", ttl_ms: 3000 }] : held;
  });
  await assert.rejects(client.lock("a", () => {}), { name: "HoldLostError" });
});

test("releases outlast an expired certificate", async (t) => {
  const rejected: Reply = [200]; // stands for a failed handshake
  const replies: Record<string, Reply[]> = {
    "POST /v1/locks/outer": [held],
    "POST /v1/locks/inner": [[200, { ticket: "t", hold: "/inner@0x2" }]],
    "POST /v1/transactions": [rejected, [200, {}], [200, {}]],
    "POST /v1/locks/busy": [rejected, rejected, [200, { ticket: "t" }]],
    "DELETE /v1/locks/busy": [rejected, [200, {}]],
  };
  t.mock.method(Rejections.prototype, "areFinal", () => true);
  const client = await scripted(t, (request) => replies[request.split("?")[0]!]?.shift() ?? session);
  await client.lock("outer", async ({ signal }) => {
    await client.lock("inner", () => {});
    await assert.rejects(client.acquire("busy"), { name: "AuthFailedError" });
    signal.throwIfAborted();
  });
  assert.deepEqual(Object.values(replies).flat(), []);
});

test("a release when idempotency keys are scarce", async (t) => {
  const throttled: Reply = [429, { code: "Throttled", detail: "" }];
  const notHeld: Reply = [404, { code: "NotHeld", detail: "" }];
  const cases: [replies: Reply[], ending: string][] = [
    [[throttled, [200, {}]], "normal"],
    [[throttled, notHeld], "HoldLostError"],
    [[[507, { code: "NoSpace", detail: "" }], notHeld], "HoldLostError"],
    [[unknown, throttled, notHeld], "normal"],
    [[throttled, unknown, notHeld], "normal"],
  ];
  for (const [replies, ending] of cases) {
    let last = "";
    const client = await scripted(t, (request) => {
      if (!/^(POST .v1.transactions|DELETE .v1.locks)/.test(request)) return request.includes("/sessions") ? session : held;
      last = request;
      return replies.shift()!;
    });
    assert.equal(await client.lock("a", () => "normal").catch((error: Error) => error.name), ending);
    assert.match(last, /^DELETE/);
    assert.equal(replies.length, 0);
  }
});

test("a loss is noticed on a slow link while other holds come and go", async (t) => {
  const client = await scripted(t, (request, body) => {
    // The delay is longer than the interval between new polls.
    if (request.startsWith("PUT")) return setTimeout<Reply>(400, [200, { lost: JSON.parse(body).holds }]);
    return request.includes("/sessions") ? [201, { session: "s", ttl_ms: 600_000 }] : held;
  });
  const steady = client.lock("steady", async (hold) => {
    for (let i = 0; i < 100; i++) await client.lock("brief", () => {}).then(() => hold.sleep(50));
  });
  await assert.rejects(steady, { name: "HoldLostError" });
});

test("an instance is registered again with its health", async (t) => {
  const records = new EventEmitter();
  const client = await scripted(t, (request, body) => {
    if (request.includes("/health")) return [410, { code: "SessionExpired", detail: "" }];
    if (request.startsWith("GET")) return unknown;
    if (request.startsWith("PUT /v1/services")) records.emit("report", JSON.parse(body).report);
    return session;
  });
  await using instance = await client.register("web", "a:80");
  const again = once(records, "report");
  await instance.report(false, "no database");
  assert.deepEqual(await again, [{ health: "critical", note: "no database" }]);
});

test("a mistyped guard or value is rejected", async (t) => {
  const client = await scripted(t, () => [500, {}]);
  const loose = (options: object) => options;
  for (const call of [
    () => client.put("/a", "", loose({ czxid: 1n })),
    () => client.put("/a", "", loose({ mzxid: "16" })),
    () => client.delete("/a", loose({ ifVersion: 1 })),
    () => client.delete("/a", loose({ mzxid: "16" })),
    () => client.transaction([op.delete("/a")], loose({ if: [op.absent("/b")] })),
    () => client.setConfig("a", 1, loose({ version: 1 })),
    () => client.lock("a", () => {}, loose({ timeout: 1 })),
    () => client.watch("/a", loose({ since: "16" })).next(),
  ]) {
    await assert.rejects(call, TypeError);
  }
  await assert.rejects(client.setConfig("a", { rate: NaN }), RangeError);
  assert.throws(() => new Client({ token: "sec\nret" }), (error) => error instanceof RangeError && !error.message.includes("sec"));
});

test("the namespace of the native list applies to the HTTP list", (t) => {
  Object.assign(process.env, { COXSWAIN_SERVERS: "localhost:1/namespaces/pay", COXSWAIN_HTTP_SERVERS: "localhost:2" });
  t.after(() => delete process.env.COXSWAIN_SERVERS && delete process.env.COXSWAIN_HTTP_SERVERS);
  assert.throws(() => new Client({ namespace: "ads" }), /not in namespace ads/);
});

test("TLS files are read again", async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), "coxswain-"));
  for (const certs of ["old", "new"]) {
    for (const command of [`init ${certs} --server 1=127.0.0.1`, `client ${certs} alice`]) execFileSync("coxswain", ["tls", ...command.split(" ")], { cwd, stdio: "ignore" });
  }
  const [servers, raft, native] = await freeAddresses(3);
  const flags = `--http-addr ${servers} --raft-addr ${raft} --client-addr ${native} --admin-addr off --data-dir data`;
  const tls = "--tls-cert new/server-1.pem --tls-key new/server-1.key --tls-client-ca new/ca.pem";
  const server = spawn("coxswain", `serve ${flags} ${tls}`.split(" "), { cwd, stdio: "ignore" });
  t.after(() => (server.kill("SIGKILL"), once(server, "exit").then(() => rmSync(cwd, { recursive: true }))));
  const [ca, cert, key] = [join(cwd, "old/ca.pem"), join(cwd, "old/client-alice.pem"), join(cwd, "old/client-alice.key")];
  assert.throws(() => new Client({ servers, ca, cert, key: join(cwd, "old/server-1.key") }), /cannot load/);
  await using client = new Client({ servers, ca, cert, key });
  writeFileSync(ca, "\ufeff" + readFileSync(join(cwd, "new/ca.pem"), "utf8"), "utf16le");
  renameSync(join(cwd, "new/client-alice.pem"), cert);
  renameSync(join(cwd, "new/client-alice.key"), key);
  assert.equal(await client.incr("/a"), 1);
  const before = readdirSync("/dev/fd").length;
  for (let i = 0; i < 20; i++) await client.watchLeader("a").next();
  assert.ok(readdirSync("/dev/fd").length - before < 15, "HTTP/2 works over TLS");
});

test("a lapsed hold is removed after the TTL", { timeout: 20_000 }, async (t) => {
  const removals = new EventEmitter();
  const removed = once(removals, "removal");
  const client = await scripted(t, (request) => {
    if (request.includes("/transactions")) removals.emit("removal");
    if (request.startsWith("PUT")) return unknown;
    return request.includes("/sessions") ? [201, { session: "s", ttl_ms: 1000 }] : held;
  });
  const began = performance.now();
  const hold = await client.acquire("a");
  await removed;
  assert.ok(performance.now() - began >= 990); // timers round to milliseconds
  await assert.rejects(hold.release(), { name: "HoldLostError", message: /not renewed/ });
});

test("rejected watches do not block others", async (t) => {
  const client = await scripted(t, (request) => (request.includes("/rejected") ? [429, { code: "TooMany", detail: "" }] : [404, { code: "NoNode", detail: "" }]));
  for (let i = 0; i < 10; i++) void client.watch("/rejected").next().catch(() => {}); // until the client closes
  assert.equal((await client.watch("/served").nextWithin(10_000)).type, "Snapshot");
});

/** Returns the response to a batch request. Each of states is a name or a whole entry. */
function batch(states: (string | object)[], claims = 0): Reply {
  const items = Array.from({ length: claims }, (_, i) => ({ id: "id", path: "id", text: "job", attempt: 1, hold: `/c${i}@0x1` }));
  return [200, { finished: states.map((state) => (typeof state === "string" ? { state } : state)), items }];
}

const claimed = batch([], 1);
const denied: Reply = [403, { code: "NoAuth", detail: "" }];
const actions = (body: string) => (JSON.parse(body).finish as { action: string }[]).map(({ action }) => action);

test("a throttled take is not replayed at a stop", async (t) => {
  const stopping = new AbortController();
  const client = await scripted(t, (request) => (!request.includes("/batch") ? session : stopping.signal.aborted ? claimed : [429, { code: "Throttled", detail: "" }]));
  t.mock.method(Math, "random", () => (stopping.abort(), 0)); // in the pause before the next attempt
  const handle = t.mock.fn();
  await client.consume("q", handle, { stop: stopping.signal });
  assert.equal(handle.mock.callCount(), 0);
});

for (const cause of ["an abort", "a take error"]) {
  test(`the deadline after ${cause} refunds no running job`, async (t) => {
    const requests: string[] = [];
    const respond = (request: string, body: string): Reply => {
      requests.push(request + body);
      if (!request.includes("/batch")) return /\/(release|transactions)/.test(request) ? [200, { held: true, results: [] }] : session;
      return requests.filter((each) => each.includes("/batch")).length === 1 ? claimed : denied;
    };
    const client = await scripted(t, respond, { warn: () => {} });
    const aborting = new AbortController();
    const handle = t.mock.fn(() => {
      if (cause === "an abort") aborting.abort();
      return new Promise(() => {});
    });
    await assert.rejects(client.consume("q", handle, { concurrency: cause === "an abort" ? 1 : 2, signal: aborting.signal, stopTimeoutMs: 0 }));
    assert.equal(handle.mock.callCount(), 1);
    assert.deepEqual(requests.filter((each) => each.includes("refund")), []);
  });
}

for (const frozen of [false, true]) {
  test(`the ack of a job ${frozen ? "does not outlast a switch-over" : "outlasts throttling"}`, async (t) => {
    let first: number | undefined;
    const respond = (request: string, body: string): Reply => {
      if (!request.includes("/batch")) return [201, { session: "s", ttl_ms: 1500 }];
      if (actions(body).length === 0) return claimed;
      first ??= performance.now();
      const throttled = frozen || performance.now() < first + 3000; // longer than the timeout
      return throttled ? [429, { code: "Throttled", detail: "", reason: frozen ? "read-only" : undefined }] : batch(["done"]);
    };
    const client = await scripted(t, respond, { timeoutMs: 1000, warn: () => {} });
    const stopping = new AbortController();
    const handle = t.mock.fn((job: Item) => (stopping.abort(), job));
    await client.consume("q", handle, { stop: stopping.signal, stopTimeoutMs: Infinity });
    assert.equal(handle.mock.calls[0]!.result!.acknowledged, !frozen);
  });
}

test("a worker finishes and refunds its jobs in batches", async (t) => {
  const requests: unknown[] = [];
  const client = await scripted(t, (request, body) => {
    if (!request.includes("/batch")) return session;
    const take = Number(/\?max_attempts=3&retry_delay=2000ms&to=failed&take=(\d+)/.exec(request)?.[1]);
    requests.push([actions(body), take, request.includes("wait=")]);
    return batch(actions(body).map(() => "done"), take);
  }, { warn() {} });
  const stopping = new AbortController();
  const handle = (job: Item) => requests.length === 2 && (stopping.abort(), job.sleep());
  await client.consume("q", handle, { concurrency: 3, maxAttempts: 3, retryDelayMs: 2000, failedQueue: "failed", stop: stopping.signal, stopTimeoutMs: 0 });
  assert.deepEqual(requests, [[[], 3, true], [["ack", "ack", "ack"], 3, false], [["refund", "refund", "refund"], 0, false]]);
});

for (const [status, then] of [[429, /batch/], [403, /transactions/]] as const) {
  test(`a job that stays held with status ${status} is ${status === 429 ? "finished again" : "released"}`, async (t) => {
    const requests: string[] = [];
    const replies = [claimed, batch([{ state: "held", problem: { status, detail: "" } }]), batch(["done"])];
    const client = await scripted(t, (request) => (request.includes("/session") ? session : replies[requests.push(request) - 1]!), { warn() {} });
    const stopping = new AbortController();
    await client.consume("q", () => stopping.abort(), { stop: stopping.signal });
    assert.equal(requests.length, 3);
    assert.match(requests[2]!, then);
  });
}

test("the jobs of a failed take are refunded", async (t) => {
  const [events, takes, replies] = [new EventEmitter(), [] as string[], [unknown, denied, denied, claimed]];
  const refunded = once(events, "refund");
  const client = await scripted(t, (request, body) => {
    if (!request.includes("/batch")) return session;
    return actions(body).some((action) => events.emit(action)) ? batch(["ready"]) : replies[takes.push(request) - 1]!;
  }, { warn() {} });
  const handle = t.mock.fn();
  await assert.rejects(client.consume("q", handle), { name: "NoAuthError" });
  await refunded;
  assert.deepEqual(takes.map((request) => /take=(\d)&sequence=1/.exec(request)?.[1]), ["1", "1", "0", "0"]);
  assert.equal(handle.mock.callCount(), 0);
});
