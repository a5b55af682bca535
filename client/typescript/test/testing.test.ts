import assert from "node:assert/strict";
import { test } from "node:test";
import { startServer } from "coxswain/testing";

test("test servers are separate, ignore the environment and close their clients", async (t) => {
  const variables = { COXSWAIN_MEMBERS: "invalid", COX_TOKEN_FILE: "missing", COXSWAIN_NAMESPACE: "missing" };
  Object.assign(process.env, variables);
  t.after(() => Object.keys(variables).forEach((name) => delete process.env[name]));
  await using first = await startServer();
  await using second = await startServer();
  const client = first.client();
  assert.equal(await client.incr("/a"), 1);
  assert.equal(await second.client().incr("/a"), 1);
  assert.equal(process.env.COX_TOKEN_FILE, "missing");
  await first.close();
  await assert.rejects(client.get("/a"), { name: "ClosedError" });
});

test("a test server that cannot start says why", async () => {
  await assert.rejects(startServer({ program: "./missing" }), /ENOENT; install .*coxswain-server-/);
  await assert.rejects(startServer({ program: process.execPath }), /Cannot find module .*serve/);
});
