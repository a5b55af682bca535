// Concurrent calls share requests, and large values travel raw. A program cannot tell.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { Client, ConflictError, NoNodeError } from "coxswain";
import { startCluster } from "./cluster.js";
import { type Gate, relay } from "./relay.js";

const [server] = (await startCluster(1)).keys();

/** Returns a client that has reached the server, and the bundles that it sends. */
async function warm(t: TestContext, gate: Gate = () => true): Promise<{ client: Client; bundles: string[] }> {
  const bundles: string[] = [];
  const between = await relay(server!, (data, source) => {
    if (data.includes("POST /v1/bundles")) bundles.push(data.toString());
    return gate(data, source);
  });
  const client = new Client({ servers: between.address, relocate: false, timeoutMs: 60_000 });
  t.after(async () => {
    await client.close();
    between[Symbol.dispose]();
  });
  await client.exists("/");
  return { client, bundles };
}

test("each call has its own outcome", async (t) => {
  const { client, bundles } = await warm(t);
  const { mzxid } = await client.put("/bundled", "é\n");
  assert.equal(bundles.length, 0);
  const [, node, stale, written, job, duplicate] = await Promise.all([
    client.get("/"),
    client.get("/bundled"),
    client.get("/bundled", { stale: true }),
    client.put("/bundled/child", Buffer.from([255, 13, 10])),
    client.tryEnqueue("bundled", "a", { key: "k & é" }),
    client.tryEnqueue("bundled", "b", { key: "k & é" }),
    assert.rejects(client.get("/bundled/absent"), NoNodeError),
    assert.rejects(client.put("/bundled", "", { mzxid: mzxid + 1_000_000n }), ConflictError),
  ]);
  assert.deepEqual([node.text, stale.text, written.dataLength], ["é\n", "é\n", 3]);
  assert.deepEqual(job, { id: duplicate.id, added: !duplicate.added });
  assert.deepEqual(bundles.map((each) => `${each.includes("GET /")} ${each.includes("PUT /")}`).sort(), ["false true", "true false"]);
});

test("a rejected bundle is sent call by call", async (t) => {
  const { client, bundles } = await warm(t, (data) => {
    if (data.includes("POST /v1/bundles")) data.write("POST /v1/unknown");
    return true;
  });
  for (let round = 0; round < 3; round++) await Promise.all(Array.from({ length: 10 }, () => client.enqueue("unbundled", "job", { delayMs: 60_000 })));
  assert.deepEqual([await client.queueLength("unbundled"), bundles.length, client.state], [30, 1, "connected"]);
});

for (const delayMs of [0, 60_000]) {
  for (const stage of ["unsent", "sent", "applied"]) {
    test(`an abandoned job is not sent again: ${stage}, in a ${delayMs ? "bundle" : "transaction"}`, async (t) => {
      const [controller, queue] = [new AbortController(), `abandoned-${delayMs}-${stage}`];
      let copies = 0;
      const { client } = await warm(t, (data) => {
        const carries = data.includes("abandon me") || data.includes(btoa("abandon me"));
        copies += Number(carries);
        if (data.includes("/items/") && !controller.signal.aborted) return once(controller.signal, "abort").then(() => true);
        if (!carries || stage !== "sent") return true;
        controller.abort();
        return new Promise(() => {});
      });
      const others = ["a", "b", "c"].map((data) => client.enqueue(queue, data, { delayMs }));
      const last = client.enqueue(queue, "abandon me", { delayMs, signal: controller.signal });
      await using observer = new Client({ servers: server });
      while (stage === "applied" && (await observer.queueLength(queue)) < 4);
      if (stage !== "sent") controller.abort();
      await assert.rejects(last, { name: "AbortError" });
      assert.deepEqual(await Promise.all(others.map(async (id) => (await client.get(await id)).text)), ["a", "b", "c"]);
      assert.deepEqual([await client.queueLength(queue), client.state], [stage === "applied" ? 4 : 3, "connected"]);
      if (stage !== "applied") assert.equal(copies, Number(stage === "sent"));
    });
  }
}

test("jobs share a transaction unless one is rejected", async (t) => {
  const { client } = await warm(t);
  const numbers = Array.from({ length: 33 }, (_, i) => i);
  const ids = await Promise.all(numbers.map((priority) => client.enqueue("shared", String(priority), { priority })));
  const nodes = await Promise.all(ids.map((id) => client.get(id)));
  assert.deepEqual(nodes.map(({ text, path }) => [text, parseInt(path.split("/").at(-1)!)]), numbers.map((i) => [String(i), i]));
  assert.equal(new Set(nodes.map(({ stat }) => stat.czxid)).size, 3);
  const results = await Promise.allSettled([1, 2, 1000, 3].map((priority) => client.enqueue("shared", "", { priority })));
  assert.deepEqual(results.map((each) => each.status === "rejected" && each.reason.name), [false, false, "BadRequestError", false]);
  assert.equal(await client.queueLength("shared"), 36);
});

test("large values are not bundled or encoded", async (t) => {
  const values = [0, 4095, 4096, 16 << 10, (16 << 10) + 1, 500_000].map((size) => randomBytes(size));
  let traffic = 0;
  const { client, bundles } = await warm(t, (data) => (traffic += data.length) > 0);
  await Promise.all(values.map((value, i) => client.put(`/sized-${i}`, value)));
  for (let round = 0; round < 2; round++) {
    const nodes = await Promise.all(values.map((_, i) => client.get(`/sized-${i}`)));
    assert.deepEqual(nodes.map(({ data }) => data), values);
  }
  assert.deepEqual(bundles.map((each) => each.split("GET /").length - 1), [5, 3]);
  for (const value of values) {
    await client.enqueue("sized", value);
    await client.take("sized", async (item) => {
      assert.deepEqual(item.data, value);
      await item.ack();
    });
  }
  assert.ok(traffic < 5.3 * Buffer.concat(values).length, `${traffic} bytes`);
});

test("a proxy sees no key or slash, and may add a parameter to the content type", async (t) => {
  const { client } = await warm(t, (data) => {
    assert.ok(!data.includes("POST /v1/queues"));
    const at = data.indexOf(".attached\r\n");
    if (at >= 0) data.write("; ", at + ".attached".length); // makes the next header a parameter
    return true;
  });
  for (const [queue, key] of [["proxied", "alice"], ["proxied/nested", undefined], ["proxied/", undefined]]) {
    const id = await client.enqueue(queue!, "x".repeat(10_000), { key });
    assert.equal((await client.get(id)).text, "x".repeat(10_000));
  }
});
