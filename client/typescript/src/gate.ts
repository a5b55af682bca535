// Running a job alone if it may have crashed its worker. recipes/queue_gate.go explains the rule.

import type { Item } from "./hold.js";
import { Scope, until } from "./signals.js";

/** One slot's passage through a gate, from before its take to the end of its job. */
export class Turn extends Scope {
  item?: Item;
}

/** @internal */
export class Gate {
  readonly #busy = new Set<Turn>(); // taking or running a job
  readonly #suspects = new Map<Turn, Item>(); // running a job alone, or waiting to
  readonly #waiters: (() => void)[] = [];

  /** Lists the jobs that are running or waiting to. */
  get items(): Item[] {
    return [...new Set([...this.#busy, ...this.#suspects.keys()])].flatMap((turn) => turn.item ?? []);
  }

  /** Waits until a slot may take a job. The gate aborts the turn to interrupt that take. */
  async enter(turn: Turn): Promise<void> {
    while (this.#suspects.size > 0) await this.#change(turn.signal);
    turn.signal.throwIfAborted();
    this.#busy.add(turn);
  }

  /** Waits until no other job is running, or the item's signal aborts. */
  async isolate(turn: Turn, item: Item): Promise<void> {
    this.#busy.delete(turn);
    this.#suspects.set(turn, item);
    for (const other of this.#busy) other.abort();
    this.#notify();
    while (!item.signal.aborted && (this.#busy.size > 0 || !this.#isFirst(item))) await this.#change(item.signal).catch(() => {});
    this.#busy.add(turn);
  }

  leave(turn: Turn): void {
    turn.detach();
    this.#busy.delete(turn);
    this.#suspects.delete(turn);
    this.#notify();
  }

  #isFirst({ attempt, path }: Item): boolean {
    const precedes = (other: Item) => (other.attempt !== attempt ? other.attempt > attempt : attempt % 2 ? other.path > path : other.path < path);
    return ![...this.#suspects.values()].some(precedes);
  }

  #change(signal: AbortSignal): Promise<void> {
    return until(new Promise((resolve) => this.#waiters.push(resolve)), signal);
  }

  #notify(): void {
    for (const wake of this.#waiters.splice(0)) wake();
  }
}
