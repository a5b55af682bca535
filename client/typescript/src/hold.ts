import type { Contender } from "./contender.js";
import { HoldLostError, SessionExpiredError } from "./errors.js";
import type { Op } from "./op.js";
import { type Grant, type Sessions, validShare } from "./session.js";
import { Scope, sleep } from "./signals.js";
import { type Outcome, type Payload, type Result, fenceOf, outcomeOf, payloadOf } from "./values.js";

/** @internal */
export async function transact(
  sessions: Sessions,
  path: string,
  branches: Record<string, readonly Op[]>,
  signal?: AbortSignal,
  grant?: Grant,
): Promise<Outcome> {
  const body = JSON.stringify(Object.fromEntries(Object.entries(branches).map(([name, ops]) => [name, ops.map((op) => op.body)])));
  const needsSession = Object.values(branches).some((ops) => ops.some((op) => op.needsSession));
  const session = needsSession ? (grant?.session ?? (await sessions.get(false, signal))) : undefined;
  const headers = { ...session?.header, ...(grant && { "Coxswain-Hold": grant.token }) };
  const timeoutMinMs = grant && grant.session.ttlMs * validShare + 1000; // an outage must not fail the write while the hold lasts
  try {
    return outcomeOf((await sessions.transport.write({ method: "POST", path, body, headers, signal, timeoutMinMs })).body);
  } catch (error) {
    if (error instanceof Error && (error.cause ?? error) instanceof SessionExpiredError) session?.end("the session has expired");
    throw error;
  }
}

/**
 * A lock, leadership, permits or queue item that this client holds.
 *
 * The cluster grants it to nobody else while it is valid. A paused process can act on an old check,
 * so write with {@link commit}, and pass the {@link fence} to other systems.
 */
export class Hold {
  /** Exceeds the fence of every earlier holder. */
  readonly fence: bigint;
  /** The ephemeral node that represents the hold. Its czxid is the fence. */
  readonly node: string;
  /** Aborts with a HoldLostError when the hold ends, and also with the caller's signal. */
  readonly signal: AbortSignal;
  readonly #contender: Contender;
  readonly #grant: Grant;

  /** @internal */
  constructor(contender: Contender, grant: Grant, signal: AbortSignal) {
    [this.#contender, this.#grant, this.signal, this.fence] = [contender, grant, signal, fenceOf(grant.token)];
    this.node = decodeURIComponent(grant.token.slice(0, grant.token.lastIndexOf("@")));
  }

  /** Whether the hold is certain. It reads the clock, and never becomes true again. */
  get valid(): boolean {
    return this.#grant.valid();
  }

  /** Throws a HoldLostError unless the hold is valid. */
  check(): void {
    if (!this.valid) this.#grant.signal.throwIfAborted();
  }

  /** Sleeps, by default forever, and rejects as soon as {@link signal} aborts. */
  async sleep(ms = Infinity): Promise<void> {
    await sleep(ms, this.signal);
    this.check();
  }

  /** Applies ops atomically if the cluster confirms the hold. Otherwise it rejects with a HoldLostError. */
  commit(...ops: Op[]): Promise<Result[]> {
    return this.write("/v1/transactions", ops);
  }

  /** @internal */
  lostWith(error: unknown): boolean {
    return this.#grant.wasLost && error === this.#grant.signal.reason;
  }

  /** @internal */
  protected async write(path: string, ops: Op[]): Promise<Result[]> {
    this.check();
    try {
      return (await transact(this.#contender.sessions, path, { then: ops }, undefined, this.#grant)).results;
    } catch (error) {
      if (error instanceof HoldLostError) this.#grant.lose("its node was deleted");
      throw error;
    }
  }
}

/** A claimed queue item. Unless it is acknowledged, it returns to the queue. */
export class Item extends Hold implements Payload {
  readonly path: string;
  readonly data: Buffer;
  readonly text: string;
  /** Counts deliveries, from 1. An earlier one may have been partly processed. */
  readonly attempt: number;
  readonly #contender: Contender;
  readonly #grant: Grant;

  /** @internal */
  constructor(contender: Contender, grant: Grant, signal: AbortSignal) {
    super(contender, grant, signal);
    [this.#contender, this.#grant] = [contender, grant];
    ({ path: this.path, attempt: this.attempt } = contender.state);
    ({ data: this.data, text: this.text } = payloadOf(contender.state));
  }

  get acknowledged(): boolean {
    return this.#contender.state === undefined;
  }

  /** Removes the item and applies ops atomically, so that they take effect exactly once. */
  async ack(...ops: Op[]): Promise<Result[]> {
    this.#grant.ending = true;
    const results = await this.write(this.#contender.target.path + "/ack", ops).finally(() => (this.#grant.ending = false));
    this.#contender.state = undefined;
    this.#grant.end();
    return results;
  }
}

/**
 * Runs work while contender holds. It rejects with a HoldLostError if the work may not have been
 * exclusive, whatever the work threw in response to the hold's signal.
 *
 * @internal
 */
export async function holding<H extends Hold, T>(
  contender: Contender,
  Kind: new (contender: Contender, grant: Grant, signal: AbortSignal) => H,
  work: (hold: H) => T | Promise<T>,
  { timeoutMs, signal }: { timeoutMs?: number; signal?: AbortSignal },
): Promise<T> {
  let scope: Scope | undefined;
  try {
    const grant = await contender.acquire(timeoutMs, signal);
    scope = new Scope(grant.signal, signal);
    const hold = new Kind(contender, grant, scope.signal);
    let result: T;
    try {
      result = await work(hold);
    } catch (cause) {
      if (hold.valid || !contender.state || cause === grant.signal.reason) throw cause;
      throw Object.assign(grant.signal.reason as Error, { cause });
    }
    if (contender.state) hold.check();
    return result;
  } finally {
    await contender.release();
    scope?.detach();
  }
}
