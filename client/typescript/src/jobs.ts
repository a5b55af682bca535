// Looking up one job, and waiting for its end.

import { stepMin } from "./contender.js";
import { BadRequestError } from "./errors.js";
import { type JobError, jobErrorsOf, queueResource } from "./queues.js";
import { poll } from "./session.js";
import { sleep } from "./signals.js";
import type { Transport } from "./transport.js";
import { type Json, type Payload, payloadOf } from "./values.js";

const ended = ["failed", "finished", "cancelled", "unknown"];

/** A job's state, progress and result. */
export interface JobStatus {
  /** What `enqueue` returned. */
  readonly id: string;
  /** `unknown` means that the job is not in the queue and has no record, so it may never have run. */
  readonly state: "ready" | "delayed" | "claimed" | "blocked" | "failed" | "finished" | "cancelled" | "unknown";
  readonly attempts: number;
  /** The errors of the last five failed attempts, oldest first, while the job is in the queue. */
  readonly errors: readonly JobError[];
  /** What the running attempt has last reported. */
  readonly progress?: Payload;
  /** What the handler has passed to `finish`. */
  readonly result?: Payload;
  /** The job has finished, but the cluster had no space for its result. */
  readonly resultDropped: boolean;
}

function statusOf(body: Json): JobStatus {
  const { id, state, attempts, progress, result, result_dropped = false } = body;
  const values = { progress: progress && payloadOf(progress), result: result && payloadOf(result) };
  return { id, state, attempts, errors: jobErrorsOf(body), ...values, resultDropped: result_dropped };
}

/** @internal */
export async function lookUp(transport: Transport, queue: string, id: string, waitMs: number, signal?: AbortSignal): Promise<JobStatus> {
  if (typeof waitMs !== "number" || !(waitMs >= 0)) throw new RangeError(`waitMs must be a number and not negative, not ${waitMs}`);
  if (["", ".", ".."].includes(id)) throw new BadRequestError(`invalid job ID ${JSON.stringify(id)}`);
  const [path, deadline] = [`${queueResource(queue)}/jobs/${encodeURIComponent(id)}`, performance.now() + waitMs];
  for (;;) {
    const began = performance.now();
    const step = Math.min(Math.max(deadline - began, 0), poll);
    const status = statusOf((await transport.call({ method: "GET", path, waitMs: step, timeoutMinMs: step + transport.settings.timeoutMs, signal })).body);
    if (ended.includes(status.state) || performance.now() >= deadline) return status;
    await sleep(Math.min(began + stepMin, deadline) - performance.now(), signal);
  }
}
