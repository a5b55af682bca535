import { lastAttempt } from "./contender.js";
import { UnavailableError, WaitTimeoutError } from "./errors.js";
import type { CallOptions, WaitOptions } from "./options.js";
import { poll } from "./session.js";
import { Scope, sleep } from "./signals.js";
import { type Request, type Transport, recipeResource } from "./transport.js";
import { type Json, checkOptions } from "./values.js";

const pauseMin = 100; // between the requests of one wait
const slack = 1000; // by how much the tokens' due time must recede to show that others have reserved them

// The server lets a request reserve behind a backlog of 30 s plus a tenth of the time that it has
// waited. A request that may last this many times the backlog therefore gets its turn.
const backlogs = 11;
const waitMax = 2 ** 30; // timers overflow at twice this

/** A token bucket that all clients share. It needs no session. */
export class RateLimiter {
  readonly #transport: () => Transport;
  readonly #path: string;
  readonly #limit: { rate: number; burst: number };

  /** @internal */
  constructor(transport: () => Transport, name: string, rate: number, burst: number) {
    this.#transport = transport;
    this.#path = recipeResource("limiters", name, false);
    this.#limit = { rate, burst };
  }

  /** Takes tokens, by default one, if they are available now, and reports whether it did. See {@link attempt}. */
  async allow(options: WaitOptions & { take?: number } = {}): Promise<boolean> {
    return (await this.attempt(options)).granted;
  }

  /**
   * Like {@link allow}, but a refusal tells when the tokens are available, unless others take them first.
   * Rejects with an UnavailableError if no server responds within `timeoutMs`, by default the client's.
   */
  async attempt(options: WaitOptions & { take?: number } = {}): Promise<{ granted: boolean; retryAfterMs: number }> {
    const { take, timeoutMs, signal } = checkOptions(options, "take timeoutMs signal");
    if (timeoutMs !== undefined && !(timeoutMs > 0)) throw new RangeError(`timeoutMs must be positive, not ${timeoutMs}`);
    const send = (signal?: AbortSignal) => this.#take(take, { signal });
    const { granted, retry_ms } = await (timeoutMs === undefined ? send(signal) : this.#within(timeoutMs, signal, send));
    return { granted, retryAfterMs: granted ? 0 : retry_ms };
  }

  /** Waits for tokens, by default one. Rejects with a WaitTimeoutError as soon as they cannot be had within `timeoutMs`. */
  async wait(options: WaitOptions & { take?: number } = {}): Promise<void> {
    const { take, timeoutMs = Infinity, signal } = checkOptions(options, "take timeoutMs signal");
    if (!(timeoutMs >= 0)) throw new RangeError(`timeoutMs must not be negative, not ${timeoutMs}`);
    const began = performance.now();
    const deadline = began + timeoutMs;
    const left = () => Math.max(deadline - performance.now(), 0);
    let [longest, due] = [poll, Infinity];
    await this.#within(timeoutMs + lastAttempt, signal, async (signal) => {
      for (;;) {
        const waitMs = Math.min(left(), longest);
        const { granted, retry_ms } = await this.#take(take, { waitMs, persistent: true, signal });
        if (granted) return;
        if (retry_ms > left()) throw new WaitTimeoutError(`${this.#path} has no tokens within ${timeoutMs} ms`);
        const now = performance.now();
        due = Math.min(due, now + retry_ms);
        // Only a long request can queue behind the others.
        if (now + retry_ms > due + slack) longest = Math.min(Math.max(backlogs * retry_ms, poll), waitMax);
        // The limit may be raised meanwhile, or others may reserve, so a long wait asks again.
        const pause = Math.min(retry_ms - longest / 2, Math.max(now - began, slack), poll);
        await sleep(Math.min(Math.max(pause, pauseMin), left()), signal);
      }
    });
  }

  /** Stores a limit, which then overrides the limits that the limiter's users pass. */
  async setLimit(rate: number, burst: number, { signal }: CallOptions = {}): Promise<void> {
    await this.#transport().call({ method: "PUT", path: this.#path, query: { rate, burst }, signal });
  }

  async #within<T>(ms: number, signal: AbortSignal | undefined, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const scope = new Scope(signal, this.#transport().closed);
    const unavailable = () => new UnavailableError(`gave up waiting for ${this.#path}; last error: ${this.#transport().lastFailure}`);
    const stop = scope.abortAfter(ms, unavailable);
    try {
      return await work(scope.signal);
    } finally {
      stop();
      scope.detach();
    }
  }

  /** A retry may waste tokens, but cannot exceed the rate. */
  async #take(take: number | undefined, parts: Partial<Request>): Promise<Json> {
    return (await this.#transport().call({ method: "POST", path: this.#path, query: { ...this.#limit, take }, ...parts })).body;
  }
}
