// How many requests a client has in flight.

import { connections } from "./link.js";
import { Slots } from "./signals.js";

const starts = 8; // of watches, which would otherwise queue ahead of other calls
const replays = 4; // of waiters, for the same reason

// Those limits keep a nearby server busy. A server is distant if none of its first responses arrived
// within nearbyMs. Round trips then limit the rate, so the limits grow by distantFactor.
const samples = 16;
const nearbyMs = 10;
const distantFactor = 8;

export class Concurrency {
  distant = false;
  readonly requests = new Slots(connections.short);
  readonly snapshots = new Slots(starts);
  readonly streams = new Slots(starts);
  readonly replays = new Slots(replays);
  readonly #slowResponses = new Map<string, number>(); // by URL
  readonly #nearby = new Set<string>();

  noteResponse(url: string, ms: number): void {
    if (ms < nearbyMs) this.#nearby.add(url);
    if (this.#nearby.has(url)) return;
    const count = (this.#slowResponses.get(url) ?? 0) + 1;
    this.#slowResponses.set(url, count);
    if (count === samples && !this.distant) this.#grow();
  }

  #grow(): void {
    this.distant = true;
    for (const slots of [this.requests, this.snapshots, this.streams, this.replays]) slots.multiply(distantFactor);
  }
}
