// The shared HTTP/2 connection.

import assert from "node:assert/strict";
import http2 from "node:http2";
import { test } from "node:test";
import { Client } from "coxswain";
import { connections } from "../dist/link.js";
import { startCluster } from "./cluster.js";

const servers = [...(await startCluster(1)).keys()];
connections.long = 0;

test("a connection is replaced before its stream IDs run out", { timeout: 60_000 }, async (t) => {
  const connect = t.mock.method(http2, "connect");
  await using client = new Client({ servers });
  const { mzxid: since } = await client.put("/ids", "old");
  await client.put("/ids", "new");
  const watch = async () => (await client.watch("/ids", { since }).nextWithin(30_000)).nodes[0]?.text;
  await watch();
  const session = connect.mock.calls[0]!.result as unknown as { setNextStreamID(id: number): void };
  session.setNextStreamID(2 ** 31 - 1);
  assert.deepEqual([await watch(), await watch()], ["new", "new"]);
});
