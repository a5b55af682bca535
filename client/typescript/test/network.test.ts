// What an HTTP library does unasked: names, address races, TLS names and dead connections.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import dns from "node:dns/promises";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import http from "node:http";
import http2 from "node:http2";
import { type AddressInfo, connect as dial, isIP } from "node:net";
import { networkInterfaces, tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { Client, type Options, type State } from "coxswain";
import { Concurrency } from "../dist/concurrency.js";
import { Exchange } from "../dist/exchange.js";
import { Link } from "../dist/link.js";
import { Resolver } from "../dist/resolver.js";
import { Settings } from "../dist/settings.js";
import { startCluster } from "./cluster.js";
import { relay } from "./relay.js";

const [server] = [...(await startCluster(1)).keys()] as [string];
const connect = (servers: string, options: Options = {}) => new Client({ servers, warn() {}, ...options });
const deliver = () => true;
const preface = "PRI * HTTP/2.0";
const hasIpv6 = Object.values(networkInterfaces()).flat().some((each) => each?.address === "::1");
const skipUnlessConfigured = (...hosts: string[]) => hosts.includes("::1") && !hasIpv6 && "the loopback interface has no IPv6 address";
const timeout = 60_000; // for the tests that disable the client's own timeouts

/** Stops the clock that counts silence, so that a slow machine causes no retry or failover. */
function disableTimeouts(t: TestContext): void {
  const repeat = setInterval;
  t.mock.method(globalThis, "setInterval", (_: unknown, ms: number) => repeat(() => {}, ms));
}

/** Makes clients start at the first of addresses. */
function resolveTo(t: TestContext, ...addresses: string[]): void {
  t.mock.method(Math, "random", () => 0);
  t.mock.method(dns, "lookup", async () => addresses.map((address) => ({ address, family: isIP(address) })));
}

/** Ignores connections as a filter does, with a listener that never accepts and whose queue is full. */
async function silent(t: TestContext, host: string, port: number): Promise<void> {
  const block = "fs.writeSync(1, 'ready'); Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60_000)";
  const listener = spawn(process.execPath, ["-e", `net.createServer().listen(${JSON.stringify({ host, port, backlog: 1 })}, () => { ${block} })`]);
  await once(listener.stdout, "data");
  const fillers = [dial(port, host), dial(port, host)];
  t.after(() => {
    for (const filler of fillers) filler.destroy();
    listener.kill("SIGKILL");
  });
  await Promise.all(fillers.map((filler) => once(filler, "connect")));
}

/** Keeps count streams open during work. Afterwards a lock and every watch must work. */
async function watching(client: Client, path: string, count: number, work: () => unknown = () => {}): Promise<void> {
  await client.put(path, "first");
  const watches = Array.from({ length: count }, () => client.watch(path));
  await Promise.all(watches.map((watch) => watch.next()));
  await client.put(path, "open");
  await Promise.all(watches.map((watch) => watch.next()));
  await work();
  await client.lock(path + "-lock", () => client.put(path, "last"));
  for (const watch of watches) assert.equal((await watch.nextWithin(15_000)).nodes[0]?.text, "last");
}

test("addresses keep the system's order", async (t) => {
  resolveTo(t, "127.0.0.9", "127.0.0.1", "127.0.0.9", "::1");
  const resolver = new Resolver();
  assert.deepEqual(await resolver.resolve("localhost"), ["127.0.0.9", "::1", "127.0.0.1"]);
  resolver.demote("localhost", "127.0.0.9");
  assert.deepEqual(await resolver.resolve("localhost"), ["127.0.0.1", "::1", "127.0.0.9"]);
});

test("clients spread over the preferred family", async (t) => {
  t.mock.method(dns, "lookup", async () => ["127.0.0.1", "127.0.0.2", "127.0.0.3", "::1"].map((address) => ({ address })));
  const orders = await Promise.all(Array.from({ length: 100 }, () => new Resolver().resolve("localhost")));
  assert.deepEqual(new Set(orders.map(([first]) => first)), new Set(["127.0.0.1", "127.0.0.2", "127.0.0.3"]));
  assert.ok(orders.every(([, second]) => second === "::1"));
});

// Only the first eight watches use HTTP/1.1.
for (const watches of [2, 12]) {
  test(`an IPv6 address serves ${watches} watches`, { skip: skipUnlessConfigured("::1") }, async () => {
    using link = await relay(server, deliver, { host: "::1" });
    await using client = connect(link.address);
    await watching(client, "/ipv6", watches);
  });

  for (const [dead, alive] of [["127.0.0.2", "127.0.0.1"], ["::1", "127.0.0.1"], ["127.0.0.2", "::1"]] as const) {
    test(`a silent ${dead} before ${alive} is no failure for ${watches} watches`, { skip: skipUnlessConfigured(dead, alive), timeout }, async (t) => {
      disableTimeouts(t);
      using link = await relay(server, deliver, { host: alive });
      await silent(t, dead, link.port);
      resolveTo(t, dead, alive);
      await using client = connect(`localhost:${link.port}`);
      const states: State[] = [];
      client.addListener((state) => states.push(state));
      await watching(client, "/silent", watches);
      assert.deepEqual(states, ["connected"]);
    });
  }

  test(`an absolute name serves ${watches} watches over TLS`, { timeout }, async (t) => {
    disableTimeouts(t);
    const dir = mkdtempSync(join(tmpdir(), "coxswain-"));
    t.after(() => rmSync(dir, { recursive: true }));
    const ca = join(dir, "server.pem");
    const flags = "-x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost";
    execFileSync("openssl", ["req", ...flags.split(" "), "-keyout", ca, "-out", ca], { stdio: "ignore" });
    const names = new Set<string>();
    const SNICallback = (name: string, done: (error: null) => void) => {
      names.add(name);
      done(null);
    };
    const pem = readFileSync(ca);
    let shares = false;
    const noteProtocol = (data: Buffer) => {
      shares ||= data.includes(preface);
      return true;
    };
    using link = await relay(server, noteProtocol, { tls: { key: pem, cert: pem, ALPNProtocols: ["h2", "http/1.1"], SNICallback } });
    using plain = await relay(server, deliver, { host: "127.0.0.2", port: link.port }); // fails the handshake
    resolveTo(t, "127.0.0.2", "127.0.0.1");
    await using client = connect(`localhost.:${link.port}`, { ca });
    await watching(client, "/dot", watches);
    assert.deepEqual([...names], ["localhost"]);
    assert.ok(plain.connections > 0);
    assert.equal(shares, watches > 8);
  });
}

test("a failing server yields to another address of its name", async (t) => {
  using bad = await relay(server, () => false);
  using good = await relay(server, deliver, { host: "127.0.0.2", port: bad.port });
  resolveTo(t, "127.0.0.1", "127.0.0.2");
  await using client = connect(`localhost:${good.port}`);
  await client.get("/");
});

test("a dead HTTP/2 connection is replaced", async () => {
  const shared: unknown[] = [];
  let dead: unknown[] = [];
  using link = await relay(server, (data, source) => {
    if (data.includes(preface)) shared.push(source);
    return dead.includes(source) ? new Promise(() => {}) : true;
  });
  await using client = connect(link.address);
  await watching(client, "/dead", 12, () => {
    dead = [...shared];
    return client.lock("dead", () => {}, { timeoutMs: 10_000 });
  });
  assert.ok(dead.length > 0 && shared.length > dead.length);
});

test("a GOAWAY lets accepted streams finish", async (t) => {
  let tick = () => {};
  let now = performance.now();
  const repeat = setInterval;
  t.mock.method(performance, "now", () => now);
  t.mock.method(globalThis, "setInterval", (callback: () => void, ms: number) => {
    tick = callback;
    return repeat(() => {}, ms);
  });
  const connecting = t.mock.method(http2, "connect");
  const proxy = http2.createServer().listen(0, "127.0.0.1");
  await once(proxy, "listening");
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const link = new Link(url, new Settings({ servers: url }), new Resolver(), () => {});
  t.after(() => {
    link.close();
    proxy.close();
  });
  const exchange = new Exchange({ lane: "extra", method: "GET", target: "/", fields: {}, stream: false }, Infinity);
  link.start(exchange);
  const [stream] = (await once(proxy, "stream")) as [http2.ServerHttp2Stream];
  stream.session!.close();
  await once(connecting.mock.calls[0]!.result!, "goaway");
  for (let i = 0; i < 100; i++) {
    now += 100;
    tick();
  }
  stream.respond({ ":status": 200 }, { endStream: true });
  await exchange.response();
  assert.equal(exchange.failure, undefined);
});

test("an interceptor sees the target and gets a socket at once", async (t) => {
  const targets = new Set<string>();
  const { request } = http;
  // As nock and msw do, replace the agent with one that calls the original's createConnection.
  t.mock.method(http, "request", (options: http.RequestOptions) => {
    targets.add(`${options.host}:${options.port}`);
    const agent = new http.Agent();
    agent.createConnection = (chosen) => (options.agent as http.Agent).createConnection(chosen) ?? assert.fail("no socket");
    return request({ ...options, agent });
  });
  await using client = connect(server, { timeoutMs: 5000 });
  await client.put("/intercepted", "");
  assert.deepEqual([...targets], [server]);
});

test("a suspension ends without a request", async () => {
  let down = false;
  using link = await relay(server, () => !down);
  await using client = connect(link.address);
  await client.get("/");
  const read = new AbortController();
  client.addListener(() => read.abort());
  down = true;
  await assert.rejects(client.get("/", read));
  assert.equal(client.state, "suspended");
  down = false;
  await new Promise((resolve) => client.addListener(resolve));
  assert.equal(client.state, "connected");
});

for (const shares of [true, false]) {
  test(`a burst to a distant server exceeds the lane ${shares ? "with" : "without"} HTTP/2`, { timeout }, async (t) => {
    disableTimeouts(t);
    const { noteResponse } = Concurrency.prototype;
    t.mock.method(Concurrency.prototype, "noteResponse", function (this: Concurrency, url: string) {
      noteResponse.call(this, url, 40);
    });
    let stalled = 0;
    let overflow = () => {};
    const overflowed = new Promise<void>((resolve) => (overflow = resolve));
    using link = await relay(server, async (data) => {
      if (data.includes("PUT /v1/config/stalled")) {
        if (++stalled > 64) overflow();
        await overflowed;
      } else if (data.includes(preface)) {
        await watch.return(); // frees another lane's connection while writes wait for this one
        return shares;
      }
      return true;
    });
    await using client = connect(link.address);
    const watch = client.watchLeader("burst");
    await watch.next();
    await Promise.all(Array.from({ length: 16 }, () => client.get("/")));
    const writes = Array.from({ length: 100 }, (_, i) => client.setConfig(`stalled-${i}`, 1));
    await Promise.all(writes.slice(16)); // while the lane's own connections are stalled
    overflow();
    await Promise.all(writes);
    assert.equal(stalled, shares ? 16 : 100);
  });
}

for (const fault of ["none", "wrong purpose", "certificate required"]) {
  for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
    test(`certificates from openssl with ${maxVersion} and the fault ${fault}`, async (t) => {
      const cwd = mkdtempSync(join(tmpdir(), "coxswain"));
      t.after(() => rmSync(cwd, { recursive: true }));
      const issue = (name: string, extra = "") => {
        const flags = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name} -keyout ${name} -out ${name}${extra}`;
        execFileSync("openssl", flags.split(" "), { cwd, stdio: "ignore" });
        return readFileSync(join(cwd, name));
      };
      issue("ca"); // it has no key usage
      const usage = fault === "wrong purpose" ? "clientAuth" : "serverAuth";
      const pem = issue("server", ` -CA ca -addext subjectAltName=IP:127.0.0.1 -addext extendedKeyUsage=${usage}`);
      using link = await relay(server, deliver, { tls: { key: pem, cert: pem, maxVersion, requestCert: fault === "certificate required" } });
      await using client = connect(`127.0.0.1:${link.port}`, { ca: join(cwd, "ca") });
      await (fault === "none" ? client.get("/") : assert.rejects(client.get("/"), { name: "AuthFailedError" }));
    });
  }
}
