// Waiting for a lock, leadership, permits or a queue item, and giving it up.

import { AuthFailedError, HoldLostError, SessionExpiredError, UnavailableError, WaitTimeoutError } from "./errors.js";
import * as op from "./op.js";
import { hasCode } from "./problem.js";
import { type Grant, type Session, type Sessions, poll, releaseWait, validShare } from "./session.js";
import { Scope, type Slots, atMost, sleep } from "./signals.js";
import type { History, Query, Request } from "./transport.js";
import type { Json } from "./values.js";

export const stepMin = 250; // between requests, when a server at its limit does not let them wait
export const lastAttempt = 5000; // beyond a timeout, for the response that says whether the wait succeeded
export const [retryMin, retryMax] = [200, 5000]; // between attempts to remove a node, while the cluster rejects them
export const timing = { longWait: poll - 1000 }; // a waiter looks for a deadlock when its first full poll returns

export interface Target {
  path: string;
  query?: Query;
  body?: Uint8Array;
  takesItem?: boolean;
  /** Where its item moves if it fails. */
  failedQueue?: string;
  /** Limits how many contenders remove their nodes at a time. */
  releases?: Slots;
}

/** One attempt to acquire something. Call release after acquire, however that ends. */
export class Contender {
  /** The last response: a ticket, a claimed item, or undefined if the session has no node here. */
  state: Json;
  grant?: Grant;
  acknowledged = false;
  #session?: Session;
  #unsettled?: { request: Request; history: History; done: () => void; mayHaveApplied: boolean }; // with an unknown outcome
  #removal?: Promise<void>; // the first attempt
  #gaveBack = false;

  constructor(
    readonly sessions: Sessions,
    readonly target: Target,
  ) {}

  /** Waits up to timeoutMs for the hold. */
  async acquire(timeoutMs = Infinity, signal?: AbortSignal): Promise<Grant> {
    if (!(timeoutMs >= 0)) throw new RangeError(`timeoutMs must not be negative, not ${timeoutMs}`);
    const started = performance.now();
    const deadline = started + timeoutMs;
    let checkAt = this.target.takesItem ? Infinity : started + timing.longWait;
    const scope = new Scope(signal);
    const unavailable = () => new UnavailableError(`gave up waiting for ${this.target.path}; last error: ${this.sessions.transport.lastFailure}`);
    const stop = scope.abortAfter(timeoutMs + lastAttempt, unavailable);
    try {
      for (;;) {
        await this.sessions.transport.pacer.turn();
        const began = performance.now();
        const grant = await this.#step(Math.min(Math.max(deadline - began, 0), poll), scope.signal);
        if (grant) return this.#keep(grant);
        if (this.#session && performance.now() >= deadline) break;
        if (performance.now() >= checkAt) {
          checkAt = Infinity;
          this.#warnOfOwnHolds(started);
        }
        await sleep(Math.min(began + stepMin, deadline) - performance.now(), scope.signal);
      }
    } finally {
      stop();
      scope.detach();
    }
    throw new WaitTimeoutError(`${this.target.path} did not become available within ${timeoutMs} ms`);
  }

  /** Takes over an item that a worker's batch request has claimed. */
  async adopt(session: Session, state: Json): Promise<Grant> {
    [this.#session, this.state] = [session, state];
    const grant = await session.grant(state.hold);
    grant.isJob = true;
    return this.#keep(grant);
  }

  /** Records that a write has ended the claim on its item, so that there is nothing to release. */
  forget(acknowledged: boolean): void {
    this.grant?.confirmEnd();
    [this.grant, this.state, this.acknowledged] = [undefined, undefined, acknowledged];
  }

  #keep(grant: Grant): Grant {
    this.grant = grant;
    grant.resource = this.target.path;
    grant.onLoss = () => this.#abandon(grant).catch(() => {}); // it throws when the session ends
    return grant;
  }

  /** Reports a possible deadlock once. A hold granted after started shows that the queue advances. */
  #warnOfOwnHolds(started: number): void {
    const own = [...(this.#session?.grants ?? [])].filter(({ resource }) => resource === this.target.path);
    if (!own[0] || own.some(({ since, reported }) => since > started || reported)) return;
    own[0].reported = true;
    this.sessions.transport.settings.warn(
      `still waiting for a lock that this client holds as ${own[0].node}; ` +
        "if the holder waits for this caller, pass its hold instead of locking again",
    );
  }

  /**
   * Removes the node of a lost hold, which a surviving session would keep until it is released. The
   * holder first gets the rest of the TTL to stop, as it does before the server expires a session.
   */
  async #abandon(grant: Grant): Promise<void> {
    const { ttlMs, ended } = grant.session;
    do {
      await sleep(ttlMs * (1 - validShare), ended);
    } while (grant.ending); // a write in flight may yet confirm the hold
    await this.release();
  }

  async #step(waitMs: number, signal: AbortSignal): Promise<Grant | undefined> {
    signal.throwIfAborted();
    if (!this.#session || this.#session.ended.aborted) [this.#session, this.state] = [await this.sessions.get(true, signal), undefined];
    const { path, query, body, takesItem } = this.target;
    const request: Request = { method: "POST", path: takesItem ? path + "/take" : path, persistent: true };
    if (!takesItem) Object.assign(request, this.state ? { query: { ticket: this.state.ticket } } : { query: { ...query, ticket: "new" }, body });
    const history = { sent: false, uncertain: false };
    const unsettled = { request, history, done: this.sessions.transport.number(request), mayHaveApplied: false };
    this.#unsettled = unsettled;
    try {
      const onUncertain = () => (unsettled.mayHaveApplied = true);
      if (!(await this.#settle(this.#session, { ...request, history, waitMs, signal, onUncertain }))) {
        await this.#session.call({ method: "PUT", path: "/v1/session", persistent: true, signal }); // has it expired?
        throw Object.assign(new HoldLostError(`stopped waiting for ${path}: the waiter's node was deleted`), { code: "Lost" });
      }
      return this.state?.hold ? await this.#session.grant(this.state.hold, signal) : undefined;
    } catch (error) {
      if (!(error instanceof SessionExpiredError)) throw error;
      this.#session = undefined; // queue again in a new one
      return undefined;
    }
  }

  /** Sends request and stores its result. Reports false if the contender's node was deleted. */
  async #settle(session: Session, request: Request): Promise<boolean> {
    try {
      this.state = (await session.call(request)).body;
    } catch (error) {
      if (error instanceof SessionExpiredError) this.#settled();
      if (!hasCode(error, "Lost")) throw error; // release repeats the request, in case an attempt was applied
      this.state = undefined;
      this.#settled();
      return false;
    }
    this.#settled();
    return true;
  }

  #settled(): void {
    this.#unsettled?.done();
    this.#unsettled = undefined;
  }

  /** Removes this contender's node. If it was granted and is gone, the grant counts as lost. */
  async release(): Promise<void> {
    this.grant?.valid(); // notices a lapse
    this.grant?.end();
    if (!this.#session || this.#session.ended.aborted || !(this.state ?? this.#unsettled)) return;
    const remove = this.#remove.bind(this, this.#session);
    this.#removal ??= this.target.releases?.run(undefined, remove) ?? remove();
    await atMost(releaseWait, this.#removal);
  }

  async #remove(session: Session): Promise<void> {
    const obstacle = await this.#tryRemoving(session);
    if (!obstacle) return;
    session.transport.settings.warn(`cannot release ${this.target.path} yet, and will keep trying: ${obstacle}`);
    this.#keepRemoving(session).catch(() => {}); // it throws when the session ends
  }

  /** Retries while the session lives, because a forgotten node would hold its lock for nobody. */
  async #keepRemoving(session: Session): Promise<void> {
    let pause = retryMin;
    do {
      await sleep(pause, session.ended);
      pause = Math.min(2 * pause, retryMax);
    } while (await this.#tryRemoving(session));
  }

  /** Returns undefined if the cluster confirms that no node is left, and otherwise the obstacle. */
  async #tryRemoving(session: Session): Promise<unknown> {
    let obstacle = await this.#resolve(session).catch((error: unknown) => error);
    try {
      await this.#deleteNode(session); // a ticket that is already known can be deleted in any case
    } catch (error) {
      if (!hasCode(error, "NotHeld", "HoldLost")) obstacle = error;
    }
    return session.ended.aborted ? undefined : obstacle;
  }

  async #deleteNode(session: Session): Promise<void> {
    // Only the first attempt can tell a lost hold from one that an earlier attempt has released.
    const grant = this.#gaveBack ? undefined : this.grant;
    this.#gaveBack = true;
    const rejected = grant && (await this.#giveBack(session, grant));
    if (this.state) await this.#leave(session, rejected ? grant : undefined);
  }

  /**
   * Ends a hold with a write whose result is recorded. The route for tickets is not enough: after a
   * lost response, its NotHeld may mean that the first attempt succeeded or that the hold was gone. It
   * is still needed for the extra node of a compatible lock, and if the cluster cannot store the result.
   * Reports whether the write certainly did nothing.
   */
  async #giveBack(session: Session, grant: Grant): Promise<boolean> {
    const operation = this.target.query?.compatible ? op.check : op.delete;
    const body = JSON.stringify({ then: [operation(grant.node, { czxid: grant.fence }).body] });
    let uncertain = false;
    const request: Request = { method: "POST", path: "/v1/transactions", body, persistent: true, releases: true, hasFallback: true };
    request.onUncertain = () => (uncertain = true);
    const done = session.transport.number(request);
    try {
      await session.call(request);
      if (operation === op.delete) this.state = undefined;
      return false;
    } catch (error) {
      // Another request may be the first to learn of an expiry, which then aborts this one.
      if (error instanceof SessionExpiredError && session.transport.states.current !== "closed") grant.refute("the session has expired");
      if (hasCode(error, "NoNode", "Mismatch")) {
        grant.refute("its node was deleted");
        this.state = undefined;
      }
      return operation === op.check || !uncertain;
    } finally {
      done();
    }
  }

  /** Removes the node without an idempotency key. If it was gone before, unchecked is lost. */
  async #leave(session: Session, unchecked?: Grant): Promise<void> {
    const { path, takesItem } = this.target;
    const request: Request = takesItem
      ? { method: "POST", path: path + "/release", headers: { "Coxswain-Hold": this.state.hold } }
      : { method: "DELETE", path, query: { ticket: this.state.ticket } };
    let uncertain = false;
    try {
      await session.call({ ...request, persistent: true, releases: true, onUncertain: () => (uncertain = true) });
    } catch (error) {
      if (!uncertain && hasCode(error, "NotHeld", "HoldLost", "SessionExpired")) unchecked?.refute("its node was deleted");
      throw error;
    }
  }

  /** Learns what an interrupted request did, or throws an error that leaves that open. */
  async #resolve(session: Session): Promise<void> {
    if (!this.#unsettled) return;
    const { request, history, mayHaveApplied } = this.#unsettled;
    // A replay would claim an item, and so use up one of its attempts.
    if (!(this.target.takesItem ? mayHaveApplied : history.sent)) return this.#settled();
    try {
      await this.#settle(session, { ...request, history, replaysWait: true, releases: true });
    } catch (error) {
      if (history.uncertain || error instanceof SessionExpiredError || error instanceof AuthFailedError) throw error;
      this.#settled();
    }
  }
}
