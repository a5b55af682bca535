// The search for a better server: a preferred one or, if there are none, a nearer one.
//
// It has no timer. Requests start each survey and make each move, so an idle client does nothing.

import { randomInt } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import type { Settings } from "./settings.js";

export const timing = {
  margin: 5, // how much nearer a server must be; the zones of a region differ by less
  pauseMin: 4000, // the mean pause before a survey, which spares short-lived clients; it quadruples
  pauseMax: 60_000,
  avoidMin: 300_000, // for which the client does not move to a failed server; it doubles with each failure
  avoidMax: 4_800_000,
  failureMemory: 86_400_000, // after which a failure no longer doubles the next one
  trialMin: 30_000, // for which a rejection undoes a move; or the TTL, so that it includes a renewal
  roundPause: 500,
  patience: 2000, // for which a move waits for the calls in flight
};
const rounds = 3; // in which a server must be better, which noise rarely achieves
const ttlMin = 4000; // a shorter session might not survive a better server that fails at that moment

/** Returns the round-trip time to a URL if that is below limit and its server is usable, or Infinity. */
export type Measure = (url: string, limit: number) => Promise<number>;

function shuffled(urls: string[]): string[] {
  const result: string[] = [];
  for (const url of urls) result.splice(randomInt(result.length + 1), 0, url);
  return result;
}

/** The order in which to try the servers, and their failures. */
export class Rotation {
  /** The first is in use. */
  readonly urls: string[];
  readonly #failures = new Map<string, { at: number; penalty: number }>();

  constructor({ urls, preferred }: Settings) {
    this.urls = [...shuffled(preferred), ...shuffled(urls.filter((url) => !preferred.includes(url)))];
  }

  /** Uses url. The next failover returns to the current server, which is known to work. */
  moveTo(url: string): void {
    this.urls.splice(this.urls.indexOf(url), 1);
    this.urls.unshift(url);
  }

  advance(): void {
    this.urls.push(this.urls.shift()!);
  }

  avoids(url: string): boolean {
    const last = this.#failures.get(url);
    return last !== undefined && performance.now() < last.at + last.penalty;
  }

  /** Avoids url. The retries during one outage count as one failure. */
  noteFailure(url: string, hadRecovered = false): void {
    const last = this.#failures.get(url);
    let penalty = timing.avoidMin;
    if (last !== undefined && performance.now() - last.at <= timing.failureMemory) {
      penalty = hadRecovered || !this.avoids(url) ? Math.min(2 * last.penalty, timing.avoidMax) : last.penalty;
    }
    this.#failures.set(url, { at: performance.now(), penalty });
  }
}

/** Compares the other servers with the one in use. */
export class Survey {
  /** The shortest round trip to url. */
  rtt = Infinity;
  better?: string;
  /** When to run, or to move to better; on the clock of `performance.now`. */
  due = Infinity;
  #pause = timing.pauseMin;
  readonly #byDistance: boolean;
  readonly #others: string[];

  constructor(
    readonly url: string,
    { urls, preferred, relocate, ttlMs }: Settings,
  ) {
    this.#byDistance = preferred.length === 0;
    this.#others = (this.#byDistance ? urls : preferred).filter((other) => other !== url);
    if (relocate && this.#others.length > 0 && !preferred.includes(url) && ttlMs >= ttlMin) this.postpone();
  }

  /** No other server can be better. */
  get near(): boolean {
    return this.#byDistance && this.rtt <= timing.margin;
  }

  postpone(): void {
    this.better = undefined;
    this.due = performance.now() + this.#pause * (0.5 + Math.random());
    this.#pause = Math.min(4 * this.#pause, timing.pauseMax);
  }

  async run(measure: Measure): Promise<void> {
    this.better = await this.#find(measure);
    if (this.better) this.due = performance.now();
    else this.postpone();
  }

  /** Picks at random among the nearest, which spreads the clients of a region over its servers. */
  async #find(measure: Measure): Promise<string | undefined> {
    const candidates = new Map(shuffled(this.#others).map((url) => [url, Infinity]));
    for (let round = 0; round < rounds; round++) {
      if (round > 0) await setTimeout(timing.roundPause, undefined, { ref: false });
      let limit = Infinity;
      if (this.#byDistance) {
        const own = await measure(this.url, Infinity);
        this.rtt = Math.min(this.rtt, own);
        if (own === Infinity || this.near) return undefined;
        limit = this.rtt - timing.margin;
      }
      for (const [url, shortest] of candidates) {
        const rtt = await measure(url, limit);
        if (rtt < limit) candidates.set(url, Math.min(rtt, shortest));
        else candidates.delete(url);
      }
      if (candidates.size === 0) return undefined;
    }
    const nearest = Math.min(...candidates.values());
    const choices = [...candidates].filter(([, rtt]) => rtt <= nearest + timing.margin);
    return choices[randomInt(choices.length)]![0];
  }
}
