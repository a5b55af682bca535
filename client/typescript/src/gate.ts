// When a worker's slots may take jobs. recipes/queue_gate.go explains the rule.

import type { Item } from "./hold.js";
import type { Policy } from "./policy.js";
import { until } from "./signals.js";

/** How long a job that may have crashed its worker keeps the other slots from taking jobs. */
export const suspectPause = 10_000;

/** @internal */
export class Gate {
  readonly running = new Set<Item>();
  readonly #suspects = new Map<Item, NodeJS.Timeout>(); // until they end or their pause does
  readonly #waiters: (() => void)[] = [];
  #window = 1; // how many takes may be in flight
  #takes = 0;

  constructor(private readonly policy: Policy) {}

  /** Waits until a slot may take a job, and reports whether that take may wait for one. Call admit after it. */
  async enter(signal: AbortSignal): Promise<boolean> {
    while (this.#suspects.size > 0 || this.#takes >= this.#window) await until(new Promise<void>((resolve) => this.#waiters.push(resolve)), signal);
    this.#takes++;
    return this.#window === 1;
  }

  /** Ends a take, and reports whether to run its job. A second suspect must be released, unless it would not get another attempt. */
  admit(item: Item | undefined): boolean {
    const suspect = item && this.policy.isSuspect(item);
    const paused = this.#suspects.size > 0;
    this.#takes--;
    this.#window = !item || suspect || paused ? 1 : Math.min(this.#window + 1, this.policy.concurrency);
    this.#notify();
    if (!item || (suspect && paused && item.attempt < this.policy.maxAttempts)) return false;
    this.running.add(item);
    if (suspect) this.#suspects.set(item, setTimeout(() => this.#resume(item), suspectPause).unref());
    return true;
  }

  leave(item: Item): void {
    this.running.delete(item);
    this.#resume(item);
  }

  #resume(item: Item): void {
    clearTimeout(this.#suspects.get(item));
    if (this.#suspects.delete(item)) this.#notify();
  }

  #notify(): void {
    const free = this.#suspects.size > 0 ? 0 : this.#window - this.#takes;
    for (const wake of this.#waiters.splice(0, Math.max(free, 0))) wake();
  }
}
