// Reentrant locks.
//
// Everything that a callback starts inherits its asynchronous context, including work that runs
// concurrently, such as the requests of a server. So the calls that reenter from one callback take turns,
// unless they are readers. The release waits for calls that outlast the outermost callback.

import { AsyncLocalStorage } from "node:async_hooks";
import { WaitTimeoutError } from "./errors.js";
import type { Hold } from "./hold.js";
import { Scope, onAbort } from "./signals.js";

const longWaitMs = 30_000;

/** The state that all callbacks under one hold share. */
interface Tenure {
  /** Dropped after the release, because whatever the callbacks have scheduled inherits the tenure. */
  hold?: Hold;
  /** The number of calls that wait for a turn. */
  waiting: number;
  /** Whether any call has had to wait. */
  delayed?: boolean;
  /** Fires if no waiting call makes progress. */
  stall?: NodeJS.Timeout;
  warned?: boolean;
}

/** One callback of a reentrant lock, and the turn that its calls take. */
class Level {
  readonly tenure: Tenure;
  #parent?: Level;
  readonly #queue = new Set<() => void>();
  #users = 0; // of the turn; only readers share it
  #ended = false;

  constructor(tenure: Tenure, parent?: Level) {
    this.tenure = tenure;
    this.#parent = parent;
  }

  /** Returns the innermost callback that is still running. */
  running(): Level | undefined {
    if (!this.#ended) return this;
    let level = this.#parent;
    while (level && level.#ended) level = level.#parent;
    return level;
  }

  tryTakeTurn(shared = false): boolean {
    if (this.#users > 0 && !shared) return false;
    this.#users++;
    return true;
  }

  awaitTurn(signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#queue.add(resolve);
      onAbort(signal, () => {
        if (this.#queue.delete(resolve)) reject(signal?.reason);
      });
    });
  }

  end(): void {
    this.#ended = true;
    this.#returnTurn();
  }

  /** Returns the parent's turn if the callback and all its calls, awaited or not, have ended. */
  #returnTurn(): void {
    // A chain of calls that each start the next would otherwise grow without limit.
    while (this.#parent && this.#parent.#onlyRelays()) this.#parent = this.#parent.#parent;
    if (this.#ended && this.#users === 0 && this.#parent) this.#parent.#passTurn();
  }

  /** Reports whether this level can only pass the turn on to its parent. */
  #onlyRelays(): boolean {
    return this.#ended && this.#users === 1 && this.#queue.size === 0 && this.#parent !== undefined;
  }

  #passTurn(): void {
    const [next] = this.#queue;
    if (next && this.#users === 1) {
      this.#queue.delete(next);
      next();
      return;
    }
    this.#users--;
    this.#returnTurn();
  }
}

type Work<T> = (hold: Hold) => T | Promise<T>;
type Wait = { shared?: boolean; timeoutMs?: number };

/** By client and lock. Clients share it, because contexts retain every storage they have used. */
const levels = new AsyncLocalStorage<ReadonlyMap<string, Level>>();
let clients = 0;

export class Reentry {
  readonly #client = clients++;
  readonly #closed: AbortSignal;
  readonly #warn: (message: string) => void;

  constructor(closed: AbortSignal, warn: (message: string) => void) {
    this.#closed = closed;
    this.#warn = warn;
  }

  /** Runs work under the enclosing callback's hold of the lock, or else under a new one. */
  async run<T>(lock: string, acquire: () => Promise<Hold>, work: Work<T>, wait: Wait): Promise<T> {
    const key = `${this.#client} ${lock}`;
    const level = levels.getStore()?.get(key)?.running();
    const hold = level?.tenure.hold;
    if (!level || !hold || hold.released) return this.#runOutermost(key, await acquire(), work);
    hold.checkGrant();
    if (!level.tryTakeTurn(wait.shared)) await this.#awaitTurn(level, wait);
    return this.#enter(key, new Level(level.tenure, level), () => hold.reenter(work));
  }

  async #runOutermost<T>(key: string, hold: Hold, work: Work<T>): Promise<T> {
    const level = new Level({ hold, waiting: 0 });
    try {
      return await hold.run(() => this.#enter(key, level, () => work(hold)).finally(() => this.#awaitCalls(level, hold)));
    } finally {
      level.tenure.hold = undefined;
    }
  }

  async #enter<T>(key: string, level: Level, work: () => T | Promise<T>): Promise<T> {
    const held = [...(levels.getStore() ?? [])].filter(([, outer]) => outer.tenure.hold);
    try {
      return await levels.run(new Map(held).set(key, level), work);
    } finally {
      level.end();
    }
  }

  // Only the timeout ends this wait early. After a loss or a close, the call fails in its turn: a caller
  // that awaits its calls in order would not yet handle an earlier rejection, and Node would exit.
  async #awaitTurn(level: Level, { timeoutMs }: Wait): Promise<void> {
    const { tenure } = level;
    tenure.delayed = true;
    if (tenure.waiting === 0) tenure.stall = setTimeout(() => this.#warnOfLongWait(tenure), longWaitMs).unref();
    tenure.waiting++;
    try {
      await (timeoutMs === undefined ? level.awaitTurn() : this.#awaitTurnFor(level, timeoutMs));
      tenure.stall?.refresh();
    } finally {
      tenure.waiting--;
      if (tenure.waiting === 0) {
        clearTimeout(tenure.stall);
        tenure.stall = undefined;
      }
    }
  }

  async #awaitTurnFor(level: Level, timeoutMs: number): Promise<void> {
    const waiting = new Scope();
    const stop = waiting.abortAfter(timeoutMs, () => new WaitTimeoutError(`another call in this callback held the lock for ${timeoutMs} ms`));
    const forgetClose = onAbort(this.#closed, stop); // the timeout must not keep Node alive
    try {
      await level.awaitTurn(waiting.signal);
    } finally {
      stop();
      forgetClose();
    }
  }

  /** Calls that wait for each other never get their turn, and nothing else would reveal why. */
  #warnOfLongWait(tenure: Tenure): void {
    if (tenure.warned || !tenure.hold || tenure.hold.ended.aborted) return;
    tenure.warned = true;
    this.#warn(
      `a reentrant call has waited ${longWaitMs / 1000} s for its turn under ${tenure.hold.node}; ` +
        "if the calls depend on each other, pass them the outer hold instead of locking again",
    );
  }

  /** Lets running calls finish. The wait has a limit, because a background loop may end only with the hold. */
  async #awaitCalls(outermost: Level, hold: Hold): Promise<void> {
    const { delayed } = outermost.tenure;
    if (outermost.tryTakeTurn()) return;
    // This stops background loops. It would also fail calls that are late only because they had to wait.
    if (!delayed) hold.announceRelease();
    const waiting = new Scope(hold.ended);
    const stop = waiting.abortAfter(longWaitMs, () => undefined);
    try {
      await outermost.awaitTurn(waiting.signal);
    } catch {
      if (!hold.ended.aborted) this.#warn(`releasing ${hold.node}, although its reentrant calls are still running; await them in the callback`);
    } finally {
      stop();
      waiting.detach();
    }
  }
}
