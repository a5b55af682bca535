// Configurations. The recipes' tests cover their rules.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, ConflictError, InvalidError, NoNodeError, WaitTimeoutError } from "coxswain";
import { startCluster } from "./cluster.js";

const [server] = [...(await startCluster(1)).keys()] as [string];
const connect = () => new Client({ servers: server, warn() {} });
const next = async <T>(values: AsyncGenerator<T>): Promise<T> => (await values.next()).value;

test("a running and a new watch agree on the last valid value", async () => {
  await using client = connect();
  const valid = await client.setConfig("agreed", { rate: 1 });
  await using running = client.watchConfig("agreed");
  assert.deepEqual(await next(running), valid);
  await client.put("/config/agreed", "{");
  await using started = client.watchConfig("agreed");
  assert.deepEqual(await next(started), valid);
  const fixed = await client.setConfig("agreed", { rate: 2 });
  assert.deepEqual([await next(running), await next(started)], [fixed, fixed]);
});

test("a watch waits for a first valid value", async () => {
  await using client = connect();
  await client.put("/config/unusable", "{", { parents: true });
  await using values = client.watchConfig("unusable");
  await assert.rejects(values.nextWithin(100), WaitTimeoutError);
  assert.deepEqual(await client.setConfig("unusable", null), await next(values));
});

test("history and rollback", async () => {
  await using client = connect();
  const began = Date.now();
  assert.deepEqual(await client.configHistory("rolled"), []);
  const first = await client.setConfig("rolled", { rate: 1 }, { comment: "first" });
  const second = await client.setConfig("rolled", { rate: 2 });
  await assert.rejects(client.rollbackConfig("rolled", 1, { ifZxid: first.zxid }), ConflictError);
  await assert.rejects(client.rollbackConfig("rolled", 7), NoNodeError);
  const third = await client.rollbackConfig("rolled", 1, { ifZxid: second.zxid });
  assert.deepEqual([third, third.value], [await client.getConfig("rolled"), first.value]);
  await client.put("/config/rolled", "{");
  const [broken, ...valid] = await client.configHistory("rolled");
  assert.deepEqual([broken!.version, broken!.value, typeof broken!.error], [4, undefined, "string"]);
  assert.deepEqual(valid.map((v) => [v.version, v.value, v.zxid, v.comment, v.error]), [
    [3, { rate: 1 }, third.zxid, "rollback to version 1", undefined],
    [2, { rate: 2 }, second.zxid, "", undefined],
    [1, { rate: 1 }, first.zxid, "first", undefined],
  ]);
  assert.ok(began <= valid[0]!.time.getTime() && valid[0]!.time.getTime() <= Date.now());
});

test("a schema rejects values", async () => {
  await using client = connect();
  const schema = { properties: { rate: { type: "integer" } } };
  await client.setConfig("checked", { rate: "few" });
  assert.deepEqual(await client.configSchema("checked"), {});
  const valid = await client.setConfig("checked", { rate: 1 }, { schema });
  assert.deepEqual([await client.configSchema("checked"), await client.getConfig("checked")], [schema, valid]);
  await assert.rejects(client.setConfig("checked", { rate: "many" }), /^InvalidError.*rate.*type/);
  await assert.rejects(client.rollbackConfig("checked", 1), InvalidError);
  await assert.rejects(client.setConfig("checked", 1, { schema: Promise.resolve(schema) as never }), TypeError);
  await assert.rejects(client.setConfig("checked", 1, { schema: { type: "integr" } }), /^InvalidError.*integr/);
  await client.put("/config/checked", '{"rate":"many"}');
  await assert.rejects(client.getConfig("checked"), InvalidError);
  await using values = client.watchConfig("checked");
  assert.deepEqual(await next(values), valid);
  await client.setConfig("checked", { rate: "any" }, { schema: {} });
  assert.deepEqual(await client.configSchema("checked"), {});
});
