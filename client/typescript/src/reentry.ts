// Reentrant locks.
//
// Everything that a callback starts inherits its asynchronous context, including work that runs
// concurrently, such as the requests of a server. So the calls that reenter from one callback take turns,
// unless they are readers.

import { AsyncLocalStorage } from "node:async_hooks";
import { WaitTimeoutError } from "./errors.js";
import type { Hold } from "./hold.js";
import { Scope, Slots, onAbort } from "./signals.js";

const longWaitMs = 30_000;

/** One callback of a reentrant lock. */
interface Level {
  readonly hold: Hold;
  readonly parent?: Level;
  readonly turn: Slots;
  ended: boolean;
  warned?: boolean;
}

function newLevel(hold: Hold, parent?: Level): Level {
  return { hold, parent, turn: new Slots(1), ended: false };
}

type Work<T> = (hold: Hold) => T | Promise<T>;
type Wait = { shared?: boolean; timeoutMs?: number; signal?: AbortSignal };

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
    for (let level = this.#levels.getStore()?.get(key); level; level = level.parent) {
      if (wait.shared && !level.hold.released) return level.hold.reenter(work);
      const done = await this.#takeTurn(key, level, work, wait);
      if (done) return done.result;
    }
    const hold = await acquire();
    return hold.run(() => this.#enter(key, newLevel(hold), work));
  }

  /** Returns nothing if the callback of level ends before work can start. */
  async #takeTurn<T>(key: string, level: Level, work: Work<T>, { timeoutMs = Infinity, signal }: Wait): Promise<{ result: T } | undefined> {
    const over = () => level.ended || level.hold.released;
    if (over()) return undefined;
    const waiting = new Scope(signal);
    const stop = waiting.abortAfter(timeoutMs, () => new WaitTimeoutError(`another call in this callback held the lock for ${timeoutMs} ms`));
    // After close, the timeout must not keep Node alive. The call still fails in its turn: a caller that
    // awaits its calls in order would not yet handle an earlier rejection, and Node would exit.
    const forgetClose = onAbort(this.#closed, stop);
    const longWait = setTimeout(() => this.#warnOfLongWait(level), longWaitMs).unref();
    const stopWaiting = () => {
      stop();
      forgetClose();
      clearTimeout(longWait);
      waiting.detach();
    };
    try {
      return await new Promise((resolve, reject) => {
        const reenter = async () => {
          stopWaiting();
          if (over()) return resolve(undefined);
          const inner = newLevel(level.hold, level);
          await level.hold.reenter(() => this.#enter(key, inner, work)).then((result) => resolve({ result }), reject);
          // The caller continues, but a call that work did not await keeps this turn.
          await inner.turn.run(undefined, async () => {});
        };
        level.turn.run(waiting.signal, reenter).catch(reject);
      });
    } finally {
      stopWaiting();
    }
  }

  /** Calls that wait for each other never get their turn, and nothing else would reveal why. */
  #warnOfLongWait(level: Level): void {
    if (level.warned || !level.hold.valid) return;
    level.warned = true;
    this.#warn(
      `a reentrant call has waited ${longWaitMs / 1000} s for its turn under ${level.hold.node}; ` +
        "if the calls depend on each other, pass them the outer hold instead of locking again",
    );
  }

  async #enter<T>(key: string, level: Level, work: Work<T>): Promise<T> {
    try {
      return await this.#levels.run(new Map(this.#levels.getStore()).set(key, level), work, level.hold);
    } finally {
      level.ended = true;
    }
  }
}
