// A worker's batch requests. Each one finishes the jobs whose handlers have ended, and claims jobs for
// the free slots. The server decides how long a failing job waits, and when it has failed for good.

import { Contender, retryMax, retryMin, stepMin } from "./contender.js";
import { AuthFailedError } from "./errors.js";
import { holderTimeout } from "./hold.js";
import type { Policy } from "./policy.js";
import { hasCode } from "./problem.js";
import { type Grant, type Session, type Sessions, isExpiry, poll } from "./session.js";
import { onAbort, sleep } from "./signals.js";
import type { Request } from "./transport.js";
import type { Json } from "./values.js";

const finishesMax = 256; // per request; the server acknowledges that many in one write
const rejectionPause = 1000; // before a job that cannot be finished is released, so that it does not spin

/** How long a job that may have crashed its worker keeps the worker from taking others. */
export const suspectPause = 10_000;

/** A claimed job. @internal */
export interface Job {
  readonly id: string;
  readonly contender: Contender;
  readonly grant: Grant;
}

interface Finish {
  readonly job: Job;
  readonly action: "ack" | "retry" | "refund";
  readonly error?: string;
}

interface Listener {
  /** Runs a job, which occupies a slot until it is passed to finish or release. */
  start(job: Job): void;
  /** Reports that no more jobs can be taken. It must abort the signal `stopping`. */
  fail(error: unknown): void;
}

/**
 * At most one request that takes and one that finishes are in flight, so the jobs that end meanwhile
 * form the next batch.
 *
 * @internal
 */
export class Dispatcher {
  readonly running = new Set<Job>();
  readonly #finished: Finish[] = []; // for the next request
  #stalled = 0; // slots of jobs that are being released, wait after a rejection or have timed out
  #finishing = 0; // requests in flight
  #taking = false;
  #obstructed = false; // the cluster refuses to say what a request has claimed
  #suspect?: { job: Job; timer: NodeJS.Timeout };
  #scheduled = false;
  #changed?: () => void;

  constructor(
    private readonly sessions: Sessions,
    private readonly policy: Policy,
    private readonly stopping: AbortSignal,
    private readonly listener: Listener,
  ) {}

  /** Whether every job that the worker knows about has left it. */
  get drained(): boolean {
    return this.running.size + this.#finished.length + this.#stalled + this.#finishing === 0;
  }

  /** Whether a request in flight may claim jobs, or some that it has claimed have yet to start. */
  get taking(): boolean {
    return this.#taking && !this.#obstructed;
  }

  /** Resolves once done reports true. It replaces an earlier call, which then never resolves. */
  until(done: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#changed = () => done() && resolve();
      this.#changed();
    });
  }

  /** Sends the request that is due, after the handlers of one response have had their turn. */
  wake(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    setImmediate(() => {
      this.#scheduled = false;
      this.#dispatch();
      this.#changed?.();
    });
  }

  /** Frees the slot of job, and ends its claim in the next request. */
  finish(job: Job, action: Finish["action"], error?: string): void {
    if (action === "refund") job.grant.end();
    job.grant.ending = true;
    this.#finished.push({ job, action, error });
    this.free(job);
  }

  /** Returns job to the queue, which uses an attempt. Unlike a batch, that works at any of the cluster's limits. */
  release(job: Job, afterPause = false): void {
    job.grant.ending = false;
    this.stall(sleep(afterPause ? rejectionPause : 0).then(() => job.contender.release()));
    this.free(job);
  }

  /** Frees the slot of a job whose claim has ended. */
  free(job: Job): void {
    this.running.delete(job);
    if (this.#suspect?.job === job) this.#resume();
    this.wake();
  }

  #resume(): void {
    clearTimeout(this.#suspect?.timer);
    this.#suspect = undefined;
    this.wake();
  }

  /** Occupies a slot until work ends. */
  stall(work: Promise<unknown>): void {
    this.#stalled++;
    void work.finally(() => {
      this.#stalled--;
      this.wake();
    });
  }

  #dispatch(): void {
    const stopping = this.stopping.aborted;
    const free = Math.max(this.policy.concurrency - this.running.size - this.#stalled, 0);
    const take = stopping || this.#taking || this.#suspect ? 0 : free;
    // The refunds of a stop have little time, so they do not wait for the request in flight.
    const mayFinish = this.#finishing === 0 || (stopping && this.running.size === 0);
    const finishes = mayFinish ? this.#finished.splice(0, finishesMax) : [];
    // While finished jobs are held up, as by a rate limit, new ones would only add to them.
    if (finishes.length > 0 || (take > 0 && this.#finished.length === 0)) void this.#exchange(finishes, take);
  }

  async #exchange(finishes: Finish[], take: number): Promise<void> {
    const waits = finishes.length === 0;
    const began = performance.now();
    if (take > 0) this.#taking = true;
    if (!waits) this.#finishing++;
    let jobs: Job[] = [];
    try {
      const session = await this.sessions.get(true, waits ? this.stopping : undefined);
      const claimed = await this.#send(session, finishes, take);
      jobs = await Promise.all(claimed.map((state) => this.#adopt(session, state)));
    } catch (error) {
      this.#noteError(error, finishes, waits);
    }
    if (waits && jobs.length === 0) await sleep(began + stepMin - performance.now(), this.stopping).catch(() => {});
    if (!waits) this.#finishing--;
    for (const job of jobs) {
      // The handlers start in one turn of the event loop, so the times for which they block it add up.
      if (job.grant.session.overdue && job.grant.valid()) await job.grant.session.catchUp();
      this.running.add(job);
      if (job.contender.state.suspect) this.#suspect = { job, timer: setTimeout(() => this.#resume(), suspectPause).unref() };
      this.listener.start(job);
    }
    if (take > 0) this.#taking = false;
    this.wake();
  }

  async #adopt(session: Session, state: Json): Promise<Job> {
    const contender = new Contender(this.sessions, this.policy.target);
    return { id: state.id, contender, grant: await contender.adopt(session, state) };
  }

  /** Makes one request, removes the entries of finishes as it settles them, and returns the claimed items. */
  async #send(session: Session, finishes: Finish[], take: number): Promise<Json[]> {
    const waits = finishes.length === 0;
    let mayHaveApplied = false;
    const request: Request = {
      method: "POST",
      path: this.policy.target.path + "/batch",
      query: { ...this.policy.query, take },
      body: JSON.stringify({ finish: finishes.map(({ job, action, error }) => ({ hold: job.grant.token, action, error })) }),
      history: { sent: false, uncertain: false },
      onUncertain: () => (mayHaveApplied = true),
    };
    const done = session.transport.number(request);
    const forget = onAbort(this.stopping, () => (request.query!.take = 0)); // in the remaining attempts
    const patience = waits ? { persistent: true, waitMs: poll, signal: this.stopping } : { timeoutMinMs: holderTimeout(session), outlastsThrottling: true };
    try {
      const { finished, items } = (await session.call({ ...request, ...patience })).body;
      finishes.splice(0).forEach((finish, i) => this.#settle(finish, finished[i]));
      return items;
    } catch (error) {
      this.#noteError(error, finishes, waits);
      return take > 0 && mayHaveApplied ? await this.#collect(session, request) : [];
    } finally {
      forget();
      done();
    }
  }

  /** Only a request without finishes stops the worker. If the error concerns taking, the next such request gets it too. */
  #noteError(error: unknown, finishes: Finish[], waits: boolean): void {
    for (const { job } of finishes.splice(0)) this.#giveUp(job, String(error));
    if (waits && !this.stopping.aborted && !isExpiry(error) && !hasCode(error, "Lost")) this.listener.fail(error);
  }

  /** Returns what an interrupted request has claimed. It keeps trying, because the session would hold those jobs for nobody. */
  async #collect(session: Session, request: Request): Promise<Json[]> {
    const replay = { ...request, query: { ...request.query, take: 0 }, persistent: true, replaysWait: true, releases: true };
    for (let pause = retryMin; !session.ended.aborted; pause = Math.min(2 * pause, retryMax)) {
      try {
        return (await session.call(replay)).body.items;
      } catch (error) {
        if (session.ended.aborted || !(request.history!.uncertain || error instanceof AuthFailedError)) break;
        if (!this.#obstructed) this.#warn(`cannot release ${this.policy.target.path} yet, and will keep trying: ${error}`);
        this.#obstructed = true;
        this.#noteError(error, [], true);
        this.wake();
      }
      await sleep(pause, session.ended).catch(() => {});
    }
    return [];
  }

  #settle(finish: Finish, { state, warnings = [], problem }: Json): void {
    const { job, action } = finish;
    for (const warning of warnings) this.#warn(`job ${job.id}: ${warning}`);
    if (state === "held") {
      // A switch-over waits for claims, so their holders must not wait for the switch-over.
      const temporary = [429, 503, 504].includes(problem.status) && problem.reason !== "read-only";
      if (temporary && !job.grant.loss) this.stall(sleep(retryMin).then(() => this.#finished.push(finish)));
      else this.#giveUp(job, problem.detail);
      return;
    }
    const { failedQueue } = this.policy.target;
    if (state === "failed") this.#warn(failedQueue ? `job ${job.id} was moved to the failed queue ${failedQueue}` : `job ${job.id} has failed for good`);
    if (state === "lost" && action !== "refund") this.#warn(`job ${job.id} was lost after its handler had ended, and may be delivered again`);
    job.contender.forget(action === "ack" && (state === "done" || state === "repeated"));
  }

  #giveUp(job: Job, cause: string): void {
    this.#warn(`cannot finish job ${job.id}, which may be delivered again: ${cause}`);
    this.release(job, job.grant.valid());
  }

  #warn(message: string): void {
    this.sessions.transport.settings.warn(message);
  }
}
