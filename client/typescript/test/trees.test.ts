// Calls that cover a whole subtree.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, NoAuthError, NoNodeError, op } from "coxswain";
import { startCluster } from "./cluster.js";

const [server] = [...(await startCluster(1)).keys()] as [string];

async function hide(path: string): Promise<void> {
  const response = await fetch(`http://${server}/v1/acl${path}`, { method: "PUT", body: JSON.stringify({ acl: ["world:anyone:w"] }) });
  assert.equal(response.status, 200);
}

test("unreadable is not absent", async () => {
  await using client = new Client({ servers: server });
  await client.put("/denied/secret", "", { parents: true });
  await using everything = await client.cache("/");
  assert.ok(everything.get("/denied/secret"));
  await using strict = client.watch("/denied", { recursive: true });
  await using skipping = client.watch("/denied", { recursive: true, skipUnreadable: true });
  for (const watch of [strict, skipping]) assert.equal((await watch.next()).value?.type, "Snapshot");
  await hide("/denied/secret");
  await client.put("/denied/secret", "changed");
  await client.put("/denied/open", "");
  await assert.rejects(strict.next(), NoAuthError);
  assert.equal((await skipping.next()).value?.path, "/denied/open");
  await assert.rejects(client.cache("/denied"), NoAuthError);
  await using cache = await client.cache("/denied", { skipUnreadable: true });
  assert.deepEqual(cache.children("/denied"), ["open"]);
});

test("tree reports unreadable nodes", async () => {
  await using client = new Client({ servers: server });
  await client.put("/partial/secret/open", "", { parents: true });
  await hide("/partial/secret");
  for (const path of ["/partial", "/partial/secret"]) await assert.rejects(client.tree(path), NoAuthError);
  const nodes = await client.tree("/partial", { skipUnreadable: true });
  assert.deepEqual(nodes.map((node) => node.path), ["/partial", "/partial/secret/open"]);
});

test("deleteAll deletes a tree of any size", async () => {
  await using client = new Client({ servers: server });
  for (let batch = 0; batch < 6; batch++) {
    await client.transaction(Array.from({ length: 450 }, (_, i) => op.create(`/big/only/${batch}-${i}${"/n".repeat(19)}`, "", { parents: true })));
  }
  await assert.rejects(client.delete("/big", { recursive: true }), /the limit is 50000/);
  await client.deleteAll("/big");
  await assert.rejects(client.deleteAll("/big"), NoNodeError);
});
