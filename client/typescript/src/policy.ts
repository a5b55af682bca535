// The options of consume.

import type { Target } from "./contender.js";
import { queueResource } from "./queues.js";
import { warnOnce } from "./settings.js";
import type { Query } from "./transport.js";
import { delayText } from "./values.js";

/** Options for consuming a queue. */
export interface WorkerOptions {
  /** How many jobs run at a time; by default one. */
  concurrency?: number;
  /** How many deliveries a job gets before it fails; by default there is no limit. */
  maxAttempts?: number;
  /** A queue to which failed jobs move. By default they stay in their own, where `failedJobs` lists them. */
  failedQueue?: string;
  /** The delay after a job's first attempt, by default a second. It doubles with each further attempt. */
  retryDelayMs?: number;
  /** Where the delay stops growing; by default ten minutes, or `retryDelayMs` if that is longer. */
  maxRetryDelayMs?: number;
  /** Once it aborts, no more jobs are taken, and `consume` resolves when the running ones have ended. */
  stop?: AbortSignal;
  /** How long they may take; by default 25 s. Then their signals abort, and they return to the queue without using an attempt. */
  stopTimeoutMs?: number;
  /**
   * How long one attempt may take; by default there is no limit. The job's signal then aborts, and its attempt
   * fails. If the handler is still running `stopTimeoutMs` later, `consume` rejects.
   */
  timeoutMs?: number;
}

const names = ["concurrency", "maxAttempts", "failedQueue", "retryDelayMs", "maxRetryDelayMs", "stop", "stopTimeoutMs", "timeoutMs", "signal"];
const defaultRetryDelay = 1000;
export const defaultStopTimeout = 25_000; // Kubernetes kills a process after 30 s
const delayMax = 2 ** 40 - 1; // the server's limit, about 34 years

/** @internal */
export class Policy {
  readonly target: Target;
  /** The options from which the server decides what happens to a failing job. */
  readonly query: Query;
  readonly concurrency: number;
  readonly stopTimeoutMs: number;
  /** 0 means no limit. */
  readonly timeoutMs: number;

  constructor(queue: string, options: WorkerOptions, warn: (message: string) => void) {
    for (const name of Object.keys(options)) {
      if (!names.includes(name)) warnOnce(warn, `consume ignores the unknown option ${name}; want ${names.join(", ")}`);
    }
    const { failedQueue, stop } = options;
    this.target = { path: queueResource(queue), takesItem: true, failedQueue };
    if (failedQueue !== undefined) {
      if (typeof failedQueue !== "string") throw new TypeError("failedQueue must be a queue's name");
      if (queueResource(failedQueue) === this.target.path) throw new RangeError("failedQueue must differ from the queue that is consumed");
    }
    if (stop !== undefined && typeof stop?.aborted !== "boolean") throw new TypeError("stop must be an AbortSignal");
    const first = duration("retryDelayMs", options.retryDelayMs, 1, delayMax);
    const longest = duration("maxRetryDelayMs", options.maxRetryDelayMs, first ?? defaultRetryDelay, delayMax);
    this.query = {
      max_attempts: count("maxAttempts", options.maxAttempts),
      retry_delay: delayText(first ?? 0),
      max_retry_delay: delayText(longest ?? 0),
      to: failedQueue,
    };
    this.concurrency = count("concurrency", options.concurrency) ?? 1;
    this.stopTimeoutMs = duration("stopTimeoutMs", options.stopTimeoutMs, 0, Infinity) ?? defaultStopTimeout;
    this.timeoutMs = duration("timeoutMs", options.timeoutMs, 0, Infinity) ?? 0;
  }
}

function count(name: string, value: number | undefined): number | undefined {
  if (value === undefined || (Number.isSafeInteger(value) && value >= 1)) return value;
  throw new RangeError(`${name} must be a positive integer, not ${typeof value === "number" ? value : typeof value}`);
}

export function duration(name: string, value: number | undefined, least: number, most: number): number | undefined {
  if (value === undefined || (typeof value === "number" && value >= least && value <= most)) return value;
  throw new RangeError(`${name} must be a number from ${least} to ${most}, not ${typeof value === "number" ? value : typeof value}`);
}
