// What consume does around each call of its handler. internal/test/clients/testdata/handlers.json has
// the rule as a table.

import { inspect } from "node:util";
import { Contender } from "./contender.js";
import { HoldLostError, WaitTimeoutError } from "./errors.js";
import { Gate, suspectPause } from "./gate.js";
import { Item, describeLoss } from "./hold.js";
import { Policy, type WorkerOptions, queueResource } from "./policy.js";
import { hasCode } from "./problem.js";
import type { Sessions } from "./session.js";
import { Scope, atMost, onAbort, sleep, until } from "./signals.js";

const pause = 1000; // before a job that cannot be delayed is released, so that it does not spin
const releaseWait = 3000; // after the deadline of a stop; the releases then continue in the background

/** Wraps what was thrown, which may be undefined. */
interface Failure {
  error: unknown;
}

/**
 * One call of consume.
 *
 * @internal
 */
export class Worker {
  readonly #path: string;
  readonly #policy: Policy;
  readonly #gate: Gate;
  readonly #aborted: Scope; // interrupts the running jobs
  readonly #stopping: Scope; // interrupts only the takes
  readonly #takes = new Set<Promise<unknown>>();
  #failure?: Failure; // that has ended a slot
  #overdue = false; // a graceful stop has reached its deadline

  constructor(
    private readonly sessions: Sessions,
    queue: string,
    private readonly handle: (item: Item) => unknown,
    private readonly options: WorkerOptions & { signal?: AbortSignal },
  ) {
    if (typeof handle !== "function") throw new TypeError("the handler must be a function");
    if (/GeneratorFunction/.test(Object.prototype.toString.call(handle))) throw new TypeError("the handler must not be a generator function");
    this.#path = queueResource(queue);
    this.#policy = new Policy(queue, options, (message) => this.#warn(message));
    this.#gate = new Gate(this.#policy);
    this.#aborted = new Scope(options.signal);
    this.#stopping = new Scope(this.#aborted.signal, options.stop);
  }

  async run(): Promise<void> {
    const slots = Promise.all(Array.from({ length: this.#policy.concurrency }, () => this.#slot()));
    const deadline = new Scope();
    let cancelDeadline = () => {};
    onAbort(this.#stopping.signal, () => {
      if (!this.#policy.plain) cancelDeadline = deadline.abortAfter(this.#policy.stopTimeoutMs, () => new HoldLostError("the worker has stopped"));
    });
    try {
      await until(slots, deadline.signal);
    } catch (reason) {
      await this.#releaseAll(reason);
    } finally {
      cancelDeadline();
      this.#stopping.detach();
      this.#aborted.detach();
    }
    if (this.#failure) throw this.#failure.error;
    this.options.signal?.throwIfAborted();
  }

  /** Returns the unfinished jobs to the queue, although their handlers may still be running. */
  async #releaseAll(reason: unknown): Promise<void> {
    const items = [...this.#gate.running].filter((item) => item.valid);
    for (const item of items) this.#warn(`job ${item.id} did not finish within stopTimeoutMs`);
    this.#overdue = !this.#failure && !this.#aborted.signal.aborted; // a running job may have caused either
    this.#aborted.abort(reason);
    // Closing the client would make a claim count, even that of a take in flight.
    await atMost(releaseWait, Promise.allSettled([...items.map((item) => item.release()), ...this.#takes]));
  }

  async #slot(): Promise<void> {
    while (!this.#stopping.signal.aborted) {
      try {
        await this.#handleNext();
      } catch (error) {
        this.#failure ??= { error };
        this.#stopping.abort();
      }
    }
  }

  async #handleNext(): Promise<void> {
    const mayWait = await this.#gate.enter(this.#stopping.signal).catch(() => undefined);
    if (mayWait === undefined) return;
    const contender = new Contender(this.sessions, { path: this.#path, takesItem: true });
    contender.refunds = !this.#policy.plain;
    const take = this.#take(contender, mayWait); // an error stops the worker, so the gate need not know
    this.#takes.add(take);
    const item = await take.finally(() => this.#takes.delete(take));
    if (!this.#gate.admit(item)) await item?.release().catch(() => {}); // it rejects only if the job was lost
    else if (item) await this.#process(contender, item).finally(() => this.#gate.leave(item));
  }

  /**
   * Returns the next job, or undefined if there is none or the worker has stopped. It waits for a response
   * until the worker stops, because an abandoned request may claim a job.
   */
  async #take(contender: Contender, mayWait: boolean): Promise<Item | undefined> {
    const [stopping, aborted] = [this.#stopping.signal, this.#aborted.signal];
    try {
      const grant = await contender.acquire(mayWait ? Infinity : 0, stopping, Infinity).catch((error: unknown) => {
        if (error instanceof WaitTimeoutError || hasCode(error, "Lost")) return undefined; // it waits again, even if the queue was deleted
        if (!stopping.aborted || aborted.aborted) throw error;
        return contender.collect(aborted);
      });
      if (!grant) return undefined;
      grant.isJob = !this.#policy.plain;
      return new Item(contender, grant, aborted);
    } catch (error) {
      if (!aborted.aborted) throw error;
    } finally {
      if (!contender.grant) await contender.release();
    }
    return undefined;
  }

  async #process(contender: Contender, item: Item): Promise<void> {
    const { plain, maxAttempts } = this.#policy;
    const starts = item.valid && !item.signal.aborted;
    const runs = starts && item.attempt <= maxAttempts;
    if (runs && this.#policy.isSuspect(item)) {
      this.#warn(`job ${item.id} was interrupted before; taking no other while it runs, for up to ${suspectPause} ms`);
    }
    if (starts) contender.refunds = false;
    const forget = onAbort(this.#aborted.signal, () => (contender.refunds ||= this.#overdue && item.valid));
    try {
      await item.run(async () => this.#finish(item, runs, runs ? await this.#call(item) : undefined));
    } catch (error) {
      if (plain && !item.lostWith(error)) throw error;
      this.#warn(`skipping an item: ${describeLoss(error)} (job ${item.id})`);
    } finally {
      forget();
    }
  }

  async #call(item: Item): Promise<Failure | undefined> {
    const { handle } = this;
    try {
      await handle(item);
      return undefined;
    } catch (error) {
      if (this.#policy.plain) throw error;
      return { error };
    }
  }

  /** Acknowledges, delays or moves a job whose handler has ended, or was not called. */
  async #finish(item: Item, ran: boolean, failure: Failure | undefined): Promise<void> {
    const writeError = await item.lastWrite?.catch((error: unknown) => error); // the handler may have left its ack or retry in flight
    const { id, attempt } = item;
    const { plain, maxAttempts } = this.#policy;
    if (!failure && attempt <= maxAttempts && !item.lastWrite && !this.#aborted.signal.aborted) {
      try {
        await item.ack();
      } catch (error) {
        if (plain) throw error;
        failure = { error };
      }
    }
    if (item.endedByWrite) {
      if (failure) this.#warn(`job ${id} failed after its ack or retry: ${inspect(failure.error)}`);
    } else if (this.#aborted.signal.aborted || !(item.valid || item.released)) {
      if (failure) this.#warn(`job ${id} was interrupted: ${inspect(failure.error)}`);
      else if (ran && item.valid) this.#warn(`job ${id} returns to the queue, because consume was aborted; ack() would have finished it`);
    } else if (attempt > maxAttempts) {
      this.#warn(`job ${id} has used its ${maxAttempts} attempts`);
      await this.#putBack(item);
    } else {
      const notEnded = () => `its handler returned after a failed ack or retry (${writeError}); ack() without operations would have finished it`;
      this.#warn(`job ${id} failed at attempt ${attempt}: ${failure ? inspect(failure.error) : notEnded()}`);
      await this.#putBack(item);
    }
  }

  async #putBack(item: Item): Promise<void> {
    const { failedQueue, maxAttempts } = this.#policy;
    if (failedQueue && item.attempt >= maxAttempts) {
      try {
        return this.#warn(`job ${item.id} was moved to ${await item.move(failedQueue)}`);
      } catch (error) {
        this.#warn(`cannot move job ${item.id} to ${failedQueue}: ${error}`);
      }
    }
    try {
      await item.retry(this.#policy.delayAfter(item.attempt));
    } catch (error) {
      this.#warn(`cannot delay job ${item.id}: ${error}`);
      await sleep(pause, this.#aborted.signal).catch(() => {});
    }
  }

  #warn(message: string): void {
    this.sessions.transport.settings.warn(message);
  }
}
