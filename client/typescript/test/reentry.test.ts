// Reentrant locks.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Client, type Hold, HoldLostError, WaitTimeoutError, op } from "coxswain";
import { timing } from "../dist/contender.js";
import { startCluster } from "./cluster.js";
import { relay } from "./relay.js";

const [server] = [...(await startCluster(1)).keys()] as [string];
const connect = () => new Client({ servers: server, warn() {} });

test("concurrent calls that reenter a lock take turns", async () => {
  await using client = connect();
  const locked = <T>(work: () => Promise<T>, timeoutMs?: number) => client.lock("turns", work, { reentrant: true, timeoutMs });
  const add = () => locked(async () => client.put("/turns", String(Number((await client.get("/turns")).text) + 1)));
  await client.put("/turns", "0");
  await locked(() => Promise.all([add(), locked(() => Promise.all([add(), add()])), add()]));
  assert.equal((await client.get("/turns")).text, "4");

  // The first call keeps its turn until the second has given up.
  let giveUp = () => {};
  const gaveUp = new Promise<void>((resolve) => (giveUp = resolve));
  await locked(() => Promise.all([locked(() => gaveUp), assert.rejects(locked(add, 0), WaitTimeoutError).finally(giveUp)]));
});

test("reentrant calls that wait long cause one warning, which keeps no process alive", { timeout: 60_000 }, async (t) => {
  let warnings = 0;
  let release = () => {};
  const warned = new Promise<void>((resolve) => (release = resolve));
  const warn = (message: string) => {
    if (!message.includes("reentrant call")) return;
    warnings++;
    release();
  };
  await using client = new Client({ servers: server, warn });
  const locked = (work: () => Promise<void>) => client.lock("stuck", work, { reentrant: true });
  await locked(async () => {
    const timers = t.mock.method(globalThis, "setTimeout");
    const calls = [locked(() => warned), locked(async () => {}), locked(async () => {})];
    const waits = timers.mock.calls;
    timers.mock.restore();
    assert.deepEqual(waits.map((call) => call.result?.hasRef()), [false]);
    for (const call of [...waits, ...waits]) call.arguments[0]();
    await Promise.all(calls);
  });
  assert.equal(warnings, 1);
});

test("after close, reentrant calls fail in order and leave no timeout running", async (t) => {
  await using client = connect();
  const timeoutMs = 12_345;
  const locked = (work: () => Promise<void>) => client.lock("queued", work, { reentrant: true, timeoutMs });
  const [started, cleared] = [t.mock.method(globalThis, "setTimeout"), t.mock.method(globalThis, "clearTimeout")];
  const failures: [number, boolean][] = [];
  let stopped: boolean[] = [];
  const closeClient = async () => {
    await setImmediate(); // the other calls now wait
    await client.close();
    await setImmediate(); // Node reports unhandled rejections before this returns
    const timeouts = started.mock.calls.filter((call) => call.arguments[1] === timeoutMs).map((call) => call.result);
    stopped = timeouts.map((timer) => cleared.mock.calls.some((call) => call.arguments[0] === timer));
  };
  const outer = locked(async () => {
    const calls = [locked(closeClient), locked(async () => {}), locked(async () => {})];
    for (const [i, call] of calls.entries()) {
      await call.catch((error: unknown) => failures.push([i, error instanceof HoldLostError]));
    }
  });
  await assert.rejects(outer, HoldLostError);
  assert.deepEqual(failures, [[0, true], [1, true], [2, true]]);
  assert.deepEqual(stopped, [true, true]);
});

test("concurrent readers that reenter a lock run together", async () => {
  await using client = connect();
  const reading = <T>(work: () => Promise<T>) => client.lock("readers", work, { shared: true, reentrant: true, timeoutMs: 5000 });
  let arrive = () => {};
  const arrived = new Promise<void>((resolve) => (arrive = resolve));
  await reading(() => Promise.all([reading(() => arrived), reading(async () => arrive())]));
});

test("a nested callback returns before a reentrant call that it did not await", { timeout: 20_000 }, async (t) => {
  const client = connect();
  t.after(() => client.close());
  const locked = <T>(work: () => Promise<T>, timeoutMs?: number) => client.lock("unawaited", work, { reentrant: true, timeoutMs });
  let finish = () => {};
  const finished = new Promise<void>((resolve) => (finish = resolve));
  await locked(async () => {
    const { background } = await locked(async () => ({ background: locked(() => finished) }));
    await assert.rejects(locked(async () => {}, 0), WaitTimeoutError); // the background call keeps the turn
    finish();
    await background;
    await locked(async () => {});
  });
});

test("the outermost call keeps the lock for calls that waited for their turn", async () => {
  await using client = connect();
  const caller = new AbortController();
  const locked = (work: (hold: Hold) => Promise<unknown>) => client.lock("delayed", work, { reentrant: true, signal: caller.signal });
  const fences: bigint[] = [];
  const write = async (hold: Hold) => {
    await hold.commit(op.incr("/delayed"));
    fences.push(hold.fence);
  };
  const outer = locked(async () => {
    const first = locked(write);
    void locked(write);
    void locked(async () => void locked(write));
    caller.abort();
    await first;
    throw new RangeError("the callback failed");
  });
  await assert.rejects(outer, RangeError);
  assert.deepEqual([fences.length, new Set(fences).size], [3, 1]);
});

test("the outermost call keeps the lock for the next step of a delayed task", async () => {
  await using client = connect();
  const locked = <T>(work: (hold: Hold) => Promise<T>) => client.lock("steps", work, { reentrant: true });
  const step = () => locked((hold) => hold.commit(op.incr("/steps")));
  const { last } = await locked(async () => {
    await Promise.all([step(), step()]);
    return { last: step() };
  });
  await last;
});

test("the outermost call aborts a background call if none was delayed", { timeout: 20_000 }, async (t) => {
  const client = connect();
  t.after(() => client.close());
  const locked = <T>(work: (hold: Hold) => Promise<T>) => client.lock("endless", work, { reentrant: true });
  const { ended } = await locked(async () => {
    await locked(() => locked(async () => {}));
    return { ended: assert.rejects(locked((hold) => hold.sleep()), HoldLostError) };
  });
  await ended;
});

test("a background call that polls its hold ends with the callback", { timeout: 20_000 }, async () => {
  await using client = connect();
  const locked = (work: (hold: Hold) => unknown) => client.lock("polled", work, { reentrant: true });
  let background: Promise<unknown> | undefined;
  await locked(() => {
    background = locked(async (hold) => {
      while (hold.valid) await setImmediate();
      assert.throws(() => hold.check(), HoldLostError);
    });
  });
  await background;
});

for (const shared of [false, true]) {
  test(`the lock outlasts running ${shared ? "readers" : "writers"} after its callback has failed`, { timeout: 20_000 }, async () => {
    await using client = connect();
    const locked = (work: (hold: Hold) => Promise<unknown>) => client.lock("outlasted", work, { reentrant: true, shared });
    const fences: bigint[] = [];
    const save = (steps: number) =>
      locked(async (hold) => {
        for (let i = 0; i < steps; i++) await hold.commit(op.incr("/outlasted"));
        await locked(async (inner) => fences.push(inner.fence - hold.fence));
      });
    const lengths = shared ? [1, 5, 3] : [1];
    await assert.rejects(locked(() => Promise.all([...lengths.map(save), Promise.reject(new RangeError())])), RangeError);
    assert.deepEqual(fences, lengths.map(() => 0n));
  });

  test(`random trees of unawaited ${shared ? "readers" : "writers"} end before the release`, { timeout: 60_000 }, async () => {
    await using client = connect();
    for (let seed = 1; seed <= 30; seed++) {
      let state = seed;
      const random = (n: number) => (state = (state * 48271) % 2147483647) % n;
      let held = 0;
      const call = (depth: number): Promise<void> => client.lock("forest", (hold) => work(hold, depth), { reentrant: true, shared });
      const work = async (hold: Hold, depth: number) => {
        for (let i = 0; i < 2; i++) {
          if (random(2) === 0) await setImmediate();
          const child = depth < 4 && call(depth + 1);
          if (random(3) === 0) await child;
        }
        await hold.commit(op.incr("/forest"));
        held++;
      };
      await call(0);
      assert.equal(held, 31, `seed ${seed}`);
    }
  });
}

test("a delayed background loop postpones the release by 30 s at most", { timeout: 20_000 }, async (t) => {
  const warnings: string[] = [];
  const client = new Client({ servers: server, warn: (message) => warnings.push(message) });
  t.after(() => client.close());
  const locked = <T>(work: (hold: Hold) => Promise<T>) => client.lock("loop", work, { reentrant: true });
  const { ended } = await locked(async () => {
    const job = locked(() => setImmediate());
    const ended = assert.rejects(locked((hold) => hold.sleep()), HoldLostError);
    await job;
    const timers = t.mock.method(globalThis, "setTimeout");
    void setImmediate().then(() => timers.mock.calls.find((call) => call.arguments[1] === 30_000)?.arguments[0]());
    return { ended };
  });
  await ended;
  assert.equal(warnings.filter((message) => message.includes("still running")).length, 1);
});

test("a long chain of calls that each start the next returns the turn", { timeout: 60_000 }, async (t) => {
  const client = connect();
  t.after(() => client.close());
  const locked = (work: () => Promise<void>) => client.lock("chain", work, { reentrant: true });
  await locked(async () => {
    await new Promise<void>((resolve, reject) => {
      const step = (left: number) =>
        locked(async () => {
          await setImmediate();
          if (left > 0) void step(left - 1);
        }).then(left > 0 ? undefined : resolve, reject);
      void step(15_000);
    });
    await locked(async () => {});
  });
});

test("after a loss, waiting calls fail in order and never run under another hold", async () => {
  await using client = connect();
  let ran = 0;
  const failures: boolean[] = [];
  const record = (error: unknown) => failures.push(error instanceof HoldLostError);
  let last: Promise<unknown> = Promise.resolve();
  const work = async (hold: Hold) => {
    const locked = (work: () => unknown) => client.lock("lost", work, { reentrant: true, signal: hold.signal });
    const lose = async () => {
      await client.delete(hold.node);
      await assert.rejects(hold.commit(op.check("/")), HoldLostError);
      await setImmediate(); // Node reports unhandled rejections before this returns
    };
    const calls = [locked(lose), locked(() => ran++)];
    last = locked(() => locked(() => ran++)).catch(record);
    for (const call of calls) await call.catch(record);
  };
  await assert.rejects(client.lock("lost", work, { reentrant: true }), HoldLostError);
  await last;
  assert.deepEqual([ran, failures], [0, [true, true, true]]);
});

test("after close, neither a new call nor the outermost one waits for a stuck call", { timeout: 20_000 }, async () => {
  await using client = connect();
  const locked = (work: () => Promise<void>) => client.lock("closed", work, { reentrant: true });
  const outer = locked(async () => {
    void locked(() => new Promise(() => {}));
    void locked(async () => {});
    await client.close();
    await assert.rejects(locked(async () => {}), HoldLostError);
  });
  await assert.rejects(outer, HoldLostError);
});

test("random trees of reentrant calls all run, one branch at a time", { timeout: 60_000 }, async (t) => {
  const client = connect();
  t.after(() => client.close());
  for (let seed = 1; seed <= 100; seed++) {
    let state = seed;
    const random = (n: number) => (state = (state * 48271) % 2147483647) % n;
    const running = new Set<string>();
    const calls: Promise<void>[] = [];
    const call = (name: string): Promise<void> => {
      const done = client.lock("trees", () => work(name), { reentrant: true });
      calls.push(done);
      return done;
    };
    const work = async (name: string) => {
      assert.deepEqual([...running].filter((other) => !name.startsWith(other)), [], `seed ${seed}: ${name} overlaps`);
      running.add(name);
      for (let i = 0; i < 3 && name.length < 4; i++) {
        if (random(2) === 0) await setImmediate();
        const child = call(name + i);
        if (random(2) === 0) await child;
      }
      if (name === "") await call("last"); // its turn comes after every other call
      running.delete(name);
    };
    await call("");
    await Promise.all(calls);
    assert.equal(calls.length, 122, `seed ${seed}`);
  }
});

test("a reader that waits inside its own write lock causes a warning", { timeout: 60_000 }, async (t) => {
  const { longWait } = timing;
  timing.longWait = 0;
  t.after(() => (timing.longWait = longWait));
  using link = await relay(server, (data) => {
    if (data.includes("wait=20000ms")) data.write("wait=00001ms", data.indexOf("wait=20000ms"));
    return true;
  });
  const warned = new AbortController();
  await using client = new Client({ servers: link.address, warn: (message) => warned.abort(new Error(message)) });
  const read = () => client.lock("own", () => {}, { reentrant: true, shared: true, signal: warned.signal });
  await assert.rejects(client.lock("own", read, { reentrant: true }), /a lock that this client holds/);
});
