// What consume does around each call of its handler. internal/test/clients/testdata/handlers.json has
// the rule as a table.

import { inspect } from "node:util";
import { Dispatcher, type Job, suspectPause } from "./dispatcher.js";
import { CoxswainError, HoldLostError } from "./errors.js";
import { Item } from "./item.js";
import { Policy, type WorkerOptions } from "./policy.js";
import { errorText } from "./queues.js";
import type { Sessions } from "./session.js";
import { Scope, atMost, onAbort, sleep, until } from "./signals.js";

const releaseWait = 3000; // for the last requests of a stop, which then continue in the background
const writeCheck = 10; // between looks at a job whose handler has a write in flight that would end it

/** Wraps what was thrown, which may be undefined. */
interface Failure {
  error: unknown;
}

/**
 * One call of consume.
 *
 * @internal
 */
export class Worker {
  readonly #policy: Policy;
  readonly #dispatcher: Dispatcher;
  readonly #aborted: Scope; // interrupts the running jobs
  readonly #stopping: Scope; // interrupts only the takes
  #failure?: Failure; // that has stopped the worker

  constructor(
    private readonly sessions: Sessions,
    queue: string,
    private readonly handle: (item: Item) => unknown,
    private readonly options: WorkerOptions & { signal?: AbortSignal },
  ) {
    if (typeof handle !== "function") throw new TypeError("the handler must be a function");
    if (/GeneratorFunction/.test(Object.prototype.toString.call(handle))) throw new TypeError("the handler must not be a generator function");
    this.#policy = new Policy(queue, options, (message) => this.#warn(message));
    this.#aborted = new Scope(options.signal);
    this.#stopping = new Scope(this.#aborted.signal, options.stop);
    this.#dispatcher = new Dispatcher(sessions, this.#policy, this.#stopping.signal, {
      start: (job) => void this.#process(job),
      fail: (error) => this.#fail(error),
    });
  }

  async run(): Promise<void> {
    const dispatcher = this.#dispatcher;
    dispatcher.wake();
    await new Promise<void>((resolve) => onAbort(this.#stopping.signal, resolve));
    await this.#drain();
    const graceful = !this.#failure && !this.#aborted.signal.aborted; // a running job may have caused either
    this.#aborted.abort(new HoldLostError("the worker has stopped"));
    for (const job of dispatcher.running) this.#takeAway(job, graceful);
    // Closing the client would make a claim count, even that of a take in flight.
    await atMost(releaseWait, dispatcher.until(() => dispatcher.drained && !dispatcher.taking));
    this.#stopping.detach();
    this.#aborted.detach();
    if (this.#failure) throw this.#failure.error;
    this.options.signal?.throwIfAborted();
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.#stopping.abort();
  }

  /** Waits up to stopTimeoutMs for the running jobs, and for those that a take in flight may bring. */
  async #drain(): Promise<void> {
    const [dispatcher, { states }] = [this.#dispatcher, this.sessions.transport];
    const done = () => {
      if (this.#aborted.signal.aborted) return dispatcher.running.size === 0;
      return dispatcher.drained && !(dispatcher.taking && states.current === "connected");
    };
    const deadline = new Scope();
    const wake = () => dispatcher.wake();
    const undo = [deadline.abortAfter(this.#policy.stopTimeoutMs, () => {}), states.listen(wake), onAbort(this.#aborted.signal, wake)];
    await until(dispatcher.until(done), deadline.signal).catch(() => {});
    for (const each of undo) each();
  }

  /** Returns a job to the queue although its handler is still running. */
  #takeAway(job: Job, refunds: boolean): void {
    const valid = job.grant.valid();
    if (valid) this.#warn(`job ${job.id} did not finish within stopTimeoutMs`);
    if (valid && refunds) this.#dispatcher.finish(job, "refund");
    else this.#dispatcher.release(job);
  }

  async #process(job: Job): Promise<void> {
    const { exhausted, suspect } = job.contender.state;
    if (this.#aborted.signal.aborted || !job.grant.valid()) return this.#dispatcher.finish(job, "refund");
    if (exhausted) {
      this.#warn(`job ${job.id} has used its attempts`);
      return this.#dispatcher.finish(job, "retry");
    }
    if (suspect) this.#warn(`job ${job.id} was interrupted before; taking no other while it runs, for up to ${suspectPause} ms`);
    const item = new Item(job.contender, job.grant, this.#aborted.signal);
    let failure: Failure | undefined;
    const handling = this.#policy.timeoutMs > 0 ? new Scope(this.#aborted.signal) : undefined;
    if (handling) this.#timeOut(job, item, handling.signal).catch(() => {}); // it throws when the handler ends
    try {
      await item.enter(this.handle);
    } catch (error) {
      failure = { error };
    }
    handling?.detach();
    handling?.abort();
    if (item.lastWrite) {
      // The handler may have left that write in flight.
      const writeError = await item.lastWrite.catch((error: unknown) => error);
      if (!item.endedByWrite && item.valid) {
        failure ??= { error: `its handler returned after a failed ack, retry, postpone or fail (${writeError}); ack() without operations would have finished it` };
      }
    }
    if (this.#dispatcher.running.has(job)) this.#finish(job, item, failure);
  }

  /** Fails the attempt after timeoutMs, and later the worker, unless ended aborts first. */
  async #timeOut(job: Job, item: Item, ended: AbortSignal): Promise<void> {
    const { timeoutMs, stopTimeoutMs } = this.#policy;
    await sleep(timeoutMs, ended);
    while (job.grant.ending) await sleep(writeCheck, ended);
    const error = `the handler timed out after ${timeoutMs / 1000}s`;
    const hung = () => this.#fail(new CoxswainError(`the handler of ${job.id} ignores its timeout`));
    this.#dispatcher.stall(sleep(stopTimeoutMs, ended).then(hung, () => {})); // the handler still uses its slot
    this.#finish(job, item, { error });
    job.grant.end(error);
  }

  #finish(job: Job, item: Item, failure: Failure | undefined): void {
    const { id, grant } = job;
    const report = (what: string) => this.#warn(`job ${id} ${what}${failure ? `: ${describe(failure.error)}` : ""}`);
    if (item.endedByWrite) {
      if (failure) report("failed after it had ended its delivery");
      this.#dispatcher.free(job);
    } else if (!item.valid) {
      if (failure?.error === grant.loss) failure = undefined;
      report(`was interrupted; unless it was aborted, it will be delivered again (${grant.loss?.message ?? "its handler released it"})`);
      this.#dispatcher.release(job, !grant.loss);
    } else if (this.#aborted.signal.aborted) {
      report(failure ? "was interrupted" : "returns to the queue, because consume was aborted; ack() would have finished it");
      this.#dispatcher.release(job);
    } else if (failure) {
      report(`failed at attempt ${item.attempt}`);
      this.#dispatcher.finish(job, "retry", errorText(failure.error));
    } else {
      this.#dispatcher.finish(job, "ack");
    }
  }

  #warn(message: string): void {
    this.sessions.transport.settings.warn(message);
  }
}

/** Formats what a handler has thrown. It may quote a job's data, which must not forge a log line or control a terminal. */
export function describe(error: unknown): string {
  const text = typeof error === "string" ? error : inspect(error);
  return text.replace(/\p{Cc}/gu, (c) => (c === "\n" ? "\n  " : `\\x${c.charCodeAt(0).toString(16).padStart(2, "0")}`));
}
