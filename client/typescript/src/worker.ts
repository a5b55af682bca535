// What consume does around each call of its handler. internal/test/clients/testdata/handlers.json has
// the rule as a table.

import { inspect } from "node:util";
import { Contender } from "./contender.js";
import { HoldLostError } from "./errors.js";
import { Gate, Turn } from "./gate.js";
import { Item, describeLoss } from "./hold.js";
import * as op from "./op.js";
import { Policy, type WorkerOptions, queueResource } from "./policy.js";
import type { Sessions } from "./session.js";
import { Scope, onAbort, sleep, until } from "./signals.js";

const pause = 1000; // before a job that cannot be delayed is released, so that it does not spin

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
  readonly #gate = new Gate();
  readonly #aborted: Scope; // interrupts the running jobs
  readonly #stopping: Scope; // interrupts only the takes
  #failure?: Failure; // that has ended a slot

  constructor(
    private readonly sessions: Sessions,
    queue: string,
    private readonly handle: (item: Item) => unknown,
    private readonly options: WorkerOptions & { signal?: AbortSignal },
  ) {
    if (typeof handle !== "function") throw new TypeError("the handler must be a function");
    if (/GeneratorFunction/.test(Object.prototype.toString.call(handle))) throw new TypeError("the handler must not be a generator function");
    this.#path = queueResource(queue);
    this.#policy = new Policy(queue, options);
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
    const items = this.#gate.items.filter((item) => item.valid);
    for (const item of items) this.#warn(`job ${item.id} did not finish within stopTimeoutMs`);
    this.#aborted.abort(reason);
    await Promise.allSettled(items.map((item) => item.release()));
  }

  async #slot(): Promise<void> {
    while (!this.#stopping.signal.aborted) {
      const turn = new Turn(this.#stopping.signal);
      try {
        turn.item = await this.#take(turn);
        if (turn.item) await this.#process(turn, turn.item);
      } catch (error) {
        this.#failure ??= { error };
        this.#stopping.abort();
      } finally {
        this.#gate.leave(turn);
      }
    }
  }

  /** Returns the next job, or undefined if the turn was interrupted first. */
  async #take(turn: Turn): Promise<Item | undefined> {
    const contender = new Contender(this.sessions, { path: this.#path, takesItem: true });
    const aborted = this.#aborted.signal;
    try {
      const grant = await this.#gate
        .enter(turn)
        .then(() => contender.acquire(Infinity, turn.signal))
        .catch((error: unknown) => {
          if (!turn.signal.aborted || aborted.aborted) throw error;
          return contender.collect(aborted); // releasing a job that was just claimed would cost it an attempt
        });
      if (grant) return new Item(contender, grant, aborted);
    } catch (error) {
      if (!aborted.aborted) throw error;
    } finally {
      if (!contender.grant) await contender.release();
    }
    return undefined;
  }

  async #process(turn: Turn, item: Item): Promise<void> {
    try {
      await item.run(async () => {
        if (this.#policy.runsAlone(item)) await this.#gate.isolate(turn, item);
        await this.#finish(item, await this.#call(item));
      });
    } catch (error) {
      if (this.#policy.plain && !item.lostWith(error)) throw error;
      this.#warn(`skipping an item: ${describeLoss(error)} (job ${item.id})`);
    }
  }

  async #call(item: Item): Promise<Failure | undefined> {
    const { handle } = this;
    try {
      if (item.attempt <= this.#policy.maxAttempts && item.valid && !item.signal.aborted) await handle(item);
      return undefined;
    } catch (error) {
      if (this.#policy.plain) throw error;
      return { error };
    }
  }

  /** Acknowledges, delays or moves a job whose handler has ended, or was not called. */
  async #finish(item: Item, failure: Failure | undefined): Promise<void> {
    await item.lastWrite?.catch(() => {}); // the handler may have left its ack or retry in flight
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
    } else if (attempt > maxAttempts) {
      this.#warn(`job ${id} has used its ${maxAttempts} attempts`);
      await this.#putBack(item);
    } else {
      this.#warn(`job ${id} failed at attempt ${attempt}: ${failure ? inspect(failure.error) : "its ack or retry did not succeed"}`);
      await this.#putBack(item);
    }
  }

  async #putBack(item: Item): Promise<void> {
    const { failedQueue, maxAttempts } = this.#policy;
    if (failedQueue && item.attempt >= maxAttempts) {
      const priority = /\/(\d{3})-[^/]*$/.exec(item.path)?.[1];
      try {
        await item.ack(op.enqueue(failedQueue, item.storedData, priority ? { priority: Number(priority) } : {}));
        return this.#warn(`job ${item.id} was moved to ${failedQueue}`);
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
