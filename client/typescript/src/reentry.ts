// Reentrant locks.
//
// Everything that a callback starts inherits its asynchronous context, including work that runs
// concurrently, such as the requests of a server. So the calls that reenter from one callback take turns,
// unless they are readers. A call that is delayed by this still runs under the hold that it reentered:
// the outermost call keeps that hold until every delayed call has ended.

import { AsyncLocalStorage } from "node:async_hooks";
import { WaitTimeoutError } from "./errors.js";
import type { Hold } from "./hold.js";
import { Scope, onAbort, until } from "./signals.js";

const longWaitMs = 30_000;

/** The state that all callbacks under one hold share. */
interface Tenure {
  readonly hold: Hold;
  readonly delayed: Set<Promise<unknown>>;
  warned?: boolean;
}

/** One callback of a reentrant lock, and the turn that its calls take. */
class Level {
  readonly tenure: Tenure;
  readonly #parent?: Level;
  readonly #queue = new Set<() => void>();
  #taken = false;
  #ended = false;

  constructor(tenure: Tenure, parent?: Level) {
    this.tenure = tenure;
    this.#parent = parent;
  }

  /** Returns the innermost callback that is still running. */
  running(): Level | undefined {
    return this.#ended ? this.#parent?.running() : this;
  }

  tryTakeTurn(): boolean {
    if (this.#taken) return false;
    this.#taken = true;
    return true;
  }

  awaitTurn(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#queue.add(resolve);
      onAbort(signal, () => {
        if (this.#queue.delete(resolve)) reject(signal.reason);
      });
    });
  }

  /** Returns the parent's turn, once the calls that the callback did not await have also ended. */
  end(): void {
    this.#ended = true;
    if (!this.#taken && this.#parent) this.#parent.#passTurn();
  }

  #passTurn(): void {
    const [next] = this.#queue;
    if (next) {
      this.#queue.delete(next);
      next();
      return;
    }
    this.#taken = false;
    if (this.#ended && this.#parent) this.#parent.#passTurn();
  }
}

type Work<T> = (hold: Hold) => T | Promise<T>;
type Wait = { shared?: boolean; timeoutMs?: number };

export class Reentry {
  readonly #levels = new AsyncLocalStorage<ReadonlyMap<string, Level>>();
  readonly #closed: AbortSignal;
  readonly #warn: (message: string) => void;

  constructor(closed: AbortSignal, warn: (message: string) => void) {
    this.#closed = closed;
    this.#warn = warn;
  }

  /** Runs work under the enclosing callback's hold of the lock key, or else under a new one. */
  async run<T>(key: string, acquire: () => Promise<Hold>, work: Work<T>, wait: Wait): Promise<T> {
    const level = this.#levels.getStore()?.get(key)?.running();
    if (!level || level.tenure.hold.released) return this.#runOutermost(key, await acquire(), work);
    const { hold, delayed } = level.tenure;
    if (wait.shared) return hold.reenter(work);

    hold.check();
    const reenter = () => this.#enter(key, new Level(level.tenure, level), () => hold.reenter(work));
    if (level.tryTakeTurn()) return reenter();
    const call = this.#awaitTurn(level, wait).then(reenter);
    delayed.add(call);
    return call.finally(() => delayed.delete(call));
  }

  #runOutermost<T>(key: string, hold: Hold, work: Work<T>): Promise<T> {
    const tenure: Tenure = { hold, delayed: new Set() };
    return hold.run(() => this.#enter(key, new Level(tenure), work).finally(() => this.#awaitDelayed(tenure)));
  }

  async #enter<T>(key: string, level: Level, work: Work<T>): Promise<T> {
    try {
      return await this.#levels.run(new Map(this.#levels.getStore()).set(key, level), work, level.tenure.hold);
    } finally {
      level.end();
    }
  }

  // Only the timeout ends this wait early. After a loss or a close, the call fails in its turn: a caller
  // that awaits its calls in order would not yet handle an earlier rejection, and Node would exit.
  async #awaitTurn(level: Level, { timeoutMs = Infinity }: Wait): Promise<void> {
    const waiting = new Scope();
    const stop = waiting.abortAfter(timeoutMs, () => new WaitTimeoutError(`another call in this callback held the lock for ${timeoutMs} ms`));
    const forgetClose = onAbort(this.#closed, stop); // the timeout must not keep Node alive
    try {
      await this.#warnIfLong(level.tenure, level.awaitTurn(waiting.signal));
    } finally {
      stop();
      forgetClose();
    }
  }

  /** Waits for the delayed calls, unless the hold ends first. Each call reports its own error. */
  async #awaitDelayed(tenure: Tenure): Promise<void> {
    for (const call of tenure.delayed) {
      await this.#warnIfLong(tenure, until(call, tenure.hold.ended)).catch(() => {});
    }
  }

  /** Calls that wait for each other never end, and nothing else would reveal why. */
  #warnIfLong(tenure: Tenure, wait: Promise<unknown>): Promise<unknown> {
    const warn = () => {
      if (tenure.warned || !tenure.hold.valid) return;
      tenure.warned = true;
      this.#warn(
        `a reentrant call has waited ${longWaitMs / 1000} s for another under ${tenure.hold.node}; ` +
          "if the calls depend on each other, pass them the outer hold instead of locking again",
      );
    };
    const timer = setTimeout(warn, longWaitMs).unref();
    return wait.finally(() => clearTimeout(timer));
  }
}
