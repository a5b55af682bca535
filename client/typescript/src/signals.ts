import { uptime } from "node:os";

const timerMax = 2 ** 31 - 1; // setTimeout treats a longer delay as 1 ms
const batch = 16; // callbacks that a Pacer runs in one iteration of the event loop
const clockNoise = 10;

/**
 * An AbortController that also aborts with its parents until it is detached. AbortSignal.any cannot
 * detach, so a long-lived parent would retain every signal that still has a listener.
 */
export class Scope extends AbortController {
  readonly #undo: (() => void)[] = [];

  constructor(...parents: (AbortSignal | undefined)[]) {
    super();
    for (const parent of parents) {
      if (parent) this.#undo.push(onAbort(parent, () => this.abort(parent.reason)));
    }
  }

  /** Aborts with reason() after ms, unless the returned function is called first. */
  abortAfter(ms: number, reason: () => unknown): () => void {
    const timer = ms <= timerMax ? setTimeout(() => this.abort(reason()), ms) : undefined;
    return () => clearTimeout(timer);
  }

  detach(): void {
    for (const undo of this.#undo.splice(0)) undo();
  }
}

type SettleAction = (failed: boolean, result: unknown) => void;

/** A promise keeps its reactions until it settles, so waits that may be abandoned share one. */
const settleActions = new WeakMap<Promise<unknown>, Set<SettleAction>>();

function settleActionsOf(promise: Promise<unknown>): Set<SettleAction> {
  const known = settleActions.get(promise);
  if (known) return known;
  const actions = new Set<SettleAction>();
  const settle = (failed: boolean) => (result: unknown) => {
    settleActions.delete(promise);
    for (const action of actions) action(failed, result);
  };
  settleActions.set(promise, actions);
  promise.then(settle(false), settle(true));
  return actions;
}

/** Settles like promise, or rejects with the reason of signal. */
export function until<T>(promise: Promise<T>, signal?: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const action: SettleAction = (failed, result) => {
      forget();
      if (failed) reject(result);
      else resolve(result as T);
    };
    const actions = settleActionsOf(promise).add(action);
    const forget = onAbort(signal, () => {
      actions.delete(action);
      reject(signal?.reason);
    });
  });
}

/** Resolves after ms, which may be Infinity, or rejects with the reason of signal. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const wake = () => {
      forget();
      resolve(ms > timerMax ? sleep(ms - timerMax, signal) : undefined);
    };
    const timer = setTimeout(wake, Math.max(0, Math.min(ms, timerMax)));
    const forget = onAbort(signal, () => {
      clearTimeout(timer);
      reject(signal?.reason);
    });
  });
}

/** Waits for work, but no longer than ms. */
export async function atMost(ms: number, work: Promise<unknown>): Promise<void> {
  let timer;
  await Promise.race([work, new Promise((resolve) => (timer = setTimeout(resolve, ms)))]);
  clearTimeout(timer);
}

/** Each signal's actions share one listener, because addEventListener takes linear time. */
const abortActions = new WeakMap<AbortSignal, Set<() => void>>();

function runAbortActions(this: AbortSignal): void {
  for (const action of abortActions.get(this) ?? []) action();
}

/** Calls action when signal aborts, unless the returned function is called first. */
export function onAbort(signal: AbortSignal | undefined, action: () => void): () => void {
  if (signal?.aborted) action();
  if (!signal || signal.aborted) return () => {};
  const actions = abortActions.get(signal) ?? new Set();
  if (actions.size === 0) {
    abortActions.set(signal, actions);
    signal.addEventListener("abort", runAbortActions);
  }
  actions.add(action);
  return () => {
    actions.delete(action);
    if (actions.size === 0) signal.removeEventListener("abort", runAbortActions);
  };
}

/** Limits how many calls run at a time. The others wait in order. */
export class Slots {
  readonly #queued = new Set<() => void>();
  #free: number;

  constructor(size: number) {
    this.#free = size;
  }

  async run<T>(signal: AbortSignal | undefined, work: () => Promise<T>): Promise<T> {
    if (this.#free > 0) {
      this.#free--;
    } else {
      const { promise: turn, resolve: admit } = Promise.withResolvers<void>();
      this.#queued.add(admit);
      await until(turn, signal).catch((reason: unknown) => {
        const admitted = !this.#queued.delete(admit);
        if (admitted) this.#passOn();
        throw reason;
      });
    }
    try {
      return await work();
    } finally {
      this.#passOn();
    }
  }

  #passOn(): void {
    const [next] = this.#queued;
    if (next) {
      this.#queued.delete(next);
      next();
    } else {
      this.#free++;
    }
  }
}

/** Spreads a burst over iterations of the event loop, so that renewals run in between. */
export class Pacer {
  readonly #queue: (() => void)[] = [];
  #budget = batch;

  run(callback: () => void): void {
    if (this.#budget === batch) setImmediate(() => this.#refill());
    if (this.#budget > 0) {
      this.#budget--;
      callback();
    } else {
      this.#queue.push(callback);
    }
  }

  turn(): Promise<void> {
    return new Promise((resolve) => this.run(resolve));
  }

  #refill(): void {
    this.#budget = batch;
    for (const callback of this.#queue.splice(0, batch)) this.run(callback);
  }
}

const uptimeReuse = 100;
let reading = { monotonic: -Infinity, uptime: 0 };

/**
 * Returns the uptime without reading a file for every request. After a suspension it can be too low,
 * which only overstates the time that elapses later.
 */
function recentUptime(monotonic: number): number {
  if (monotonic - reading.monotonic > uptimeReuse) reading = { monotonic, uptime: uptime() };
  return reading.uptime + (monotonic - reading.monotonic) / 1000;
}

/**
 * A point in time. The monotonic clock may stop during suspension, the wall clock can be set, and the
 * uptime is coarse. Time has passed if the first says so, or both of the others.
 */
export class Instant {
  readonly #monotonic = performance.now();
  readonly #wall = Date.now();
  readonly #uptime = recentUptime(this.#monotonic);

  elapsed(): number {
    const monotonic = performance.now() - this.#monotonic;
    const wall = Date.now() - this.#wall;
    if (wall <= monotonic + clockNoise) return monotonic;
    return Math.max(monotonic, Math.min(wall, (uptime() - this.#uptime) * 1000));
  }
}
