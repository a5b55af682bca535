import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { Client } from "coxswain";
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

for (const ending of ["finishes", "is killed"]) {
  test(`an unclosed test server stops when its process ${ending}`, { timeout: 60_000 }, async (t) => {
    const script = `require("coxswain/testing").startServer().then(async (server) => {
      await server.client().incr("/a");
      console.log(server.address);
      process.stdin.resume();
    })`;
    const child = spawn(process.execPath, ["-e", script], { stdio: ["pipe", "pipe", "inherit"] });
    t.after(() => child.kill());
    const [address] = await once(child.stdout, "data");
    const socket = connect(Number(String(address).split(":")[1]), "127.0.0.1");
    t.after(() => socket.destroy());
    socket.write("GET /v1/watch/a HTTP/1.1\r\nHost: localhost\r\n\r\n"); // lasts as long as the server
    assert.match(String(await once(socket, "data")), /200 OK/);
    if (ending === "finishes") child.stdin.end();
    else child.kill("SIGKILL");
    await Promise.all([once(child, "exit"), once(socket.resume(), "close")]);
  });
}

test("a default client reaches only a test server while one runs", async (t) => {
  await using server = await startServer();
  t.after(() => delete process.env.COXSWAIN_HTTP_SERVERS);
  process.env.COXSWAIN_HTTP_SERVERS = server.address.replace("127.0.0.1", "localhost"); // stands for another cluster
  await using stray = new Client();
  await assert.rejects(stray.put("/flag", "test"), /a test server is running/);
  await assert.rejects(stray.lock("flag", () => {}), /a test server is running/);
  process.env.COXSWAIN_HTTP_SERVERS = server.address;
  await using directed = new Client();
  assert.equal(await directed.incr("/flag"), 1);
});
