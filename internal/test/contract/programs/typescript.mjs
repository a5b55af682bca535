// @ts-check
// Runs the commands of the client contract with the TypeScript client. See ../program_test.go.
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, NoAuthError, op } from "coxswain";

/**
 * @param {Client} client
 * @param {string[]} words
 * @param {AbortSignal} signal
 */
async function run(client, [verb, name, arg], signal) {
  /** @param {import("coxswain").Hold} hold */
  const keep = (hold) => {
    console.log("holding");
    return hold.sleep();
  };
  switch (verb) {
    case "create":
      return client.create(name, arg, { signal });
    case "lock":
      return client.lock(name, keep, { signal });
    case "semaphore":
      return client.semaphore(name, keep, { permits: 1, signal });
    case "campaign":
      return client.campaign(name, keep, { signal });
    case "enqueue":
      return client.enqueue(name, arg);
    case "consume":
      return client.consume(name, async (job) => {
        console.log(`job ${job.text} ${job.attempt}`);
        if (job.text === "slow" && job.attempt === 1) await job.sleep();
      });
    case "consume-together": {
      const [concurrency, together] = [12, Promise.withResolvers()];
      let running = 0;
      const compute = async () => {
        if (++running === concurrency) together.resolve(undefined);
        await together.promise;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000); // blocks the loop
      };
      return client.consume(name, compute, { concurrency, maxAttempts: 1 });
    }
    case "try-enqueue":
      return console.log((await client.tryEnqueue(name, "", { key: arg })).added ? "Queued" : "Already queued");
    case "report":
      return client.consume(name, async (job) => {
        await job.progress("half");
        console.log("reported", job.text);
        await (job.text === "slow" ? job.sleep() : job.finish("done"));
      });
    case "consume-timed":
      return client.consume(name, (job) => job.sleep(), { timeoutMs: 100, maxAttempts: 1 });
    case "job":
    case "await": {
      const { state, progress, result } = await client.job(name, arg, { waitMs: verb === "await" ? Infinity : 0 });
      return console.log(`state ${state}\nprogress ${progress?.text ?? ""}\nresult ${result?.text ?? ""}`);
    }
    case "abort":
      return client.abort(name, arg);
    case "own":
      return client.ownPartitions(name, arg, ["p", "q"], async (partition) => {
        console.log("owning", partition.name);
        if (!partition.revoked.aborted) await once(partition.revoked, "abort");
        await partition.commit(op.create(`/${name}-${partition.name}`, "ended"));
      });
    case "allow":
      if (!(await client.limiter(name, 0.001, 2).allow())) throw new Error("no tokens");
      return;
    case "set-limit":
      return client.limiter(name, 1, 1).setLimit(1, 1);
    case "set-config":
      return client.setConfig(name, JSON.parse(arg));
    case "set-schema":
      return client.setConfig(name, { rate: 1 }, { schema: JSON.parse(arg) });
    case "schema":
      return console.log(JSON.stringify(await client.configSchema(name)));
    case "history":
      for (const { version, value } of await client.configHistory(name)) console.log(`${version} ${JSON.stringify(value)}`);
      return;
    case "rollback":
      return client.rollbackConfig(name, Number(arg));
    case "register":
      await client.register(name, arg, { id: "a" }); // closing the client removes the instance
      console.log("registered");
      return sleep(2 ** 30, undefined, { signal });
    case "cache": {
      const cache = await client.cache(name);
      for (let last, line; ; last = line) {
        try {
          line = `value ${cache.get(name)?.text}`;
        } catch (error) {
          if (!(error instanceof NoAuthError)) throw error;
          line = `rejected: ${error}`;
        }
        if (line !== last) console.log(line);
        await sleep(20);
      }
    }
    case "watch-instances":
      for await (const instances of client.watchInstances(name)) console.log("value", ...instances.map(({ address }) => address));
      return;
    case "watch-config":
      for await (const { value } of client.watchConfig(name)) console.log("value", value);
      return;
    default:
      console.log("unknown command", verb);
      process.exit(1);
  }
}

/**
 * @param {string} event
 * @param {Promise<unknown>} call
 */
const report = (event, call) =>
  call.then(
    () => console.log(event, "ok"),
    (error) => console.log(`${event} error: ${error}`),
  );

const stopping = new AbortController();
process.once("SIGTERM", () => stopping.abort());
{
  await using client = new Client({ ttlMs: 1000 * Number(process.env.TTL), namespace: process.env.NAMESPACE });
  for await (const line of createInterface({ input: process.stdin, signal: stopping.signal })) {
    const words = line.split(" ");
    if (words[0] === "&") {
      void report("ended", run(client, words.slice(1), stopping.signal));
      continue;
    }
    const interrupted = new AbortController();
    process.removeAllListeners("SIGINT").once("SIGINT", () => interrupted.abort());
    console.log("started");
    await report("returned", run(client, words, AbortSignal.any([stopping.signal, interrupted.signal])));
  }
}
process.exit();
