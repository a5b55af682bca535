import type { Contender } from "./contender.js";
import { Hold, guarded, transact } from "./hold.js";
import type { Op } from "./op.js";
import { type JobError, errorText, jobErrorsOf } from "./queues.js";
import type { Grant } from "./session.js";
import type { Request } from "./transport.js";
import { type Json, type Payload, type Result, delayText, payloadOf } from "./values.js";

/** A claimed job. Unless it is acknowledged, it returns to the queue. */
export class Item extends Hold implements Payload {
  readonly path: string;
  /** What `enqueue` returned. Unlike `path`, it never changes, so it can serve as an idempotency key. */
  readonly id: string;
  readonly data: Buffer;
  readonly text: string;
  /** Counts deliveries, from 1. An earlier one may have been partly processed. */
  readonly attempt: number;
  /** The path of the queue to which the job was added. */
  readonly origin: string;
  /** The errors of the last five failed attempts, oldest first. */
  readonly errors: readonly JobError[];
  /** The time for which a schedule added the job, if one did. */
  readonly due?: Date;
  readonly #contender: Contender;

  /** @internal */
  constructor(contender: Contender, grant: Grant, signal?: AbortSignal) {
    super(contender, grant, signal);
    const { state } = contender;
    this.#contender = contender;
    ({ path: this.path, id: this.id, attempt: this.attempt, origin: this.origin } = state);
    ({ data: this.data, text: this.text } = payloadOf(state));
    this.errors = jobErrorsOf(state);
    this.due = state.due_ms === undefined ? undefined : new Date(state.due_ms);
  }

  get acknowledged(): boolean {
    return this.#contender.acknowledged;
  }

  /** Removes the job and applies ops atomically, so that they take effect exactly once. */
  async ack(...ops: Op[]): Promise<Result[]> {
    const { sessions, target } = this.#contender;
    const { results } = await this.writeLast((grant) => transact(sessions, target.path + "/ack", { then: ops }, undefined, grant), ops);
    this.#contender.forget(true);
    return results;
  }

  /** Ends the hold, and makes the job available again after delayMs. This delivery counts as an attempt. */
  async retry(delayMs: number): Promise<void> {
    await this.#endWith("/release", () => ({ query: { delay: delayText(delayMs) } }));
  }

  /** Like {@link retry}, but uses no attempt. */
  async postpone(delayMs: number): Promise<void> {
    await this.#endWith("/release", () => ({ query: { refund: true, delay: delayText(delayMs) ?? "0s" } }));
  }

  /** Stores error, and fails the job without further attempts. If the worker has a `failedQueue`, the job moves there. */
  async fail(error: unknown): Promise<void> {
    const { sessions, target } = this.#contender;
    const { warnings = [] } = await this.#endWith("/fail", () => ({ query: { to: target.failedQueue }, body: errorText(error) }));
    for (const warning of warnings) sessions.transport.settings.warn(`job ${this.id}: ${warning}`);
  }

  /** It calls parts during the write, so that an invalid argument counts as a failed write. */
  async #endWith(route: string, parts: () => Partial<Request>): Promise<Json> {
    const { sessions, target } = this.#contender;
    const request = { method: "POST", path: target.path + route };
    const { body } = await this.writeLast((grant) => sessions.transport.write({ ...request, ...parts(), ...guarded(grant) }), []);
    this.#contender.forget(false);
    return body;
  }
}
