import type { Contender } from "./contender.js";
import { HoldLostError } from "./errors.js";
import { Hold, guarded, postOperations, transact } from "./hold.js";
import type { Op } from "./op.js";
import { type JobError, errorText, jobErrorsOf } from "./queues.js";
import type { Grant } from "./session.js";
import type { Request } from "./transport.js";
import { type Data, type Json, type Payload, type Result, checkOptions, delayText, outcomeOf, payloadOf, toBytes } from "./values.js";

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
  readonly #grant: Grant;

  /** @internal */
  constructor(contender: Contender, grant: Grant, signal?: AbortSignal) {
    super(contender, grant, signal);
    const { state } = contender;
    this.#contender = contender;
    this.#grant = grant;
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

  /**
   * Like {@link ack}, but also stores a result of up to 64 KiB, for `keepMs` or ten minutes. `Client.job`
   * returns it. If the cluster has no space for it, it is dropped with a warning.
   */
  async finish(result: Data, options: { keepMs?: number; ops?: Op[] } = {}): Promise<Result[]> {
    const { sessions, target } = this.#contender;
    const { ops = [] } = options;
    const response = await this.writeLast((grant) => {
      const { keepMs } = checkOptions(options, "keepMs ops");
      const fields = { result: { base64: toBytes(result).toString("base64") }, keep: keepMs === undefined ? undefined : `${Math.ceil(keepMs)}ms` };
      return postOperations(sessions, target.path + "/ack", { then: ops }, undefined, grant, fields);
    }, ops);
    this.#contender.forget(true);
    this.#report(response);
    return outcomeOf(response).results;
  }

  /**
   * Stores up to 64 KiB for `Client.job` until this attempt ends. A lack of space only causes a warning.
   * You need not await it: an ignored failure does not end the process.
   */
  progress(data: Data): Promise<void> {
    const stored = this.#storeProgress(data);
    stored.catch(() => undefined);
    return stored;
  }

  async #storeProgress(data: Data): Promise<void> {
    const { sessions, target } = this.#contender;
    const request = { method: "POST", path: target.path + "/progress", body: toBytes(data), ...guarded(this.#grant) };
    this.checkGrant();
    try {
      this.#report((await sessions.transport.call(request)).body);
    } catch (error) {
      if (error instanceof HoldLostError && !this.#grant.ending) this.#grant.lose("its node was deleted");
      throw error;
    }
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
    this.#report(await this.#endWith("/fail", () => ({ query: { to: this.#contender.target.failedQueue }, body: errorText(error) })));
  }

  #report({ warnings = [] }: Json): void {
    const { transport } = this.#contender.sessions;
    for (const warning of warnings) {
      const repeats = warning.includes("feature level"); // for every job
      if (!(repeats && transport.reportedLevel)) transport.settings.warn(`job ${this.id}: ${warning}`);
      transport.reportedLevel ||= repeats;
    }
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
