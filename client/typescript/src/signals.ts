import { setMaxListeners } from "node:events";

const timerMax = 2 ** 31 - 1; // setTimeout treats a longer delay as 1 ms

/** An AbortController that also aborts with its parents until it is detached. AbortSignal.any leaks in Node 20. */
export class Scope extends AbortController {
  readonly #undo: (() => void)[] = [];

  constructor(...parents: (AbortSignal | undefined)[]) {
    super();
    setMaxListeners(0, this.signal);
    for (const parent of parents) {
      if (!parent) continue;
      const abort = () => this.abort(parent.reason);
      if (parent.aborted) abort();
      parent.addEventListener("abort", abort);
      this.#undo.push(() => parent.removeEventListener("abort", abort));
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

/** Settles like promise, or rejects with the reason of signal. */
export function until<T>(promise: Promise<T>, signal?: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal?.reason);
    if (signal?.aborted) abort();
    signal?.addEventListener("abort", abort);
    void promise.then(resolve, reject).finally(() => signal?.removeEventListener("abort", abort));
  });
}

/** Resolves after ms, which may be Infinity, or rejects with the reason of signal. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const abort = () => (clearTimeout(timer), reject(signal?.reason));
    const wake = () => (signal?.removeEventListener("abort", abort), resolve(ms > timerMax ? sleep(ms - timerMax, signal) : undefined));
    const timer = setTimeout(wake, Math.max(0, Math.min(ms, timerMax)));
    signal?.addEventListener("abort", abort);
  });
}

/** Waits for work, but no longer than ms. */
export async function atMost(ms: number, work: Promise<void>): Promise<void> {
  let timer;
  await Promise.race([work, new Promise((resolve) => (timer = setTimeout(resolve, ms)))]);
  clearTimeout(timer);
}

/** A point in time. The monotonic clock may stop during suspension, so it also reads the wall clock. */
export class Instant {
  readonly #monotonic = performance.now();
  readonly #wall = Date.now();

  elapsed(): number {
    return Math.max(performance.now() - this.#monotonic, Date.now() - this.#wall);
  }
}
