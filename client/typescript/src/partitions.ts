// Owning partitions. The server computes the assignment, and each partition is an ordinary lock.

import { Contender, stepMin } from "./contender.js";
import { CoxswainError, WaitTimeoutError } from "./errors.js";
import { Hold, acquire, describeLoss } from "./hold.js";
import type { CallOptions } from "./options.js";
import { defaultStopTimeout, duration } from "./policy.js";
import { type Grant, type Sessions, poll } from "./session.js";
import { Scope, Slots, sleep } from "./signals.js";
import { recipeResource } from "./transport.js";
import { describe } from "./worker.js";

const retryPause = 1000;
const writesMax = 16; // acquisitions, and releases, at a time; each stores an idempotency key

/** Options for owning partitions. */
export interface PartitionOptions extends CallOptions {
  /** Once it aborts, the member leaves and its partitions are revoked. The call resolves when their work has ended. */
  stop?: AbortSignal;
  /** How long work may continue on a revoked partition before its `signal` aborts; by default 25 s. */
  stopTimeoutMs?: number;
}

/** A partition that this member owns. */
export class Partition extends Hold {
  readonly name: string;
  /** Aborts when the member must give it up, and also with `signal`. Unless the hold is lost, it remains valid until the work returns. */
  readonly revoked: AbortSignal;

  /** @internal */
  constructor(contender: Contender, grant: Grant, { name, revoked, cancelled }: Assignment) {
    super(contender, grant, cancelled.signal);
    const scope = new Scope(revoked.signal, this.signal);
    this.ended.addEventListener("abort", () => scope.detach());
    [this.name, this.revoked] = [name, scope.signal];
  }
}

interface Assignment {
  readonly name: string;
  readonly lock: string;
  readonly revoked: Scope;
  /** Aborts once it is revoked and no work is running, or that is overdue. */
  readonly cancelled: Scope;
  working: boolean;
}

/**
 * One call of ownPartitions.
 *
 * @internal
 */
export class Member {
  readonly #path: string;
  readonly #stopTimeoutMs: number;
  readonly #assigned = new Map<string, Assignment>();
  readonly #running = new Set<Promise<void>>();
  readonly #acquisitions = new Slots(writesMax);
  readonly #releases = new Slots(writesMax);
  #rejection?: string; // the code of the last one reported, until a lock is acquired

  constructor(
    private readonly sessions: Sessions,
    name: string,
    private readonly body: { member: string; partitions: string[] },
    private readonly work: (partition: Partition) => unknown,
    private readonly options: PartitionOptions,
  ) {
    if (typeof work !== "function") throw new TypeError("work must be a function");
    this.#path = recipeResource("partitions", name, false);
    this.#stopTimeoutMs = duration("stopTimeoutMs", options.stopTimeoutMs, 0, Infinity) ?? defaultStopTimeout;
  }

  async run(): Promise<void> {
    const { stop, signal } = this.options;
    const leaving = new Scope(signal, stop);
    try {
      while (!leaving.signal.aborted) await this.#join(leaving.signal);
    } catch (error) {
      if (!leaving.signal.aborted) throw error;
    } finally {
      leaving.detach();
    }
    signal?.throwIfAborted();
  }

  /** Takes part until the membership is lost or signal aborts, and then waits for all work. */
  async #join(signal: AbortSignal): Promise<void> {
    const contender = new Contender(this.sessions, { path: this.#path + "/join", body: Buffer.from(JSON.stringify(this.body)) });
    const membership = await acquire(contender, Hold, { signal });
    await this.#follow(membership.signal).catch(() => {}); // it throws when that signal aborts
    this.#assign(new Map());
    await Promise.all([contender.release(), ...this.#running]);
    if (!signal.aborted && this.sessions.transport.states.current !== "closed") this.#warn(`joining again: ${describeLoss(membership.signal.reason)}`);
  }

  async #follow(signal: AbortSignal): Promise<never> {
    const path = this.#path + "/assignment";
    for (;;) {
      const [began, body] = [performance.now(), JSON.stringify({ ...this.body, known: [...this.#assigned.keys()] })];
      try {
        const { partitions, locks } = (await this.sessions.transport.call({ method: "POST", path, body, waitMs: poll, persistent: true, signal })).body;
        const changed = this.#assign(new Map(partitions.map((name: string, i: number) => [name, locks[i]])));
        if (!changed) await sleep(began + stepMin - performance.now(), signal);
      } catch (error) {
        signal.throwIfAborted();
        this.#noteRejection(path, error);
        await sleep(retryPause, signal);
      }
    }
  }

  /** Reports whether the assignment has changed. */
  #assign(locks: ReadonlyMap<string, string>): boolean {
    const [before, now] = [new Set(this.#assigned.keys()), new Set(locks.keys())];
    for (const name of before.difference(now)) {
      this.#revoke(this.#assigned.get(name)!);
      this.#assigned.delete(name);
    }
    for (const name of now.difference(before)) {
      const assignment = { name, lock: locks.get(name)!, revoked: new Scope(), cancelled: new Scope(this.options.signal), working: false };
      this.#assigned.set(name, assignment);
      const owning = this.#keepOwning(assignment).finally(() => this.#running.delete(owning));
      this.#running.add(owning);
    }
    return before.symmetricDifference(now).size > 0;
  }

  #revoke({ name, revoked, cancelled, working }: Assignment): void {
    const overdue = () => {
      const error = new CoxswainError(`the work on partition ${JSON.stringify(name)} did not end within stopTimeoutMs`);
      this.#warn(error.message);
      cancelled.abort(error);
    };
    revoked.abort();
    if (working) sleep(this.#stopTimeoutMs, cancelled.signal).then(overdue, () => {});
    else cancelled.abort();
  }

  async #keepOwning(assignment: Assignment): Promise<void> {
    const { name, lock, revoked, cancelled } = assignment;
    const target = { path: recipeResource("locks", lock), releases: this.#releases };
    while (!cancelled.signal.aborted) {
      const contender = new Contender(this.sessions, target);
      let partition: Partition | undefined;
      try {
        // The server offers only partitions whose locks are free.
        const grant = await this.#acquisitions.run(cancelled.signal, () => contender.acquire(0, cancelled.signal));
        partition = new Partition(contender, grant, assignment);
        await partition.run((held) => this.#workOn(assignment, held));
      } catch (error) {
        const expected = revoked.signal.aborted && [revoked.signal, cancelled.signal, partition?.signal].some((signal) => isCausedBy(error, signal));
        if (partition && !expected) this.#warn(`the work on partition ${JSON.stringify(name)} has failed: ${describe(error)}`);
        if (!partition && !cancelled.signal.aborted) this.#noteRejection(target.path, error);
        await contender.release();
      }
      await sleep(retryPause, cancelled.signal).catch(() => {});
    }
    cancelled.detach();
  }

  async #workOn(assignment: Assignment, partition: Partition): Promise<void> {
    partition.signal.throwIfAborted();
    this.#rejection = undefined;
    assignment.working = true;
    try {
      await this.work(partition);
    } finally {
      assignment.working = false;
      if (assignment.revoked.signal.aborted) assignment.cancelled.abort();
    }
    await sleep(Infinity, partition.revoked).catch(() => {}); // keep it without calling work again
  }

  /** Reports once what each of a thousand partitions may run into every second. */
  #noteRejection(path: string, error: unknown): void {
    const { code } = error as CoxswainError;
    if (code === this.#rejection || error instanceof WaitTimeoutError) return;
    this.#rejection = code;
    this.#warn(`cannot use ${path} yet, and will keep trying: ${error}`);
  }

  #warn(message: string): void {
    this.sessions.transport.settings.warn(message);
  }
}

/** Node's own functions wrap a signal's reason in an AbortError. */
function isCausedBy(error: unknown, signal?: AbortSignal): boolean {
  return Boolean(signal?.aborted) && (error === signal!.reason || (error instanceof Error && error.cause === signal!.reason));
}
