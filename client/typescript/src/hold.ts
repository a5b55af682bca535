import { AsyncLocalStorage } from "node:async_hooks";
import type { Contender } from "./contender.js";
import { HoldLostError, OutcomeUnknownError } from "./errors.js";
import type { Op } from "./op.js";
import { afterBlock } from "./outcomes.js";
import { type Grant, type Session, type Sessions, isExpiry, validShare } from "./session.js";
import { Scope, onAbort, sleep } from "./signals.js";
import { type Json, type Outcome, type Result, outcomeOf, parseOutcome } from "./values.js";

/**
 * A hold's callback. Timers and promises that it creates inherit it, so it drops the grant when it ends.
 * Jobs that each schedule the next would otherwise form an endless chain.
 */
interface Block {
  grant?: Grant;
}

/** The holds whose callbacks contain the current code. */
const enclosing = new AsyncLocalStorage<readonly Block[]>();

/**
 * Returns a timeout with which an outage does not fail a write while the session's holds last.
 *
 * @internal
 */
export function holderTimeout(session: Session): number {
  return session.ttlMs * validShare + 1000;
}

/**
 * Makes a write require the hold.
 *
 * @internal
 */
export function guarded(grant: Grant): { headers: Record<string, string>; timeoutMinMs: number; outlastsThrottling: boolean } {
  return { headers: { "Coxswain-Hold": grant.token }, timeoutMinMs: holderTimeout(grant.session), outlastsThrottling: grant.isJob && grant.ending };
}

function bodyOf(op: Op): Op["body"] {
  if (Array.isArray(op)) throw new TypeError("want an operation, not an array; commit and ack take separate arguments, as in ...ops");
  return op.body;
}

/** @internal */
export async function transact(...parameters: Parameters<typeof postOperations>): Promise<Outcome> {
  return outcomeOf(await postOperations(...parameters));
}

/**
 * Like transact, but returns the whole response.
 *
 * @internal
 */
export async function postOperations(
  sessions: Sessions,
  path: string,
  branches: Record<string, readonly Op[]>,
  signal?: AbortSignal,
  grant?: Grant,
  fields?: object,
): Promise<Json> {
  const body = JSON.stringify({ ...Object.fromEntries(Object.entries(branches).map(([name, ops]) => [name, ops.map(bodyOf)])), ...fields });
  const needsSession = Object.values(branches).some((ops) => ops.some((op) => op.needsSession));
  const session = needsSession ? (grant?.session ?? (await sessions.get(false, signal))) : undefined;
  const guard = grant && guarded(grant);
  const headers = { ...session?.header, ...guard?.headers };
  try {
    return (await sessions.transport.write({ method: "POST", path, body, ...guard, headers, signal, parse: parseOutcome })).body;
  } catch (error) {
    if (isExpiry(error)) session?.end("the session has expired");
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
  readonly #contender: Contender;
  readonly #grant: Grant;
  readonly #callerSignal?: AbortSignal;
  readonly #outer = (enclosing.getStore() ?? []).filter(({ grant }) => grant && (grant.loss || !grant.ended));
  #createdScope?: Scope;
  #released?: Promise<void>;
  #releasing?: Error;
  /** @internal */
  endedByWrite = false;
  /**
   * The latest write that was to end the hold, whatever its outcome.
   *
   * @internal
   */
  lastWrite?: Promise<unknown>;

  /** @internal */
  constructor(contender: Contender, grant: Grant, signal?: AbortSignal) {
    this.#contender = contender;
    this.#grant = grant;
    this.#callerSignal = signal;
    this.fence = grant.fence;
    this.node = grant.node;
  }

  /** Aborts with a HoldLostError when the hold ends, and also with the caller's signal. */
  get signal(): AbortSignal {
    return this.#scope.signal;
  }

  get #scope(): Scope {
    if (this.#createdScope) return this.#createdScope;
    const scope = new Scope(this.#grant.signal, this.#callerSignal);
    onAbort(this.#grant.signal, () => scope.detach());
    return (this.#createdScope = scope);
  }

  /** Whether the hold is certain. It reads the clock, and never becomes true again. */
  get valid(): boolean {
    return this.#grant.valid() && !this.#releasing;
  }

  /** Throws a HoldLostError unless the hold is valid. */
  check(): void {
    this.checkGrant();
    if (this.#releasing) throw this.#releasing;
  }

  /** Sleeps, by default forever, and rejects as soon as {@link signal} aborts. */
  async sleep(ms = Infinity): Promise<void> {
    await sleep(ms, this.signal);
    this.check();
  }

  /**
   * Applies ops atomically if the cluster confirms the hold. Otherwise it rejects with a HoldLostError.
   * Deleting the hold's node this way ends the hold, and is no loss.
   */
  async commit(...ops: Op[]): Promise<Result[]> {
    const send = (grant: Grant) => transact(this.#contender.sessions, "/v1/transactions", { then: ops }, undefined, grant);
    const last = ops.some((op) => deletes(op, this.node));
    return (await (last ? this.writeLast(send, ops) : this.#write(send, ops))).results;
  }

  /** Gives up the hold, and rejects with a HoldLostError if it had been lost. It is safe to repeat. */
  async release(): Promise<void> {
    await this.#end();
    const error = this.#verdict();
    if (error) throw error;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /**
   * Runs work and releases. If the hold was lost first, that replaces whatever work threw in response
   * to the signal, unless it is an unknown outcome.
   *
   * @internal
   */
  async run<T>(work: (hold: this) => T | Promise<T>): Promise<T> {
    let result: T;
    try {
      result = await this.enter(work);
    } catch (thrown) {
      const wasValid = this.#grant.valid();
      await this.#end();
      throw (!wasValid && this.#verdict(thrown)) || this.#passOn(thrown);
    }
    await this.release();
    return result;
  }

  /**
   * Runs work as this hold's callback, without releasing.
   *
   * @internal
   */
  async enter<T>(work: (hold: this) => T | Promise<T>): Promise<T> {
    const block: Block = { grant: this.#grant };
    try {
      return await enclosing.run([...this.#outer, block], work, this);
    } finally {
      block.grant = undefined;
    }
  }

  /**
   * Runs work under a hold that an enclosing call releases.
   *
   * @internal
   */
  async reenter<T>(work: (hold: this) => T | Promise<T>): Promise<T> {
    this.checkGrant();
    const result = await work(this);
    if (!this.#grant.valid() && !this.endedByWrite) throw this.#verdict() ?? this.#grant.signal.reason;
    return result;
  }

  /**
   * Like {@link signal}, but ignores the caller's signal.
   *
   * @internal
   */
  get ended(): AbortSignal {
    return this.#grant.signal;
  }

  /**
   * Makes {@link signal}, {@link valid} and {@link check} report the end. Running calls can still commit.
   *
   * @internal
   */
  announceRelease(): void {
    this.#releasing = this.#grant.error("its callback has ended");
    this.#scope.abort(this.#releasing);
  }

  /** @internal */
  checkGrant(): void {
    if (!this.#grant.valid()) this.#grant.signal.throwIfAborted();
  }

  /** @internal */
  get released(): boolean {
    return this.#released !== undefined;
  }

  /** @internal */
  lostWith(error: unknown): boolean {
    return this.#grant.loss !== undefined && (error === this.#grant.loss || isUnknown(error));
  }

  /**
   * Makes a write that deletes the hold's node.
   *
   * @internal
   */
  protected writeLast<T>(send: (grant: Grant) => Promise<T>, ops: Op[]): Promise<T> {
    const write = this.#writeAndEnd(send, ops);
    this.lastWrite = write;
    return write;
  }

  async #writeAndEnd<T>(send: (grant: Grant) => Promise<T>, ops: Op[]): Promise<T> {
    this.#grant.ending = true;
    const results = await this.#write(send, ops).finally(() => (this.#grant.ending = false));
    this.endedByWrite = true;
    this.#contender.grant = undefined; // so the release does not expect the node
    this.#grant.confirmEnd();
    return results;
  }

  async #write<T>(send: (grant: Grant) => Promise<T>, ops: Op[]): Promise<T> {
    const grant = this.#grant;
    this.checkGrant();
    const blocks = [...this.#outer, ...(enclosing.getStore() ?? [])];
    const involved = new Set([grant, ...blocks.flatMap((block) => block.grant ?? [])]);
    for (const each of involved) each.unsettled++;
    try {
      const results = await send(grant);
      for (const each of involved) {
        each.unsettled--;
        if (ops.length > 0) each.commits++;
      }
      return results;
    } catch (error) {
      if (!(error instanceof OutcomeUnknownError)) {
        for (const each of involved) each.unsettled--;
      }
      if (error instanceof HoldLostError) {
        error.commits = grant.commits;
        grant.lose("its node was deleted");
      }
      throw error;
    }
  }

  #end(): Promise<void> {
    this.#released ??= this.#contender.release();
    return this.#released;
  }

  /** Adds this hold's writes to the loss of a nested hold, which ends this work too. */
  #passOn(thrown: unknown): unknown {
    if (!(thrown instanceof HoldLostError) || isUnknown(thrown)) return thrown;
    thrown.commits = Math.max(thrown.commits, this.#grant.commits);
    if (this.#grant.unsettled === 0) return thrown;
    return new OutcomeUnknownError(`a write may have been applied, and ${thrown.message}`, { cause: thrown });
  }

  /** Returns the error that must replace the result of the work, or what it threw. */
  #verdict(thrown?: unknown): Error | undefined {
    const { loss, unsettled, commits } = this.#grant;
    const verdict = afterBlock(loss !== undefined, unsettled > 0, isUnknown(thrown));
    if (!loss || verdict === "keep") return undefined;
    if (thrown !== undefined && thrown !== loss) loss.cause = thrown;
    loss.commits = commits;
    return verdict === "lost" ? loss : new OutcomeUnknownError(`a write may have been applied, and ${loss.message}`, { cause: loss });
  }
}

/** @internal */
export function describeLoss(error: unknown): string {
  const { message, cause } = error as Error;
  return `${message}${cause ? ` (the work failed with ${cause})` : ""}`;
}

function deletes(op: Op, node: string): boolean {
  const target = (bodyOf(op) as { delete?: { path: string; recursive?: boolean } }).delete;
  if (!target) return false;
  return target.path === node || (Boolean(target.recursive) && node.startsWith(target.path.replace(/\/?$/, "/")));
}

/** Reports whether error is an OutcomeUnknownError or wraps one. */
function isUnknown(error: unknown, seen = new Set<unknown>()): boolean {
  if (!(error instanceof Error) || seen.has(error)) return false;
  seen.add(error);
  const wrapped: unknown[] = error instanceof AggregateError ? [error.cause, ...error.errors] : [error.cause];
  return error instanceof OutcomeUnknownError || wrapped.some((inner) => isUnknown(inner, seen));
}

/** @internal */
export async function acquire<H extends Hold>(
  contender: Contender,
  Kind: new (contender: Contender, grant: Grant, signal?: AbortSignal) => H,
  { timeoutMs, signal }: { timeoutMs?: number; signal?: AbortSignal },
): Promise<H> {
  try {
    return new Kind(contender, await contender.acquire(timeoutMs, signal), signal);
  } catch (error) {
    await contender.release();
    throw error;
  }
}
