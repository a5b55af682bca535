import assert from "node:assert/strict";
import { test } from "node:test";
import { Rejections } from "../dist/credentials.js";
import type { Failure } from "../dist/exchange.js";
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
