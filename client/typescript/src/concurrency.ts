// How many requests a client has in flight.
//
// The regular slots keep a nearby server busy. On a distant one, round trips limit the rate, so small
// requests may also use extra slots. So may those that can be bundled, at any distance. More requests
// would only harm a congested link or server, so an extra slot is good for one attempt, and any sign of
// congestion suspends their use.

import { connections } from "./link.js";
import { until } from "./signals.js";

const starts = 8; // of watches, which would otherwise queue ahead of other calls
const replays = 4; // of waiters, for the same reason

const extraFactor = 7; // extra slots for each regular one
export const smallBytesMax = 2 << 10; // of a request's path and body

// A server is calm if its last responses each took at most queueingMaxMs longer than its fastest, and
// distant if it has never responded within nearbyMs.
const samples = 16;
const nearbyMs = 10;
const queueingMaxMs = 250; // eight times as much is still less than an attempt's timeout

/** One request's place in a Limiter. */
export interface Slot {
  small: boolean;
  bundles: boolean;
  kind?: "regular" | "extra";
}

type Queue = Map<Slot, () => void>;

/** Admits requests in order. */
export class Limiter {
  calm = false;
  distant = false;
  readonly #free: { regular: number; extra: number };
  readonly #retries: Queue = new Map();
  readonly #queued: Queue = new Map();

  constructor(size: number) {
    this.#free = { regular: size, extra: size * extraFactor };
  }

  async run<T>(slot: Slot, signal: AbortSignal | undefined, work: (slot: Slot) => Promise<T>): Promise<T> {
    try {
      if (this.#retries.size + this.#queued.size > 0 || !this.#take(slot)) await this.#wait(this.#queued, slot, signal);
      return await work(slot);
    } finally {
      this.#release(slot);
    }
  }

  /** Exchanges an extra slot for a regular one, ahead of the requests that have not started. */
  async makeRegular(slot: Slot, signal?: AbortSignal): Promise<void> {
    if (slot.kind !== "extra") return;
    slot.small = false;
    await this.#wait(this.#retries, slot, signal);
  }

  admit(): void {
    for (const queue of [this.#retries, this.#queued]) {
      for (const [slot, admitted] of queue) {
        if (!this.#take(slot)) return;
        queue.delete(slot);
        admitted();
      }
    }
  }

  #take(slot: Slot): boolean {
    const overflows = this.calm && slot.small && (this.distant || slot.bundles) && this.#free.regular === 0;
    const kind = overflows ? "extra" : "regular";
    if (this.#free[kind] === 0) return false;
    this.#free[kind]--;
    slot.kind = kind;
    return true;
  }

  async #wait(queue: Queue, slot: Slot, signal?: AbortSignal): Promise<void> {
    const admitted = new Promise<void>((resolve) => queue.set(slot, resolve));
    this.#release(slot);
    if (!slot.kind) await until(admitted, signal).finally(() => queue.delete(slot));
  }

  #release(slot: Slot): void {
    if (slot.kind) this.#free[slot.kind]++;
    slot.kind = undefined;
    this.admit();
  }
}

export class Concurrency {
  readonly requests = new Limiter(connections.short);
  readonly snapshots = new Limiter(starts);
  readonly streams = new Limiter(starts);
  readonly replays = new Limiter(replays);
  readonly #fastest = new Map<string, number>(); // by URL
  #streak = 0; // consecutive prompt responses

  noteResponse(url: string, ms: number): void {
    const fastest = Math.min(ms, this.#fastest.get(url) ?? Infinity);
    this.#fastest.set(url, fastest);
    this.#update(ms <= fastest + queueingMaxMs ? this.#streak + 1 : 0, fastest >= nearbyMs);
  }

  noteFailure(): void {
    this.#update(0, this.requests.distant);
  }

  #update(streak: number, distant: boolean): void {
    this.#streak = streak;
    const calm = streak >= samples;
    if (calm === this.requests.calm && distant === this.requests.distant) return;
    for (const limiter of [this.requests, this.snapshots, this.streams, this.replays]) {
      Object.assign(limiter, { calm, distant });
      limiter.admit();
    }
  }
}
