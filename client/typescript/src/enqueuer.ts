// Small jobs that are added together share a transaction, which costs much less than a write each.
//
// Unless it may have been applied, a transaction that fails leaves each job to its own request. So does
// one whose job is abandoned, because that job must not be sent again.

import { setImmediate } from "node:timers/promises";
import { smallBytesMax } from "./concurrency.js";
import { CoxswainError, OutcomeUnknownError, UnavailableError } from "./errors.js";
import { type EnqueueOptions, enqueue } from "./op.js";
import { hasCode } from "./problem.js";
import { queueResource } from "./queues.js";
import { Scope, until } from "./signals.js";
import type { Request, Transport } from "./transport.js";
import type { Json } from "./values.js";

const jobsMax = 16; // small transactions overlap, and so keep both the client and the server busy
const bytesMax = 4000; // a larger body waits for the server's memory

interface Job {
  readonly operation: string;
  readonly signal?: AbortSignal;
  /** The job's result in the transaction. */
  added?: Json;
}

interface Group {
  readonly jobs: Job[];
  readonly request: Request;
  size: number;
  committed?: Promise<void>;
}

function transactionOf(operations: string[]): Buffer {
  return Buffer.from(`{"then":[${operations.join()}]}`);
}

export class Enqueuer {
  #active = 0;
  #open?: Group;

  constructor(private readonly transport: Transport) {}

  /** Adds a job, and returns the path and `existed` of its result. */
  async add(queue: string, data: Buffer, options: EnqueueOptions, signal?: AbortSignal): Promise<Json> {
    // Proxies log URLs, and some decode their escaped slashes.
    const raw = data.length > smallBytesMax && options.key === undefined && !queue.includes("/");
    const { body } = enqueue(queue, raw ? "" : data, options) as Json;
    const { priority, delay, key, keep } = body.enqueue;
    if (raw) {
      const query = { priority: priority ?? undefined, delay, keep };
      return (await this.transport.write({ method: "POST", path: queueResource(queue), query, body: data, signal })).body;
    }
    const operation = JSON.stringify(body);
    const shares = operation.length <= smallBytesMax && key === undefined && !delay; // those involve further nodes
    const created = performance.now();
    try {
      this.#active += Number(shares);
      const added = shares && this.#active > 1 && (await this.#join({ operation, signal }));
      if (added) return added;
      const request: Request = { method: "POST", path: "/v1/transactions", body: transactionOf([operation]), kind: "write", created, signal };
      return (await this.transport.write(request)).body.results[0];
    } finally {
      this.#active -= Number(shares);
    }
  }

  async #join(job: Job): Promise<Json> {
    let group = this.#open;
    const size = Buffer.byteLength(job.operation) + 1;
    if (!group || group.jobs.length === jobsMax || group.size + size > bytesMax) {
      const history = { sent: false, uncertain: false };
      group = this.#open = { jobs: [], size: 0, request: { method: "POST", path: "/v1/transactions", hasFallback: true, history, created: performance.now() } };
      group.committed = this.#run(group);
    }
    group.jobs.push(job);
    group.size += size;
    try {
      await (job.signal ? until(group.committed!, job.signal) : group.committed);
    } catch (error) {
      if (error !== job.signal?.reason || !group.request.body || !(error instanceof CoxswainError)) throw error;
      throw new OutcomeUnknownError(`the write may have been applied: ${error.message}`, { cause: error });
    }
    return job.added;
  }

  async #run(group: Group): Promise<void> {
    await setImmediate();
    if (this.#open === group) this.#open = undefined;
    await this.transport.inSlot(group.request, async () => {
      const jobs = group.jobs.filter(({ signal }) => !signal?.aborted);
      if (jobs.length < 2) return;
      group.request.body = transactionOf(jobs.map(({ operation }) => operation));
      const abandoned = new Scope(...jobs.map(({ signal }) => signal));
      const done = this.transport.number(group.request);
      try {
        const results = await this.#commit(group.request, abandoned.signal);
        jobs.forEach((job, i) => (job.added = results?.[i]));
      } catch (error) {
        if (error instanceof OutcomeUnknownError || error instanceof UnavailableError) throw error;
      } finally {
        abandoned.detach();
        done();
      }
    });
  }

  /** Returns the transaction's results, or undefined if it can no longer be applied. */
  async #commit(request: Request, abandoned: AbortSignal): Promise<Json[] | undefined> {
    try {
      return (await this.transport.call({ ...request, signal: abandoned })).body.results;
    } catch (error) {
      if (!abandoned.aborted) throw error;
      if (!request.history!.uncertain) return undefined;
    }
    try {
      await this.transport.call({ ...request, body: "{}" }); // uses up the idempotency key
      return undefined;
    } catch (error) {
      const unknown = error instanceof OutcomeUnknownError ? error : new OutcomeUnknownError(`the write may have been applied: ${String(error)}`, { cause: error });
      if (!hasCode(unknown.cause, "KeyReused")) throw unknown;
    }
    return (await this.transport.call(request)).body.results; // it was applied, so this only returns its results
  }
}
