// A member's loop. The recipes' tests cover the assignment.

import assert from "node:assert/strict";
import { EventEmitter, on, once } from "node:events";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { Client, ClosedError, type Partition, op } from "coxswain";
import { startCluster } from "./cluster.js";

const [server] = [...(await startCluster(1)).keys()] as [string];

/** Starts a member, which is stopped at the end of its block. next returns the partitions as their work starts. */
function join(name: string, member: string, partitions: string[], work: (partition: Partition) => unknown = () => {}, stopTimeoutMs = 600_000) {
  const [stopping, events, warnings] = [new AbortController(), new EventEmitter(), [] as string[]];
  const client = new Client({ servers: server, warn: (message) => warnings.push(message) });
  const started = on(events, "start");
  const owning = client.ownPartitions(name, member, partitions, (p) => (events.emit("start", p), work(p)), { stop: stopping.signal, stopTimeoutMs });
  return {
    client,
    warnings,
    async next(count = 1): Promise<Partition> {
      while (--count > 0) await started.next();
      return (await started.next()).value![0];
    },
    async [Symbol.asyncDispose]() {
      stopping.abort();
      await owning.finally(() => client.close());
    },
  };
}

test("a successor starts after the work has ended", async () => {
  const [names, owned] = [Array.from({ length: 40 }, (_, i) => `p/${i}`), new Set<string>()];
  const work = async (partition: Partition) => {
    assert.ok(!owned.has(partition.name));
    owned.add(partition.name);
    await once(partition.revoked, "abort");
    await partition.commit(op.incr("/handed-over"));
    owned.delete(partition.name);
  };
  await using a = join("even", "a", names, work);
  await a.next(40);
  {
    await using b = join("even", "b", names, work);
    await b.next(20);
  }
  await a.next(20);
  assert.deepEqual([(await a.client.get("/handed-over")).text, owned.size, a.warnings], ["40", 40, []]);
});

test("overdue work is aborted, and keeps its hold until it ends", async () => {
  const work = (partition: Partition) => partition.sleep().finally(() => partition.commit(op.create("/cleaned-up")));
  const a = join("overdue", "a", ["p"], work, 10);
  await a.next();
  await a[Symbol.asyncDispose]();
  await using client = new Client({ servers: server });
  assert.ok(await client.exists("/cleaned-up"));
  assert.deepEqual(a.warnings, ['the work on partition "p" did not end within stopTimeoutMs']);
});

test("work may end by throwing the revocation", async () => {
  const a = join("thrown", "a", ["p"], ({ revoked }) => setTimeout(600_000, undefined, { signal: revoked }));
  await a.next();
  await a[Symbol.asyncDispose]();
  assert.deepEqual(a.warnings, []);
});

for (const fault of ["error", "lock", "membership", "session"]) {
  test(`work runs again after a fault: ${fault}`, async () => {
    let calls = 0;
    await using a = join(fault, "a", ["p"], () => assert.ok(fault !== "error" || calls++ > 0));
    const first = await a.next();
    if (fault === "session") await fetch(`http://${server}/v1/sessions/${(await a.client.get(first.node)).stat.owner}`, { method: "DELETE" });
    if (fault === "lock") await a.client.delete(first.node);
    if (fault === "membership") await a.client.delete("/partitions/membership/members/a");
    const second = await a.next();
    assert.deepEqual([second.fence > first.fence, second.valid, first.valid, first.revoked.aborted], [true, true, false, true]);
  });
}

test("a member waits for its name until it is stopped", async () => {
  await using a = join("twins", "a", ["p"]);
  const first = await a.next();
  {
    await using twin = join("twins", "a", ["p"]);
    await twin.client.get("/");
  }
  assert.ok(first.valid);
});

for (const how of ["abort", "close"]) {
  test(`an interrupted member leaves nothing: ${how}`, async () => {
    await using client = new Client({ servers: server });
    await using observer = new Client({ servers: server });
    const [root, aborting] = [await observer.create(`/${how}-member`), new AbortController()];
    const work = (partition: Partition) => (how === "abort" ? aborting.abort() : void client.close(), partition.sleep());
    const owning = client.ownPartitions(`${root}/work`, "a", ["p"], work, { signal: aborting.signal });
    await assert.rejects(owning, how === "abort" ? { name: "AbortError" } : ClosedError);
    if (how === "close") await client.close();
    assert.deepEqual((await observer.tree(root)).filter((node) => node.stat.owner), []);
  });
}

test("bad arguments are rejected", async () => {
  await using client = new Client({ servers: server });
  const work = () => {};
  for (const bad of [["", ["p"], work], ["a", "pq", work], ["a", [1], work], ["a", ["p"]], ["a", ["p"], work, { stopTimeoutMs: -1 }], ["a", ["p"], work, { stop: true }]]) {
    await assert.rejects(Reflect.apply(client.ownPartitions, client, ["bad", ...bad]), /^(Type|Range|BadRequest)Error/, JSON.stringify(bad));
  }
});
