// @ts-check
// Runs the commands of the client contract with the TypeScript client. See ../program_test.go.
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, NoAuthError } from "coxswain";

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
    case "allow":
      if (!(await client.limiter(name, 0.001, 2).allow())) throw new Error("no tokens");
      return;
    case "set-limit":
      return client.limiter(name, 1, 1).setLimit(1, 1);
    case "set-config":
      return client.setConfig(name, JSON.parse(arg));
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
