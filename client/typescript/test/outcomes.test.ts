// The table of cases that the Python client also passes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { afterBlock, afterFailure, afterResponse } from "../dist/outcomes.js";
import { shared } from "./cluster.js";

const cases = shared("outcomes.json");

test("failures", () => {
  for (const c of cases.failures) {
    assert.deepEqual(afterFailure(c.cause, c.sent, c.wasUncertain), { action: c.action, uncertain: c.uncertain }, JSON.stringify(c));
  }
});

test("responses", () => {
  for (const c of cases.responses) {
    const verdict = afterResponse(c.status, c.code, c.outcome, c.wasUncertain, c.reached ?? false);
    assert.deepEqual(verdict, { action: c.action, uncertain: c.uncertain }, JSON.stringify(c));
  }
});

test("blocks", () => {
  for (const c of cases.blocks) assert.equal(afterBlock(c.lost, c.unsettled, c.raisedUnknown), c.ending, JSON.stringify(c));
});
