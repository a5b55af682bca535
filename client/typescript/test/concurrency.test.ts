// Extra requests to a distant server must not congest the link or the server.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type ServerResponse, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { setImmediate, setTimeout } from "node:timers/promises";
import { Client } from "coxswain";
import { Concurrency } from "../dist/concurrency.js";
import { Exchange } from "../dist/exchange.js";
import { Link } from "../dist/link.js";

/** Starts 200 writes to a distant server that never responds. It returns the attempts so far. */
async function burst(t: TestContext, size: number, lastResponseMs = 40): Promise<{ client: Client; attempts: Exchange[] }> {
  const server = createServer((request, response) => request.method === "GET" && notFound(response));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const client = new Client({ servers: `127.0.0.1:${(server.address() as AddressInfo).port}`, relocate: false, warn() {} });
  t.after(async () => {
    await client.close();
    server.close().closeAllConnections();
  });
  let responses = 0;
  const { noteResponse } = Concurrency.prototype;
  t.mock.method(Concurrency.prototype, "noteResponse", function (this: Concurrency, url: string) {
    noteResponse.call(this, url, ++responses < 17 ? 40 : lastResponseMs);
  });
  while (responses < 17) await client.exists("/");

  const attempts: Exchange[] = [];
  const { start } = Link.prototype;
  t.mock.method(Link.prototype, "start", function (this: Link, exchange: Exchange) {
    if (exchange.message.method === "PUT") attempts.push(exchange);
    exchange.limit = Infinity;
    start.call(this, exchange);
  });
  for (let i = 0; i < 200; i++) client.put("/burst", "x".repeat(size)).catch(() => {});
  await setImmediate();
  return { client, attempts };
}

function notFound(response: ServerResponse): void {
  response.writeHead(404).end(JSON.stringify({ code: "NoNode", detail: "" }));
}

test("extra slots are for small requests", async (t) => {
  assert.equal((await burst(t, 100_000)).attempts.length, 16);
});

test("only a large read in an extra slot is cut short", async () => {
  for (const [lane, method, fails] of [["extra", "GET", true], ["extra", "PUT", false], ["short", "GET", false]] as const) {
    const exchange = new Exchange({ lane, method, target: "/", fields: {}, stream: false }, Infinity);
    exchange.begin(200, {}, Readable.from([Buffer.alloc(10_000), Buffer.alloc(10_000)]));
    await exchange.response();
    assert.equal(exchange.failure?.cause, fails ? "local" : undefined);
  }
});

test("queueing delay suspends extra slots", async (t) => {
  assert.equal((await burst(t, 100, 1000)).attempts.length, 16);
});

test("throttled requests retry in regular slots", async (t) => {
  const { attempts } = await burst(t, 100);
  assert.equal(attempts.length, 128);
  for (const exchange of attempts.splice(0)) {
    exchange.begin(429, {}, Readable.from([Buffer.from(JSON.stringify({ code: "Throttled", detail: "" }))]));
  }
  while (attempts.length < 16) await setImmediate();
  await setTimeout(10); // timers fire in order, so every pause before a first retry has ended
  assert.equal(attempts.length, 16);
});

test("a timeout in an extra slot causes no failover", async (t) => {
  const { client, attempts } = await burst(t, 100);
  const extra = attempts.slice(16);
  for (const exchange of extra) exchange.giveUp = 0;
  while (!extra.every(({ ended }) => ended)) await setImmediate();
  await setImmediate();
  assert.ok(extra.every(({ failure }) => failure?.cause === "aborted"));
  assert.equal(attempts.filter(({ ended }) => !ended).length, 16);
  assert.equal(client.state, "connected");
});
