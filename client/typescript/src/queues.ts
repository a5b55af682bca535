// Failed jobs and schedules, and their decoding from the HTTP API's JSON.

import { inspect } from "node:util";
import { NoNodeError } from "./errors.js";
import { type Transport, nodeResource, recipeResource } from "./transport.js";
import { type Data, type Json, type Payload, payloadOf } from "./values.js";

const errorBytesMax = 1024; // the server stores no more
const causesMax = 5;

/** Why one attempt of a job failed. */
export interface JobError {
  readonly attempt: number;
  readonly time: Date;
  readonly error: string;
}

/** A job that has failed permanently. */
export interface FailedJob extends Payload {
  readonly id: string;
  /** The path of the queue to which the job was added. */
  readonly origin: string;
  readonly attempts: number;
  /** The errors of the last five failed attempts, oldest first. */
  readonly errors: readonly JobError[];
}

/** Options for a recurring job. */
export interface ScheduleOptions {
  /** The rule's time zone, such as "Europe/Berlin"; by default UTC. */
  zone?: string;
  /** The data of each job. */
  data?: Data;
  /** From 0 (taken first) to 999; the default is 500. */
  priority?: number;
  /** Add a job for every time that passed while no worker ran. By default they collapse into one job. */
  runMissed?: boolean;
}

/** A recurring job of a queue. */
export interface Schedule {
  readonly name: string;
  readonly cron: string;
  readonly zone: string;
  readonly priority: number;
  readonly runMissed: boolean;
  readonly next: Date;
  /** The next run is more than a minute late, as when the queue has no worker. */
  readonly overdue: boolean;
}

/** @internal */
export function queueResource(name: string): string {
  return recipeResource("queues", name, false);
}

/** @internal */
export function scheduleResource(queue: string, name: string): string {
  if (["", ".", ".."].includes(name)) throw new RangeError(`invalid schedule name ${JSON.stringify(name)}`);
  return `${queueResource(queue)}/schedules/${encodeURIComponent(name)}`;
}

/** @internal */
export function scheduleOf({ name, cron, zone, priority, run_missed = false, next_ms, overdue = false }: Json): Schedule {
  return { name, cron, zone, priority, runMissed: run_missed, next: new Date(next_ms), overdue };
}

/** @internal */
export function jobErrorsOf({ errors = [] }: Json): JobError[] {
  return errors.map(({ attempt, time_ms, error }: Json) => ({ attempt, time: new Date(time_ms), error }));
}

/**
 * Returns what to store as a job's error: the message and those of its causes, as valid UTF-8.
 *
 * @internal
 */
export function errorText(error: unknown): string {
  const messages: string[] = [];
  for (const next = [error]; next.length > 0 && messages.length <= causesMax; ) {
    const each = next.shift();
    if (each instanceof Error) messages.push(`${each.name}: ${each.message}`);
    else messages.push(typeof each === "string" ? each : inspect(each));
    next.push(...causesOf(each));
  }
  return Buffer.from(messages.join("; caused by ")).toString("utf8", 0, errorBytesMax);
}

/** An AggregateError, as from a host with several addresses, may have no message of its own. */
function causesOf(error: unknown): unknown[] {
  if (!(error instanceof Error)) return [];
  const parts = error instanceof AggregateError && Array.isArray(error.errors) ? error.errors.slice(0, causesMax) : [];
  return error.cause === undefined ? parts : [error.cause, ...parts];
}

/** @internal */
export async function failedJobs(transport: Transport, queue: string, signal?: AbortSignal): Promise<FailedJob[]> {
  const jobs: FailedJob[] = [];
  let after: string | undefined;
  do {
    const { body } = await transport.call({ method: "GET", path: queueResource(queue) + "/items", query: { state: "failed", after }, signal });
    for (const item of body.items) {
      const payload = await payloadOfListed(transport, item, signal);
      if (payload) jobs.push({ id: item.id, origin: item.origin, attempts: item.attempts, errors: jobErrorsOf(item), ...payload });
    }
    after = body.next.failed;
  } while (after);
  return jobs;
}

/** Reads the data that a listing omits for its size. Returns undefined if the job has left meanwhile. */
async function payloadOfListed(transport: Transport, item: Json, signal?: AbortSignal): Promise<Payload | undefined> {
  if (item.bytes === 0 || (item.text ?? item.base64) !== undefined) return payloadOf(item);
  try {
    return payloadOf((await transport.call({ method: "GET", path: nodeResource("nodes", item.path), signal })).body);
  } catch (error) {
    if (error instanceof NoNodeError) return undefined;
    throw error;
  }
}
