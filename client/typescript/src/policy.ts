// The options of consume, and what they mean for one job.

import { warnOnce } from "./settings.js";
import { recipeResource } from "./transport.js";

export interface WorkerOptions {
  /** How many jobs run at a time; by default one. */
  concurrency?: number;
  /** How many deliveries a job gets before it moves to `failedQueue`; by default there is no limit. */
  maxAttempts?: number;
  /** Required with `maxAttempts`. */
  failedQueue?: string;
  /** The delay after a job's first attempt, by default a second. It doubles with each further attempt. */
  retryDelayMs?: number;
  /** Where the delay stops growing; by default ten minutes, or `retryDelayMs` if that is longer. */
  maxRetryDelayMs?: number;
  /** Once it aborts, no more jobs are taken, and `consume` resolves when the running ones have ended. */
  stop?: AbortSignal;
  /** How long they may take; by default 25 s. Then their signals abort, and they return to the queue without using an attempt. */
  stopTimeoutMs?: number;
}

const names = ["concurrency", "maxAttempts", "failedQueue", "retryDelayMs", "maxRetryDelayMs", "stop", "stopTimeoutMs"] as const;
const defaultRetryDelay = 1000;
const defaultMaxRetryDelay = 600_000;
const defaultStopTimeout = 25_000; // Kubernetes kills a process after 30 s
const delayMax = 2 ** 40 - 1; // the server's limit, about 34 years

/** @internal */
export class Policy {
  /** Without options, a handler's error ends consume. */
  readonly plain: boolean;
  readonly concurrency: number;
  readonly maxAttempts: number;
  readonly failedQueue?: string;
  readonly stopTimeoutMs: number;
  readonly #retryDelayMs: number;
  readonly #maxRetryDelayMs: number;

  constructor(queue: string, options: WorkerOptions, warn: (message: string) => void) {
    this.plain = names.every((name) => options[name] === undefined);
    const known: string[] = [...names, "signal"];
    for (const name of this.plain ? [] : Object.keys(options)) {
      if (!known.includes(name)) warnOnce(warn, `consume ignores the unknown option ${name}; want ${known.join(", ")}`);
    }
    const { maxAttempts, failedQueue, stop } = options;
    if ((maxAttempts === undefined) !== (failedQueue === undefined)) throw new TypeError("maxAttempts and failedQueue must be given together");
    if (failedQueue !== undefined) {
      if (typeof failedQueue !== "string") throw new TypeError("failedQueue must be a queue's name");
      if (queueResource(failedQueue) === queueResource(queue)) throw new RangeError("failedQueue must differ from the queue that is consumed");
    }
    if (stop !== undefined && typeof stop?.aborted !== "boolean") throw new TypeError("stop must be an AbortSignal");
    this.failedQueue = failedQueue;
    this.concurrency = count("concurrency", options.concurrency) ?? 1;
    this.maxAttempts = count("maxAttempts", maxAttempts) ?? Infinity;
    this.#retryDelayMs = duration("retryDelayMs", options.retryDelayMs, 1, delayMax) ?? defaultRetryDelay;
    this.#maxRetryDelayMs =
      duration("maxRetryDelayMs", options.maxRetryDelayMs, this.#retryDelayMs, delayMax) ?? Math.max(this.#retryDelayMs, defaultMaxRetryDelay);
    this.stopTimeoutMs = duration("stopTimeoutMs", options.stopTimeoutMs, 0, Infinity) ?? defaultStopTimeout;
  }

  delayAfter(attempt: number): number {
    return Math.min(this.#retryDelayMs * 2 ** (attempt - 1), this.#maxRetryDelayMs);
  }

  /** Reports whether a claimed item may have crashed its worker. See recipes/queue_gate.go. */
  isSuspect({ path, attempt }: { path: string; attempt: number }): boolean {
    const interruptions = attempt - 1 - Number(/-retry-(\d+)$/.exec(path)?.[1] ?? 0);
    return !this.plain && interruptions >= (attempt >= this.maxAttempts - 1 ? 1 : 2);
  }
}

/** @internal */
export function queueResource(name: string): string {
  return recipeResource("queues", name, false);
}

function count(name: string, value: number | undefined): number | undefined {
  if (value === undefined || (Number.isSafeInteger(value) && value >= 1)) return value;
  throw new RangeError(`${name} must be a positive integer, not ${typeof value === "number" ? value : typeof value}`);
}

function duration(name: string, value: number | undefined, least: number, most: number): number | undefined {
  if (value === undefined || (typeof value === "number" && value >= least && value <= most)) return value;
  throw new RangeError(`${name} must be a number from ${least} to ${most}, not ${typeof value === "number" ? value : typeof value}`);
}
