// Requests with retries and failover, and event streams.
//
// All requests go to one server at a time, because moving a session costs a write. A failure moves
// the client to the next server and aborts every outstanding request and stream, which retry there.

import { randomInt, randomUUID } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { Agent, type Response, fetch } from "undici";
import { AuthFailedError, BadRequestError, ClosedError, OutcomeUnknownError, UnavailableError } from "./errors.js";
import { errorOf, isConclusive, parseProblem } from "./problem.js";
import type { Credentials, Settings } from "./settings.js";
import { Instant, Scope, sleep, until } from "./signals.js";
import type { Json } from "./values.js";

const attemptTimeout = 3000; // doubles with each timeout, for large values on slow links
const connectTimeout = 2000;
const probeInterval = 2000; // detects a silent server while only streams and waits are open
const streamSilence = 20_000; // a server sends at least a comment every 15 s
const concurrentRequests = 64; // excluding persistent ones, which would keep their slots during an outage
const warningInterval = 30_000; // while persistent requests keep failing

export type Query = Record<string, string | number | boolean | undefined>;

export interface Request {
  method: string;
  path: string;
  query?: Query;
  body?: string | Uint8Array;
  headers?: Record<string, string>;
  /** How long the server may block. Only the first attempt does, so that a replay is prompt. */
  waitMs?: number;
  /** Retry without a time limit, once any server has been reached. */
  persistent?: boolean;
  /** A fixed timeout for each attempt, for renewals. */
  attemptMs?: number;
  /** Extends the client's timeout. */
  timeoutMinMs?: number;
  signal?: AbortSignal;
}

export interface Reply {
  headers: { get(name: string): string | null };
  body: Json;
  sent: Instant;
}

/** Returns the URL path for a name. Slashes are escaped unless it is nested. */
export function resource(kind: string, name: string, nested = true): string {
  const parts = name.split("/");
  if (parts.some((part) => ["", ".", ".."].includes(part))) {
    throw new BadRequestError(`invalid name ${JSON.stringify(name)}: it is empty, or has an empty, . or .. component`);
  }
  return `/v1/${kind}/${parts.map(encodeURIComponent).join(nested ? "/" : "%2F")}`;
}

export function nodeResource(kind: string, path: string): string {
  if (!path.startsWith("/")) throw new BadRequestError(`invalid path ${JSON.stringify(path)}: it must start with /`);
  return path === "/" ? `/v1/${kind}/` : resource(kind, path.slice(1));
}

class Silence extends Error {
  override message = "no response";
}

export class Transport {
  readonly #closing = new Scope();
  #agent: Agent;
  readonly #outstanding = new Set<Scope>();
  readonly #keys: [key: string, sequence: number][] = []; // idle idempotency keys
  readonly #queued = new Set<() => void>(); // calls that wait for a slot
  #slots = concurrentRequests;
  #turn: number; // grows with each failover
  #answered?: Instant; // when a server last responded
  #probing = false;
  #warned = -Infinity;
  lastFailure = "no response";

  constructor(readonly settings: Settings) {
    this.#agent = this.#newAgent();
    this.#turn = randomInt(settings.urls.length);
  }

  get closed(): AbortSignal {
    return this.#closing.signal;
  }

  async close(): Promise<void> {
    this.#closing.abort(new ClosedError("the client is closed"));
    await this.#agent.destroy();
  }

  /** Reports whether error says that a cluster which has been reached before is unavailable. */
  outage(error: unknown): boolean {
    return error instanceof UnavailableError && this.#answered !== undefined;
  }

  /** Gives request an idempotency key, and returns a function to call after its last attempt. */
  number(request: Request): () => void {
    const [key, last] = this.#keys.pop() ?? [randomUUID(), 0];
    request.headers = { ...request.headers, "Idempotency-Key": key };
    request.query = { ...request.query, sequence: last + 1 };
    return () => this.#keys.push([key, last + 1]);
  }

  /** Like call, but applies the request exactly once. The slots also bound the keys that the cluster stores. */
  write(request: Request): Promise<Reply> {
    return this.#inSlot(request, (giveUp) => {
      const done = this.number(request);
      return this.#call(request, giveUp).finally(done);
    });
  }

  /** Sends a request that is safe to repeat until it succeeds or fails for good. */
  call(request: Request): Promise<Reply> {
    return request.method === "GET" && !request.persistent ? this.#inSlot(request, (giveUp) => this.#call(request, giveUp)) : this.#call(request);
  }

  /** Yields the ID and data, either of which may be absent, of each event until the stream breaks. */
  async *events(request: Request): AsyncGenerator<{ id?: string; body?: Json }> {
    const { response, scope } = await this.#open(request, true);
    const turn = this.#turn;
    const decoder = new TextDecoder();
    let buffer = "";
    try {
      for (const reader = response.body!.getReader(); ; ) {
        const stop = scope.abortAfter(streamSilence, () => new Silence());
        const chunk = await until(reader.read(), scope.signal).catch(() => undefined);
        stop();
        if (!chunk || chunk.done) break;
        const blocks = (buffer + decoder.decode(chunk.value as Uint8Array, { stream: true })).split("\n\n");
        buffer = blocks.pop()!;
        for (const block of blocks) {
          const field = (prefix: string) => block.split("\n").find((line) => line.startsWith(prefix))?.slice(prefix.length);
          const data = field("data: ");
          yield { id: field("id: "), body: data && JSON.parse(data) };
        }
      }
    } finally {
      this.#finish(scope);
      scope.abort();
    }
    request.signal?.throwIfAborted();
    this.#failOver(turn, false);
    await this.#pause(200, request);
  }

  async #inSlot(request: Request, send: (giveUp: number) => Promise<Reply>): Promise<Reply> {
    const giveUp = performance.now() + this.#allowed(request);
    const passOn = () => {
      const [next] = this.#queued;
      if (next && this.#queued.delete(next)) next();
      else this.#slots++;
    };
    if (this.#slots > 0) this.#slots--;
    else {
      const turn = new Promise<void>((resolve) => this.#queued.add(resolve));
      await until(turn, request.signal).catch((reason: unknown) => {
        void turn.then(passOn);
        throw reason;
      });
    }
    try {
      if (performance.now() >= giveUp && !request.persistent) {
        throw new UnavailableError(`gave up after ${this.#allowed(request)} ms behind other requests of this client`);
      }
      return await send(giveUp);
    } finally {
      passOn();
    }
  }

  async #call(request: Request, giveUp?: number): Promise<Reply> {
    const { response, text, sent } = await this.#open(request, false, giveUp);
    return { headers: response.headers, body: text ? JSON.parse(text) : undefined, sent };
  }

  async #open(request: Request, stream: boolean, giveUp = performance.now() + this.settings.timeoutMs) {
    // Persistent writes belong to a contender or a registration, which settles them itself.
    const keyed = request.query?.sequence !== undefined && !request.persistent;
    let timeout = request.attemptMs ?? attemptTimeout;
    let uncertain = false; // an earlier attempt may have been applied
    for (let failures = 0; ; failures++) {
      request.signal?.throwIfAborted();
      if (this.closed.aborted && uncertain && keyed) throw new OutcomeUnknownError("the write may have been applied: the client was closed");
      this.closed.throwIfAborted();
      const endless = request.persistent && this.#answered;
      const [turn, used, sent] = [this.#turn, this.settings.credentials, new Instant()];
      const waitMs = failures === 0 ? (request.waitMs ?? 0) : 0;
      const limit = waitMs + (endless ? timeout : Math.min(timeout, Math.max(giveUp - performance.now(), 100)));
      const result = await this.#attempt(request, waitMs, limit, stream);
      let reason = `${this.#url(turn)}: `;
      if (result instanceof Error) {
        request.signal?.throwIfAborted();
        const cause = (result.cause ?? result) as NodeJS.ErrnoException;
        const untrusted = /CERT|SELF_SIGNED|UNABLE_TO_VERIFY|UNKNOWN_CA/.test(cause.code ?? "");
        reason += cause.message || cause.code;
        const renewed = result.cause !== undefined && this.#reload(used);
        const triedAll = failures + 1 >= this.settings.urls.length;
        if (untrusted && !this.#answered && triedAll && !renewed && !uncertain) throw new AuthFailedError(reason, { cause });
        uncertain ||= !untrusted && !["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN", "UND_ERR_CONNECT_TIMEOUT"].includes(cause.code ?? "");
        if (result instanceof Silence && !request.attemptMs) timeout = Math.min(2 * timeout, 30_000);
        this.#failOver(turn, result instanceof Silence);
      } else if (result.response.ok) {
        this.#answered = new Instant();
        return { ...result, sent };
      } else {
        const { status, headers } = result.response;
        const problem = parseProblem(status, result.text);
        const error = Object.assign(errorOf(status, problem), { zxid: BigInt(headers.get("Coxswain-Zxid") ?? 0) });
        reason += error.message;
        uncertain ||= problem.outcome === "unknown";
        if ([502, 503, 504].includes(status)) this.#failOver(turn, false);
        else if (status !== 429 && problem.code !== "SessionMoved" && !(status === 401 && this.#reload(used))) {
          if (!(uncertain && keyed) || isConclusive(status, problem)) throw error;
          throw new OutcomeUnknownError(`the write may have been applied: ${error.message}`, { cause: error });
        }
      }
      if (this.closed.aborted) continue;
      this.lastFailure = reason;
      if (endless && performance.now() >= Math.max(giveUp, this.#warned + warningInterval)) {
        this.settings.warn(`still retrying: ${reason}`);
        this.#warned = performance.now();
      }
      const pause = Math.min(10 * 2 ** failures, 500);
      if (!endless && performance.now() + pause >= giveUp) {
        if (uncertain && keyed) throw new OutcomeUnknownError(`the write may have been applied; last error: ${reason}`);
        throw new UnavailableError(`gave up after ${this.#allowed(request)} ms; last error: ${reason}`);
      }
      await this.#pause(pause, request).catch(() => {}); // the next round reports why
    }
  }

  /** Returns the error if there is no response. A stream's scope stays outstanding. */
  async #attempt(request: Request, waitMs: number, limit: number, stream: boolean) {
    const [{ namespace }, { authorization }] = [this.settings, this.settings.credentials];
    const fields = Object.entries({ ...request.query, namespace, wait: waitMs > 0 && `${Math.ceil(waitMs)}ms` });
    const query = new URLSearchParams(fields.filter(([, v]) => v !== undefined && v !== false).map(([k, v]): [string, string] => [k, String(v)]));
    const headers = { Accept: "application/json", ...request.headers, ...(authorization && { Authorization: authorization }) };
    const scope = new Scope(this.closed, request.signal);
    const stop = scope.abortAfter(limit, () => new Silence());
    this.#outstanding.add(scope);
    if (waitMs > 0 || stream) void this.#probe();
    let streaming = false;
    try {
      const options = { method: request.method, body: request.body, headers, signal: scope.signal, dispatcher: this.#agent };
      const response: Response = await fetch(`${this.#url(this.#turn)}${request.path}?${query}`, { ...options, redirect: "manual" });
      streaming = stream && response.ok;
      return { response, scope, text: streaming ? "" : await response.text() };
    } catch (error) {
      return error instanceof Error ? error : new Error(String(error));
    } finally {
      stop();
      if (!streaming) this.#finish(scope);
    }
  }

  #finish(scope: Scope): void {
    scope.detach();
    this.#outstanding.delete(scope);
  }

  #allowed(request: Request): number {
    return Math.max(this.settings.timeoutMs, request.timeoutMinMs ?? 0);
  }

  #newAgent(): Agent {
    return new Agent({ connect: { ...this.settings.credentials.tls, timeout: connectTimeout }, bodyTimeout: 0, headersTimeout: 0 });
  }

  async #pause(ms: number, request: Request): Promise<void> {
    const scope = new Scope(request.signal, this.closed);
    await sleep((ms * (1 + Math.random())) / 2, scope.signal).finally(() => scope.detach());
  }

  async #probe(): Promise<void> {
    if (this.#probing) return;
    this.#probing = true;
    try {
      do {
        await sleep(probeInterval, this.closed);
        if (this.#outstanding.size > 0 && (this.#answered?.elapsed() ?? Infinity) >= probeInterval) {
          // The waiting requests report their own errors.
          await this.#call({ method: "GET", path: "/v1/whoami", attemptMs: probeInterval }).catch(() => {});
        }
      } while (this.#outstanding.size > 0);
    } catch {
      // closed
    }
    this.#probing = false;
  }

  #url(turn: number): string {
    return this.settings.urls[turn % this.settings.urls.length]!;
  }

  /** Rereads the credentials' files, and reports whether they differ from those that were used. */
  #reload(used: Credentials): boolean {
    const { tls } = this.settings.credentials;
    try {
      this.settings.reload();
    } catch (error) {
      this.settings.warn(`cannot reload the credentials: ${error}`);
    }
    if (this.settings.credentials.tls !== tls && !this.closed.aborted) {
      this.#agent.close().catch(() => {}); // its requests may finish
      this.#agent = this.#newAgent();
    }
    return !isDeepStrictEqual(this.settings.credentials, used);
  }

  #failOver(turn: number, silent: boolean): void {
    if (turn !== this.#turn || (!silent && this.settings.urls.length === 1)) return;
    this.#turn++;
    for (const scope of this.#outstanding) scope.abort(new Error("another request to this server failed"));
  }
}
