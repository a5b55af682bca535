// The session, and the validity of what it holds.

import { hostname } from "node:os";
import { basename } from "node:path";
import { Enqueuer } from "./enqueuer.js";
import { ClosedError, HoldLostError, SessionExpiredError } from "./errors.js";
import type { Lane } from "./exchange.js";
import { type Instant, Scope, atMost, sleep, until } from "./signals.js";
import type { Request, Transport } from "./transport.js";
import { type Json, fenceOf, hex } from "./values.js";

/** The share of the TTL for which holds are valid. The rest allows for clock drift. */
export const validShare = 7 / 8;
const watchDelay = 250; // before new holds are watched, so that short ones cost no request
const checkInterval = 1000; // for the nodes that awaitDeletion is given
const holdsPerPoll = 500; // few enough for the server to check within a fraction of a second
const nameBytesMax = 128;
/** The longest wait of one request. */
export const poll = 20_000;
/** How long a release delays its caller. It then continues in the background. */
export const releaseWait = 5000;

/** Something that a session holds. Once it has ended, it never becomes valid again. */
export class Grant {
  ended = false;
  /** Called when it ends by a loss. */
  onLoss?: () => void;
  readonly node: string;
  readonly fence: bigint;
  readonly since = performance.now();
  /** The URL path through which it was acquired. */
  resource?: string;
  /** A warning has named it as the cause of a long wait. */
  reported = false;
  /** Set if it was lost rather than released. */
  loss?: HoldLostError;
  /** Those that were applied, also through nested holds. */
  commits = 0;
  /** Writes that are in flight, or whose outcome is unknown. */
  unsettled = 0;
  /** Its holder is deleting the node, which is no loss. */
  ending = false;
  /** It belongs to a worker, whose last write must outlast throttling. */
  isJob = false;
  #scope?: Scope;
  #reason = ""; // why it has ended, unless it was lost

  constructor(
    readonly session: Session,
    readonly token: string,
  ) {
    this.node = decodeURIComponent(token.slice(0, token.lastIndexOf("@")));
    this.fence = fenceOf(token);
  }

  /** Aborts when it ends. It is created on demand, because a signal and its reason cost more than a short job. */
  get signal(): AbortSignal {
    this.#scope ??= new Scope();
    if (this.ended) this.#abort();
    return this.#scope.signal;
  }

  /** Reads the clock rather than trust a timer, which a blocked event loop delays. */
  valid(): boolean {
    if (this.session.remaining() <= 0) this.lose("the session was not renewed in time");
    return !this.ended;
  }

  lose(reason: string): void {
    if (this.ended) return;
    this.refute(reason);
    this.end();
  }

  /** Records a loss, also one that only the release has found. */
  refute(reason: string): void {
    this.loss ??= this.error(reason);
  }

  end(reason = "it was released"): void {
    this.session.forget(this);
    if (this.ended) return;
    this.ended = true;
    this.#reason = reason;
    if (this.loss) this.onLoss?.();
    this.onLoss = undefined;
    this.#abort();
  }

  /** Ends it after a write that has deleted its node. The cluster has then confirmed the hold up to its end. */
  confirmEnd(): void {
    this.loss = undefined;
    this.end();
  }

  #abort(): void {
    if (this.#scope?.signal.aborted === false) this.#scope.abort(this.loss ?? this.error(this.#reason));
  }

  error(reason: string): HoldLostError {
    const error = new HoldLostError(`${this.token} is no longer held: ${reason}`);
    error.commits = this.commits;
    return error;
  }
}

export class Session {
  readonly grants = new Set<Grant>();
  readonly header: Record<string, string>;
  readonly #ending = new Scope();
  readonly ended: AbortSignal = this.#ending.signal;
  #renewed: Instant; // when the last confirmed renewal was sent
  readonly #unwatched = new Set<Grant>();
  readonly #checked = new Set<Grant>();
  #watchTimer?: NodeJS.Timeout;

  constructor(
    readonly transport: Transport,
    secret: string,
    readonly ttlMs: number,
    renewed: Instant,
  ) {
    this.header = { "Coxswain-Session": secret };
    this.#renewed = renewed;
    for (const loop of [this.#keepRenewing(), this.#expire(), this.#keepChecking()]) loop.catch(() => {}); // they throw when the session ends
  }

  remaining(): number {
    return this.ttlMs * validShare - this.#renewed.elapsed();
  }

  /** Whether the periodic renewal is due or unconfirmed, so that blocking the event loop now could lose the holds. */
  get overdue(): boolean {
    return this.#untilRenewal() <= 0;
  }

  /** Resolves once a renewal has been confirmed or has failed. */
  async catchUp(): Promise<void> {
    await this.#renew([], "urgent").catch(() => {}); // the periodic renewal reports the same errors
  }

  /** Tracks a hold that the server has granted. The response may be older than the TTL. */
  async grant(token: string, signal?: AbortSignal): Promise<Grant> {
    while (this.remaining() <= 0) await until(this.#renew(), signal);
    this.ended.throwIfAborted();
    const grant = new Grant(this, token);
    this.grants.add(grant);
    this.#watchSoon([grant]);
    return grant;
  }

  forget(grant: Grant): void {
    this.grants.delete(grant);
    this.#unwatched.delete(grant);
  }

  /**
   * Resolves soon after a node is deleted, or rejects when the session ends. All such nodes share a
   * periodic request, so they use no stream and no watch.
   */
  async awaitDeletion(path: string, czxid: bigint, signal: AbortSignal): Promise<void> {
    const node = new Grant(this, `${encodeURI(path)}@${hex(czxid)}`);
    const scope = new Scope(node.signal, this.ended, signal);
    this.#checked.add(node);
    try {
      await sleep(Infinity, scope.signal);
    } catch (error) {
      if (error !== node.loss) throw error;
    } finally {
      this.#checked.delete(node);
      scope.detach();
    }
  }

  /** Stops renewing, so that the server deletes whatever the session still owns. */
  end(reason: string): void {
    if (!this.ended.aborted) this.transport.states.enter("lost");
    this.#ending.abort(new SessionExpiredError(reason));
    clearTimeout(this.#watchTimer);
    for (const grant of this.grants) grant.lose(reason);
  }

  /** Sends a request in this session. It fails with SessionExpiredError when the session ends. */
  async call(request: Request): Promise<{ body: Json; sent: Instant }> {
    const scope = request.signal && new Scope(request.signal, this.ended);
    try {
      return await this.transport.call({ ...request, headers: { ...request.headers, ...this.header }, signal: scope?.signal ?? this.ended });
    } catch (error) {
      if (isExpiry(error)) this.end("the session has expired");
      throw error;
    } finally {
      scope?.detach();
    }
  }

  /** Renews the session, and then checks grants, waiting up to waitMs for a loss. */
  async #renew(grants: Grant[] = [], lane: Lane = "short", waitMs = 0): Promise<void> {
    const attemptMs = Math.min(Math.max(this.ttlMs / 5, 500), 5000); // three attempts fit
    const purpose = grants.length > 0 ? { body: JSON.stringify({ holds: grants.map((grant) => grant.token) }), waitMs } : { attemptMs };
    const reply = await this.call({ method: "PUT", path: "/v1/session", persistent: true, lane, ...purpose });
    this.#checkLapse();
    if (reply.sent.elapsed() < this.#renewed.elapsed()) this.#renewed = reply.sent;
    const lost = new Set<string>(reply.body.lost);
    for (const grant of grants) if (lost.has(grant.token) && !grant.ending) grant.lose("its node was deleted");
  }

  #checkLapse(): void {
    if (this.remaining() <= 0) for (const grant of this.grants) grant.valid();
  }

  #untilRenewal(): number {
    return this.ttlMs / 3 - this.#renewed.elapsed();
  }

  async #keepRenewing(): Promise<never> {
    for (;;) {
      await sleep(this.#untilRenewal(), this.ended);
      try {
        await this.#renew([], "urgent");
      } catch (error) {
        this.ended.throwIfAborted();
        this.transport.settings.warn(`cannot renew the session: ${error}`);
        await sleep(this.ttlMs / 10, this.ended);
      }
    }
  }

  async #expire(): Promise<never> {
    for (let lapsed = false; ; ) {
      this.#checkLapse();
      const remaining = this.remaining();
      if (remaining <= 0 && !lapsed) this.transport.states.enter("lost");
      lapsed = remaining <= 0;
      await sleep(remaining > 0 ? Math.min(remaining, 1000) : 100, this.ended); // timers ignore suspension
    }
  }

  async #keepChecking(): Promise<never> {
    for (;;) {
      await sleep(checkInterval, this.ended);
      const nodes = [...this.#checked];
      while (nodes.length > 0) await this.#renew(nodes.splice(0, holdsPerPoll)).catch(ignore); // renewals report the same errors
    }
  }

  /** Keeps each hold in one open request. Restarting requests for new holds could starve them. */
  #watchSoon(grants: Grant[]): void {
    if (this.ended.aborted) return;
    for (const grant of grants) this.#unwatched.add(grant);
    this.#watchTimer ??= setTimeout(() => {
      this.#watchTimer = undefined;
      const held = [...this.#unwatched].filter((grant) => this.grants.has(grant));
      this.#unwatched.clear();
      while (held.length > 0) {
        const batch = held.splice(0, holdsPerPoll);
        const again = () => this.#watchSoon(batch); // renewals report the same errors
        this.#renew(batch, "short", poll).then(again, again);
      }
    }, watchDelay);
  }
}

/** Opens a session when one is needed, and another after it has ended. */
export class Sessions {
  readonly enqueuer: Enqueuer;
  #current?: Session;
  #opening?: Promise<Session>;
  #closing = false;

  constructor(readonly transport: Transport) {
    this.enqueuer = new Enqueuer(transport);
  }

  async get(persistent: boolean, signal?: AbortSignal): Promise<Session> {
    for (;;) {
      if (this.#closing) throw new ClosedError("the client is closed");
      if (this.#current && !this.#current.ended.aborted) return this.#current;
      this.#opening ??= this.#open().finally(() => (this.#opening = undefined));
      try {
        await until(this.#opening, signal);
      } catch (error) {
        signal?.throwIfAborted(); // its reason may look like an outage
        if (!(persistent && this.transport.outage(error))) throw error;
      }
    }
  }

  async #open(): Promise<Session> {
    const { ttlMs, name = defaultName() } = this.transport.settings;
    const query = { ttl: `${Math.round(ttlMs)}ms`, name: cut(name, nameBytesMax) };
    const { body, sent } = await this.transport.call({ method: "POST", path: "/v1/sessions", query, lane: "urgent" });
    this.#current = new Session(this.transport, body.session, body.ttl_ms, sent);
    if (this.#closing) this.#current.end("the client was closed");
    return this.#current;
  }

  /** Ends the session, which frees its locks at once if a server is reachable. */
  async close(): Promise<void> {
    this.#closing = true;
    this.transport.states.enter("closed");
    const session = this.#current;
    if (!session || session.ended.aborted) return;
    session.end("the client was closed");
    const deleted = this.transport.call({ method: "DELETE", path: "/v1/session", headers: session.header, lane: "urgent" });
    await atMost(Math.min(session.ttlMs, releaseWait), deleted.then(ignore, ignore)); // otherwise it expires
  }
}

/** Reports whether error is the end of a session, or an unknown outcome that it has caused. */
export function isExpiry(error: unknown): boolean {
  return error instanceof Error && (error.cause ?? error) instanceof SessionExpiredError;
}

function ignore(): void {}

function defaultName(): string {
  const pid = `/${process.pid}`;
  return cut(`${basename(process.argv[1] ?? "node")} on ${hostname()}`, nameBytesMax - pid.length) + pid;
}

function cut(text: string, bytes: number): string {
  return text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(bytes)).read);
}
