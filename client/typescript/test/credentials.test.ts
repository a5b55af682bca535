import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Rejections } from "../dist/credentials.js";
import type { Failure } from "../dist/exchange.js";
import { readFiles } from "../dist/files.js";
import { Settings } from "../dist/settings.js";
import { shared } from "./cluster.js";

const failures: Record<string, Failure> = {
  expired: { cause: "untrusted", message: "SSL routines:ssl3_read_bytes:sslv3 alert certificate expired:SSL alert number 45" },
  unknown: { cause: "untrusted", message: "SSL routines:ssl3_read_bytes:tlsv1 alert unknown ca:SSL alert number 48" },
  server: { cause: "untrusted", message: "certificate has expired" },
  down: { cause: "unreachable", message: "connection refused" },
  aborted: { cause: "aborted", message: "another request to this server failed" },
};

for (const { name, a, b, renewed, ttl = 10, timeout = 30, seconds, left = Infinity, final } of shared("rejections.json")) {
  test(`rejections: ${name}`, (t) => {
    const settings = new Settings({ servers: "a,b", ttlMs: ttl * 1000 });
    const rejections = new Rejections(settings);
    if (renewed) settings.adoptTLS({ cert: "renewed" });
    let now = 0;
    t.mock.method(performance, "now", () => now);
    for (now of [0, seconds * 1000]) {
      rejections.note(settings.urls[0]!, failures[a]!);
      rejections.note(settings.urls[1]!, failures[b]!);
    }
    assert.equal(rejections.areFinal(now + left * 1000, timeout * 1000), final);
    rejections.clear();
    assert.equal(rejections.areFinal(0, timeout * 1000), false);
  });
}

const { password, token, files } = shared("encodings.json");

for (const { encoding, mark, newline, valid } of files) {
  test(`file encodings: ${JSON.stringify({ encoding, mark, newline })}`, (t) => {
    const dir = mkdtempSync(join(tmpdir(), "encodings"));
    t.after(() => rmSync(dir, { recursive: true }));
    const flags = "-x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=app -keyout key -out cert";
    execFileSync("openssl", ["req", ...flags.split(" ")], { cwd: dir, stdio: "ignore" });
    const [cert, key] = [readFileSync(join(dir, "cert"), "utf8"), readFileSync(join(dir, "key"), "utf8")];
    const save = (name: string, text: string) => {
      const content = Buffer.from((mark ? "\uFEFF" : "") + text.replaceAll("\n", newline), encoding === "utf-8" ? "utf8" : "utf16le");
      writeFileSync(join(dir, name), encoding === "utf-16be" ? content.swap16() : content);
      return join(dir, name);
    };
    const variants = [
      { options: { user: "bob", passwordFile: save("password", password + "\nignored\n") }, login: { user: "bob", password } },
      { options: { tokenFile: save("token", token + "\nignored\n") }, login: { token } },
      { options: { ca: save("ca", cert) }, tls: { ca: cert, allowPartialTrustChain: true } },
      { options: { cert: save("cert", cert), key: save("key", key) }, tls: { cert, key } },
      { options: { cert: save("both", key + cert) }, tls: { cert: key + cert, key: key + cert } },
    ];
    for (const { options, login = {}, tls = {} } of variants) {
      if (valid) assert.deepEqual(new Settings(options).credentials, { authorization: new Settings(login).credentials.authorization, tls });
      else assert.throws(() => new Settings(options), /is not (UTF-8 text|a PEM file)/);
    }
  });
}

test("an endless file is rejected", async () => {
  const tooLarge = /\/dev\/zero: larger than 16 MiB/;
  for (const option of ["tokenFile", "ca"]) assert.throws(() => new Settings({ servers: "localhost", [option]: "/dev/zero" }), tooLarge);
  await assert.rejects(readFiles(["/dev/zero"]), tooLarge);
});
