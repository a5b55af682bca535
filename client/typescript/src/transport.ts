// Requests with retries and failover, and event streams.
//
// All requests go to one server at a time, because moving a session costs a write. When that server
// fails, the client moves to the next and aborts every outstanding request and stream, which retry there.
// If asked to, it moves to a better server in the same way. It also replaces its connections when its
// certificate has been renewed, so that the server neither warns about the old one nor closes them.

import { randomUUID } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import { StringDecoder } from "node:string_decoder";
import { Concurrency, type Limiter, type Slot, smallBytesMax } from "./concurrency.js";
import { Rejections, Reloader } from "./credentials.js";
import { AuthFailedError, BadRequestError, ClosedError, CoxswainError, OutcomeUnknownError, UnavailableError } from "./errors.js";
import { Exchange, type Failure, type Kind, type Lane } from "./exchange.js";
import { Link, aborted } from "./link.js";
import { Rotation, Survey, timing } from "./nearest.js";
import { afterFailure, afterResponse } from "./outcomes.js";
import { errorOf, parseProblem } from "./problem.js";
import { Resolver } from "./resolver.js";
import type { Credentials, Settings } from "./settings.js";
import { Instant, Pacer, Scope, onAbort, sleep } from "./signals.js";
import { States } from "./state.js";
import { type Json, mediaAttached, parseAttached } from "./values.js";

const attemptTimeout = 3000; // doubles with each timeout, for large values on slow links
const probeInterval = 2000; // detects a silent server while only streams and waits are open
const responsive = 1000; // a server that has responded this recently is slow rather than silent
const streamSilence = 20_000; // a server sends at least a comment every 15 s
const startRetryRate = 200; // per second; many watches that are rejected pause for longer
const warningInterval = 30_000; // while persistent requests keep failing
const firstContactQuiet = 2000; // before a client that has never reached a server warns; one may be starting
const refusalsQuiet = 5000; // for which refusals at a limit go unreported; a pause as long ends their streak
const reloadWaitMin = 1000; // so that a call near its timeout does not report replaced credentials as rejected
const certificateCheck = 1000; // between reads of the certificate, while there are requests
const certificateRetryMax = 30_000; // that pause doubles while the server does not accept a renewed certificate

export type Query = Record<string, string | number | boolean | undefined>;

export interface Request {
  method: string;
  path: string;
  query?: Query;
  body?: string | Uint8Array;
  headers?: Record<string, string>;
  /** How long the server may block. Only the first attempt does, so that a replay is prompt. */
  waitMs?: number;
  /** It repeats the request of a waiter that has given up. */
  replaysWait?: boolean;
  /** Retry without a time limit, once any server has been reached. */
  persistent?: boolean;
  /** Outlast an expired certificate, because the session may survive it and would keep the node. */
  releases?: boolean;
  /** It may share an HTTP request with others of its kind, if it is small. */
  kind?: Kind;
  /** By default short. Waits and streams are always long. */
  lane?: Lane;
  /** A fixed timeout for each attempt, for renewals. */
  attemptMs?: number;
  /** Extends the client's timeout. */
  timeoutMinMs?: number;
  /** When its timeout began, on the clock of `performance.now`; by default now. */
  created?: number;
  /** Fail on status 429 instead of retrying, unless that would end in an OutcomeUnknownError. */
  hasFallback?: boolean;
  /** Count the timeout from the latest throttled attempt, and not while it waits for other requests. */
  outlastsThrottling?: boolean;
  /** Updated after each attempt. A replay passes it again, so that the earlier attempts count. */
  history?: History;
  /** Called after a failed attempt that may have been applied. */
  onUncertain?: () => void;
  /** Replaces `JSON.parse` for the response. */
  parse?: (text: string) => Json;
  signal?: AbortSignal;
}

/** What the attempts of a request have done so far. */
export interface History {
  /** A server may have received an attempt. */
  sent: boolean;
  /** An attempt may have been applied, and no response has settled that. */
  uncertain: boolean;
}

export interface Reply {
  headers: IncomingHttpHeaders;
  body: Json;
  sent: Instant;
}

/** A request in progress. */
interface Call {
  readonly request: Request;
  readonly stream: boolean;
  readonly history: History;
  giveUp: number;
  failures: number;
  timeouts: number;
}

interface Attempt {
  readonly link: Link;
  readonly exchange: Exchange;
  readonly credentials: Credentials;
  readonly sent: Instant;
}

/** Returns the URL path for a name. Slashes are escaped unless it is nested. */
export function resource(kind: string, name: string, nested = true): string {
  const parts = name.split("/");
  if (parts.some((part) => ["", ".", ".."].includes(part))) {
    throw new BadRequestError(`invalid name ${JSON.stringify(name)}: it is empty, or has an empty, . or .. component`);
  }
  return `/v1/${kind}/${parts.map(encodeURIComponent).join(nested ? "/" : "%2F")}`;
}

/** Like resource, but a name that starts with a slash is a path. */
export function recipeResource(kind: string, name: string, nested = true): string {
  const root = `/${kind}/`;
  if (name.startsWith(root)) return resource(kind, name.slice(root.length), nested); // one lock has one URL
  if (name.startsWith("/")) return resource(kind, name.slice(1), false).replace(root, root + "%2F");
  return resource(kind, name, nested);
}

export function nodeResource(kind: string, path: string): string {
  if (!path.startsWith("/")) throw new BadRequestError(`invalid path ${JSON.stringify(path)}: it must start with /`);
  return path === "/" ? `/v1/${kind}/` : resource(kind, path.slice(1));
}

export class Transport {
  readonly states: States;
  readonly pacer = new Pacer();
  lastFailure = "no response";
  readonly #closing = new Scope();
  readonly #resolver = new Resolver();
  readonly #keys: [key: string, sequence: number][] = []; // idle idempotency keys
  readonly #concurrency = new Concurrency();
  readonly #rotation: Rotation;
  readonly #reloader: Reloader;
  readonly #rejections: Rejections;
  #survey: Survey; // of the server in use
  /** A warning has said that the cluster's feature level is too low. */
  reportedLevel = false;
  #moved = false;
  #certificatePause = certificateCheck;
  #certificateDue: number;
  #link?: Link;
  #pausedStarts = 0;
  #reached = false; // a server has responded
  #probed = 0; // when a server last responded, or a probe began
  #probing = false;
  #recovering = false;
  #warned = -Infinity;
  #firstRefusal = -Infinity;
  #lastRefusal = -Infinity;

  constructor(readonly settings: Settings) {
    this.states = new States(settings.warn);
    this.#certificateDue = settings.renewable ? performance.now() + certificateCheck : Infinity;
    this.#rotation = new Rotation(settings);
    this.#reloader = new Reloader(settings);
    this.#rejections = new Rejections(settings);
    this.#survey = new Survey(this.#rotation.urls[0]!, settings);
  }

  get closed(): AbortSignal {
    return this.#closing.signal;
  }

  close(): void {
    this.#closing.abort(new ClosedError("the client is closed"));
    this.#link?.close();
  }

  /** Reports whether error says that a cluster which has been reached before is unavailable. */
  outage(error: unknown): boolean {
    return error instanceof UnavailableError && this.#reached;
  }

  /** Gives request an idempotency key, and returns a function to call after its last attempt. */
  number(request: Request): () => void {
    const [key, last] = this.#keys.pop() ?? [randomUUID(), 0];
    request.headers = { ...request.headers, "Idempotency-Key": key };
    request.query = { ...request.query, sequence: last + 1 };
    return () => this.#keys.push([key, last + 1]);
  }

  /** Runs work once request may be sent. */
  inSlot<T>(request: Request, work: (slot: Slot) => Promise<T>): Promise<T> {
    return this.#concurrency.requests.run(slotFor(request), request.signal, work);
  }

  /** Like call, but applies the request exactly once. The slots also bound the keys that the cluster stores. */
  write(request: Request): Promise<Reply> {
    const call = this.#newCall(request, false);
    return this.inSlot(request, (slot) => {
      const done = this.number(request);
      return this.#open(call, slot).finally(done);
    });
  }

  /** Sends a request that is safe to repeat until it succeeds or fails for good. */
  call(request: Request): Promise<Reply> {
    const call = this.#newCall(request, false);
    if (request.method !== "GET" || startsWatch(request) || request.waitMs) return this.#open(call);
    return this.inSlot(request, (slot) => this.#open(call, slot));
  }

  /** Yields the ID and data, either of which may be absent, of each event until the stream breaks. */
  async *events(request: Request): AsyncGenerator<{ id?: string; body?: Json }> {
    const { link, exchange } = await this.#open(this.#newCall(request, true));
    exchange.limit = streamSilence;
    exchange.giveUp = Infinity;
    const forget = onAbort(request.signal, () => link.finish(exchange));
    const decoder = new StringDecoder();
    let buffer = "";
    try {
      for (;;) {
        const chunk = await exchange.read();
        if (chunk.length === 0) break;
        buffer += decoder.write(chunk);
        if (!chunk.includes("\n")) continue;
        const blocks = buffer.split("\n\n");
        buffer = blocks.pop()!;
        for (const block of blocks) {
          const field = (prefix: string) => block.split("\n").find((line) => line.startsWith(prefix))?.slice(prefix.length);
          const data = field("data: ");
          yield { id: field("id: "), body: data && JSON.parse(data) };
        }
      }
    } finally {
      forget();
      link.finish(exchange);
    }
    if (exchange.failure?.cause === "silent") link.reconnect();
    await this.#sleep(200, request); // the next request shows whether the server failed
  }

  #newCall(request: Request, stream: boolean): Call {
    const history = request.history ?? { sent: false, uncertain: false };
    return { request, stream, history, giveUp: (request.created ?? performance.now()) + this.#allowed(request), failures: 0, timeouts: 0 };
  }

  /** Repeats a request until it succeeds. The caller must finish the exchange of a stream. */
  async #open(call: Call, slot?: Slot): Promise<Reply & Attempt> {
    const { request } = call;
    if (request.outlastsThrottling) call.giveUp = performance.now() + this.#allowed(request);
    if (performance.now() >= call.giveUp && !request.persistent) {
      throw final(call, new UnavailableError(`gave up after ${this.#allowed(request)} ms behind other requests of this client`));
    }
    for (; ; call.failures++) {
      const limiter = this.#attemptLimiter(call);
      const send = (used?: Slot) => this.#attempt(call, used);
      const attempt = await (limiter ? limiter.run(slotFor(request), request.signal, send) : send(slot));
      const { exchange } = attempt;
      if (exchange.failure && !exchange.streaming) {
        await this.#afterFailure(call, attempt, exchange.failure);
      } else if (exchange.status >= 300) {
        await this.#afterRejection(call, attempt);
      } else {
        const parsed = parseBody(exchange, request);
        if ("body" in parsed) {
          this.#afterSuccess(attempt.link, request);
          return { ...attempt, headers: exchange.headers, body: parsed.body };
        }
        await this.#afterFailure(call, attempt, parsed);
      }
      if (slot) await this.#concurrency.requests.makeRegular(slot, request.signal).catch(() => {}); // the next round reports why
      if (!this.closed.aborted && !request.signal?.aborted) await this.#pause(call);
    }
  }

  #attemptLimiter({ request, stream, failures }: Call): Limiter | undefined {
    if (startsWatch(request)) return stream ? this.#concurrency.streams : this.#concurrency.snapshots;
    return request.replaysWait || (request.waitMs && failures > 0) ? this.#concurrency.replays : undefined; // a replay uses the short lane
  }

  #newAttempt(link: Link, call: Call, slot?: Slot): Attempt {
    const { request, stream } = call;
    const { namespace, credentials } = this.settings;
    const waitMs = call.failures === 0 ? (request.waitMs ?? 0) : 0;
    const parameters = Object.entries({ ...request.query, namespace, wait: waitMs > 0 && `${Math.ceil(waitMs)}ms` });
    const query = new URLSearchParams(parameters.filter(([, v]) => v !== undefined && v !== false).map(([k, v]): [string, string] => [k, String(v)]));
    const fields = {
      Accept: `${mediaAttached}, application/json;q=0.9`,
      ...request.headers,
      ...(credentials.authorization && { Authorization: credentials.authorization }),
    };
    const extra = slot?.kind === "extra" && (this.#concurrency.requests.distant || !slot.bundles);
    const lane = stream || waitMs > 0 ? "long" : (request.lane ?? (extra ? "extra" : "short"));
    const kind = this.#reached && slot?.bundles && !extra && call.failures === 0 ? request.kind : undefined;
    const limit = waitMs + (request.attemptMs ?? Math.min(attemptTimeout * 2 ** call.timeouts, 30_000));
    const message = { lane, method: request.method, target: `${request.path}?${query}`, fields, body: request.body, kind, stream };
    const exchange = new Exchange(message, limit, lane === "long" ? this.pacer : undefined);
    if (!this.#endless(request)) exchange.giveUp = Math.max(call.giveUp, performance.now()) + waitMs;
    return { link, exchange, credentials, sent: new Instant() };
  }

  async #attempt(call: Call, slot?: Slot): Promise<Attempt> {
    const { request } = call;
    for (const signal of [request.signal, this.closed]) {
      if (signal?.aborted) throw final(call, signal.reason);
    }
    this.#seek();
    if (this.#link && performance.now() >= this.#certificateDue) void this.#renewCertificate(this.#link);
    const attempt = this.#newAttempt(this.#currentLink(), call, slot);
    const { exchange } = attempt;
    const survey = this.#survey;
    const forget = onAbort(request.signal, () => exchange.fail(aborted));
    try {
      attempt.link.start(exchange);
      await exchange.response();
    } finally {
      forget();
      call.history.sent ||= exchange.sent;
      if (!exchange.streaming) attempt.link.finish(exchange);
    }
    if (exchange.status) this.#rejections.clear();
    const elapsed = attempt.sent.elapsed();
    if (exchange.failure || exchange.status === 429 || exchange.status >= 500) this.#concurrency.noteFailure();
    else if (exchange.streaming || ["short", "extra"].includes(exchange.message.lane)) this.#concurrency.noteResponse(attempt.link.url, elapsed);
    if (!exchange.failure && exchange.status < 300) survey.rtt = Math.min(survey.rtt, elapsed); // a proxy may be the source of an error
    return attempt;
  }

  #afterSuccess(link: Link, request: Request): void {
    this.#reached = true;
    this.#probed = performance.now();
    if (request.path === "/v1/whoami" || request.query?.level) return; // these need no quorum
    link.quiet = 0;
    this.states.enter("connected");
  }

  async #afterFailure(call: Call, { link, exchange, credentials }: Attempt, failure: Failure): Promise<void> {
    const slow = failure.cause === "silent" && link.quiet < responsive && call.timeouts === 0;
    const cause = slow ? "slow" : failure.cause;
    const { action, uncertain } = afterFailure(cause, exchange.sent, call.history.uncertain);
    call.history.uncertain = uncertain;
    if (uncertain) call.request.onUncertain?.();
    if (failure.cause === "silent") call.timeouts++;
    if (cause !== "aborted") this.lastFailure = `${link.url}: ${failure.message}`;
    // The login stays until a server rejects it, because the file's new secret may not be valid yet.
    if (["untrusted", "unreachable", "broken"].includes(cause)) this.#reloader.start(false);
    this.#rejections.note(link.url, failure);
    const triedAll = call.failures + 1 >= this.settings.urls.length;
    const isDue = this.#rejections.areFinal(this.#giveUp(call), this.#allowed(call.request));
    const isFinal = this.#reached ? isDue && !call.request.releases : cause === "untrusted" && triedAll;
    const reason = this.#reached ? this.#rejections.reason : this.lastFailure;
    if (isFinal && !(await this.#mayRetry(call, credentials, false))) throw final(call, new AuthFailedError(reason));
    if (action === "switch") this.#failOver(link, cause === "silent");
    else if (slow) link.reconnect();
  }

  async #afterRejection(call: Call, { link, exchange, credentials }: Attempt): Promise<void> {
    const problem = parseProblem(exchange.status, exchange.take().toString());
    const error = errorOf(exchange.status, problem);
    error.zxid = BigInt(String(exchange.headers["coxswain-zxid"] ?? 0));
    const { action, uncertain } = afterResponse(exchange.status, problem.code, problem.outcome, call.history.uncertain, this.#reached);
    call.history.uncertain = uncertain;
    if (uncertain) call.request.onUncertain?.();
    const throttledWrite = problem.code === "Throttled" && call.request.query?.sequence !== undefined;
    if ([401, 429].includes(exchange.status) && !throttledWrite && performance.now() < link.trialEnd) return this.#leave(link);
    if (exchange.status === 429 && call.request.hasFallback && !isUnsettled(call)) throw final(call, error);
    if (action === "fail" || (action === "reload" && !(await this.#mayRetry(call, credentials, true)))) {
      const judged = problem.code && [404, 409, 412].includes(exchange.status); // by the cluster
      if (judged) this.#afterSuccess(link, call.request);
      throw final(call, error);
    }
    this.lastFailure = `${link.url}: ${error.message}`;
    if (exchange.status === 401 && action === "switch") this.#reloader.start(true); // a proxy may check the login too
    const { persistent, outlastsThrottling } = call.request;
    // A switch-over waits for claims, so their holders must not wait for the switch-over.
    const frozen = problem.reason === "read-only";
    if (exchange.status === 429 && outlastsThrottling && !frozen) call.giveUp = performance.now() + this.#allowed(call.request);
    if (exchange.status === 429 && (persistent || outlastsThrottling)) this.#noteRefusal();
    // A server that the client has left keeps no capacity for its session, and may have filled up.
    const displaced = this.#moved && exchange.status === 429 && call.request.path === "/v1/session";
    if (action === "switch" || displaced) this.#failOver(link, false);
  }

  /** Tracks refusals across requests, because a refused wait is replayed as a poll that succeeds. */
  #noteRefusal(): void {
    const now = performance.now();
    if (now - this.#lastRefusal > refusalsQuiet) this.#firstRefusal = now;
    this.#lastRefusal = now;
    this.#warnAfter(this.#firstRefusal + Math.min(refusalsQuiet, this.settings.timeoutMs));
  }

  #warnAfter(due: number): void {
    if (performance.now() < Math.max(due, this.#warned + warningInterval)) return;
    this.settings.warn(`still retrying: ${this.lastFailure}`);
    this.#warned = performance.now();
  }

  async #pause(call: Call): Promise<void> {
    const { request, giveUp } = call;
    const starts = startsWatch(request) ? 1 : 0;
    const spread = (starts * this.#pausedStarts * 1000) / startRetryRate;
    const pause = Math.min(10 * 2 ** call.failures, Math.max(500, spread));
    if (!this.#endless(request) && performance.now() + pause >= giveUp) {
      throw final(call, new UnavailableError(`gave up after ${this.#allowed(request)} ms; last error: ${this.lastFailure}`));
    }
    const noneReached = !this.#reached && call.failures + 1 >= this.settings.urls.length;
    const began = giveUp - this.#allowed(request);
    this.#warnAfter(noneReached ? began + firstContactQuiet : giveUp);
    this.#pausedStarts += starts;
    await this.#sleep(pause, request).catch(() => {}); // the next round reports why
    this.#pausedStarts -= starts;
    if (request.persistent && request.lane !== "urgent") await this.pacer.turn();
  }

  /** Sleeps for half to all of ms. */
  #sleep(ms: number, request: Request): Promise<void> {
    const scope = new Scope(request.signal, this.closed);
    return sleep((ms * (1 + Math.random())) / 2, scope.signal).finally(() => scope.detach());
  }

  #endless(request: Request): boolean {
    return Boolean(request.persistent) && this.#reached;
  }

  #giveUp(call: Call): number {
    return this.#endless(call.request) ? Infinity : call.giveUp;
  }

  #allowed(request: Request): number {
    return Math.max(this.settings.timeoutMs, request.timeoutMinMs ?? 0);
  }

  #currentLink(): Link {
    if (!this.#link) {
      this.#resolver.prepare(this.#rotation.urls);
      const url = this.#rotation.urls[0]!;
      this.#link = new Link(url, this.settings, this.#resolver, () => void this.#probeIfDue());
      this.#survey = new Survey(url, this.settings);
    }
    return this.#link;
  }

  /** Starts a survey of the servers if one is due, or moves to the better server that it has found. */
  #seek(): void {
    const [link, survey] = [this.#link, this.#survey];
    const overdue = performance.now() - survey.due;
    if (overdue < 0 || !link || !this.#reached || this.states.current === "suspended") return;
    if (!survey.better) {
      survey.due = Infinity;
      if (!survey.near) void this.#runSurvey(survey);
    } else if (!link.behind && !link.taking && (overdue >= timing.patience || !link.calling)) {
      this.#move(link, survey.better);
    } else if (overdue >= timing.patience) {
      survey.postpone();
    }
  }

  #move(link: Link, url: string): void {
    this.#rotation.moveTo(url);
    this.#moved = true;
    this.#link = undefined;
    link.close();
    this.#currentLink().trialEnd = performance.now() + Math.max(timing.trialMin, this.settings.ttlMs);
  }

  async #runSurvey(survey: Survey): Promise<void> {
    const links = new Map(this.#rotation.urls.map((url) => [url, new Link(url, this.settings, this.#resolver, () => {})]));
    const close = () => links.forEach((link) => link.close());
    const forget = onAbort(this.closed, close);
    await survey.run((url, limit) => this.#measure(links.get(url)!, limit));
    forget();
    close();
  }

  /** Implements Measure. It times requests, since the time to connect may be that of a proxy. */
  async #measure(link: Link, limit: number): Promise<number> {
    const isCandidate = link.url !== this.#survey.url;
    if (isCandidate && this.#rotation.avoids(link.url)) return Infinity;
    try {
      // The index needs no login, so the server keeps nothing. The first request also connects.
      const rtt = Math.min(await this.#time(link, "/"), await this.#time(link, "/"));
      if (rtt >= limit) return Infinity;
      if (isCandidate) await this.#time(link, "/v1/whoami", { level: "linearizable" });
      return rtt;
    } catch {
      this.#rotation.noteFailure(link.url);
      return Infinity;
    }
  }

  /** Replaces link if the certificate has changed. Faulty files must not cost a working connection. */
  async #renewCertificate(link: Link): Promise<void> {
    this.#certificateDue = Infinity;
    let pause = certificateCheck;
    try {
      if ((await this.settings.readCertificate()) === link.certificate || link.behind) return;
      const tls = await this.settings.readTLS();
      if (!(await this.#keepsIdentity(link, tls))) {
        pause = Math.min(2 * this.#certificatePause, certificateRetryMax);
      } else if (link === this.#link && !link.behind) {
        this.settings.adoptTLS(tls);
        this.#link = undefined;
        link.close();
      }
    } catch {
      // The files may be half replaced.
    } finally {
      this.#certificatePause = pause;
      this.#certificateDue = performance.now() + pause;
    }
  }

  /** Reports whether the server of link accepts tls, as the same client. */
  async #keepsIdentity(link: Link, tls: Credentials["tls"]): Promise<boolean> {
    if (link !== this.#link) return false; // it was closed while the files were being read
    const trial = new Link(link.url, { credentials: { tls } }, this.#resolver, () => {});
    const forget = onAbort(this.closed, () => trial.close());
    try {
      // After a CA rotation, link cannot open another connection.
      const before = await this.#fetch(link, "/v1/whoami").catch(() => undefined);
      const after = await this.#fetch(trial, "/v1/whoami");
      return before === undefined || before === after;
    } catch {
      return false;
    } finally {
      forget();
      trial.close();
    }
  }

  async #time(link: Link, path: string, query?: Query): Promise<number> {
    const sent = new Instant();
    await this.#fetch(link, path, query);
    return sent.elapsed();
  }

  /** Makes one attempt whose failure causes no failover. */
  async #fetch(link: Link, path: string, query?: Query): Promise<string> {
    this.closed.throwIfAborted();
    const request: Request = { method: "GET", path, query, attemptMs: probeInterval };
    const { exchange } = this.#newAttempt(link, this.#newCall(request, false));
    link.start(exchange);
    await exchange.response();
    link.finish(exchange);
    if (exchange.failure || exchange.status !== 200) throw new UnavailableError("the server is not ready");
    return exchange.take().toString();
  }

  async #probeIfDue(): Promise<void> {
    if (this.#probing || !this.#reached || performance.now() < this.#probed + probeInterval) return;
    this.#probing = true;
    this.#probed = performance.now();
    const request: Request = { method: "GET", path: "/v1/whoami", lane: "urgent", attemptMs: probeInterval };
    await this.#open(this.#newCall(request, false)).catch(() => {}); // the waiting requests report their own errors
    this.#probing = false;
  }

  /** Ends the suspended state once a server has a quorum, even if the program makes no request. */
  async #recover(): Promise<void> {
    for (;;) {
      await new Promise((resolve) => setTimeout(resolve, probeInterval).unref());
      if (this.states.current !== "suspended") return;
      const request: Request = { method: "GET", path: "/v1/nodes/" };
      const { link, exchange } = await this.#attempt(this.#newCall(request, false));
      const foreign = !exchange.failure && exchange.status >= 300 && !parseProblem(exchange.status, exchange.take().toString()).code;
      // The root may be unreadable.
      if (!exchange.failure && [200, 403, 404].includes(exchange.status) && !foreign) this.#afterSuccess(link, request);
      else if (exchange.status >= 500 || foreign) this.#failOver(link, false);
      else if (exchange.failure && link.idle) this.#failOver(link, true); // otherwise the other requests judge the server
    }
  }

  /** Reports whether the files hold other credentials, or the next attempt will report an abort. */
  async #mayRetry(call: Call, rejected: Credentials, login: boolean): Promise<boolean> {
    const signals = [call.request.signal, this.closed];
    const ms = Math.max(reloadWaitMin, Math.min(this.settings.timeoutMs, this.#giveUp(call) - performance.now()));
    return (await this.#reloader.findsOther(rejected, login, ms, ...signals)) || signals.some((signal) => signal?.aborted);
  }

  #failOver(link: Link, silent: boolean): void {
    if (link !== this.#link) return;
    this.states.enter("suspended");
    if (this.states.current === "suspended" && !this.#recovering) {
      this.#recovering = true;
      const ended = () => (this.#recovering = false);
      this.#recover().then(ended, ended); // it throws when the client is closed
    }
    link.dialer.avoidAddress();
    // Behind a load balancer, other requests may be fine.
    if (!silent && this.settings.urls.length === 1) return link.reconnect();
    this.#leave(link);
  }

  #leave(link: Link): void {
    if (link !== this.#link) return;
    this.#rotation.noteFailure(link.url, link.quiet < Infinity);
    this.#rotation.advance();
    this.#link = undefined;
    link.close();
  }
}

/** Persistent writes belong to a contender or a registration, which settles them itself. */
function isUnsettled({ request, history }: Call): boolean {
  return history.uncertain && request.query?.sequence !== undefined && !request.persistent;
}

/**
 * Returns the error that ends a call. Every CoxswainError but one says that nothing changed, including
 * the reason of a hold's signal.
 */
function final(call: Call, error: unknown): unknown {
  if (!(isUnsettled(call) && error instanceof CoxswainError)) return error;
  return new OutcomeUnknownError(`the write may have been applied: ${error.message}`, { cause: error });
}

function slotFor({ path, body = "", kind }: Request): Slot {
  const small = path.length + Buffer.byteLength(body) <= smallBytesMax;
  return { small, bundles: small && kind !== undefined };
}

function startsWatch(request: Request): boolean {
  return request.method === "GET" && Boolean(request.persistent);
}

function parseBody(exchange: Exchange, { parse = JSON.parse }: Request): { body: Json } | Failure {
  if (exchange.streaming || exchange.status === 204) return { body: undefined };
  const content = exchange.take();
  try {
    return { body: exchange.mediaType === mediaAttached ? parseAttached(content) : parse(content.toString()) };
  } catch {
    return { cause: "broken", message: `the response is not from coxswain's HTTP port: ${JSON.stringify(content.toString().slice(0, 80))}` };
  }
}
