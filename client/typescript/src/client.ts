/// <reference lib="esnext.disposable" preserve="true" />

import { Cache } from "./cache.js";
import { type Config, type ConfigVersion, configOf, configText, validConfigs, versionOf } from "./configs.js";
import { Contender, type Target } from "./contender.js";
import { deleteAll } from "./deletion.js";
import { ClosedError, NoNodeError, WaitTimeoutError } from "./errors.js";
import { Hold, acquire, describeLoss, transact } from "./hold.js";
import { Item } from "./item.js";
import { type JobStatus, lookUp } from "./jobs.js";
import { RateLimiter } from "./limiter.js";
import * as op from "./op.js";
import type { CallOptions, CampaignOptions, ConfigOptions, LockOptions, SemaphoreOptions, ServiceFilter, WaitOptions } from "./options.js";
import { Member, type Partition, type PartitionOptions } from "./partitions.js";
import type { WorkerOptions } from "./policy.js";
import { hasCode } from "./problem.js";
import { type FailedJob, type Schedule, type ScheduleOptions, failedJobs, queueResource, scheduleOf, scheduleResource } from "./queues.js";
import { Reentry } from "./reentry.js";
import { type InstanceOptions, Registration } from "./registration.js";
import { Sessions } from "./session.js";
import { type Options, Settings } from "./settings.js";
import type { State } from "./state.js";
import { type Request, Transport, nodeResource, recipeResource, resource } from "./transport.js";
import { checkOptions, ifMatch, instancesOf, leaderOf, nodeOf, parseClaims, statOf, toBytes } from "./values.js";
import type { Claim, Data, Instance, Json, Leader, Node, Outcome, Result, Stat, WatchEvent } from "./values.js";
import { Watch, changes, follow, pages, readableTree, tree } from "./watch.js";
import { Worker } from "./worker.js";

type Work<H, T> = (hold: H) => T | Promise<T>;

/**
 * A connection to a cluster. It retries, fails over and renews its session by itself, and applies
 * each write exactly once. An open session keeps the process running until {@link close}.
 *
 * The name of a lock, semaphore, election, queue, limiter or configuration is a path if it starts with a slash.
 */
export class Client {
  readonly #own: Sessions;
  readonly #reentry: Reentry;
  #closing?: Promise<void>;

  constructor(options: Options = {}) {
    const transport = new Transport(new Settings(options));
    this.#own = new Sessions(transport);
    this.#reentry = new Reentry(transport.closed, transport.settings.warn);
  }

  /** Calls that send a request use this instead of #own. */
  get #sessions(): Sessions {
    this.#own.transport.settings.checkIsolated();
    return this.#own;
  }

  get #transport(): Transport {
    return this.#sessions.transport;
  }

  get state(): State {
    return this.#own.transport.states.current;
  }

  /** Calls listener with each new state, until the returned function is called. */
  addListener(listener: (state: State) => void): () => void {
    return this.#own.transport.states.listen(listener);
  }

  /**
   * Ends the session, which releases everything that it holds. Waiting calls reject with a ClosedError,
   * except that a reentrant call rejects with a HoldLostError when its turn comes.
   */
  async close(): Promise<void> {
    this.#closing ??= this.#own.close(); // a second call must not abort the first one's request
    await this.#closing;
    this.#own.transport.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Reads a node. A stale read needs no quorum; any other is linearizable. */
  async get(path: string, { stale, signal }: CallOptions & { stale?: boolean } = {}): Promise<Node> {
    return nodeOf(await this.#read(nodeResource("nodes", path), { query: { level: stale && "stale" }, kind: stale ? "stale" : "read", signal }));
  }

  async exists(path: string, options: CallOptions = {}): Promise<Stat | undefined> {
    try {
      return (await this.get(path, options)).stat;
    } catch (error) {
      if (error instanceof NoNodeError) return undefined;
      throw error;
    }
  }

  /** Lists the names of a node's children in order. Unlike {@link tree}, a long list is not a snapshot. */
  async children(path: string, { signal }: CallOptions = {}): Promise<string[]> {
    return (await pages(this.#transport, nodeResource("children", path), { query: { names: true }, signal })).flatMap((page) => page.names ?? []);
  }

  /** Reads a consistent snapshot of a subtree. An unreadable node causes a NoAuthError, unless `skipUnreadable` is set. */
  async tree(path: string, options: CallOptions & { skipUnreadable?: boolean } = {}): Promise<Node[]> {
    const { skipUnreadable, signal } = checkOptions(options, "skipUnreadable signal");
    const read = skipUnreadable ? tree : readableTree;
    return (await read(this.#transport, path, { signal })).nodes;
  }

  /** Creates a node or replaces its data. With an mzxid or version, the node must exist and have it. */
  async put(path: string, data: Data, options: CallOptions & { mzxid?: bigint; version?: number; parents?: boolean } = {}): Promise<Stat> {
    const { mzxid, version, parents, signal } = checkOptions(options, "mzxid version parents signal");
    const headers = ifMatch(mzxid);
    const request: Request = { method: "PUT", path: nodeResource("nodes", path), query: { version, parents }, body: toBytes(data), headers, kind: "write", signal };
    return statOf((await this.#transport.write(request)).body.stat);
  }

  /** Creates a node and returns its path. */
  async create(path: string, data: Data = "", { signal, ...options }: CallOptions & op.CreateOptions = {}): Promise<string> {
    return (await this.#apply(op.create(path, data, options), { signal })).path;
  }

  async delete(path: string, { signal, ...options }: CallOptions & op.Guards & { recursive?: boolean } = {}): Promise<void> {
    await this.#apply(op.delete(path, options), { signal });
  }

  /**
   * Deletes a subtree of any size, in batches if it is too large for one transaction. Other clients
   * then see a partial tree, and an error leaves the rest in place for another call.
   */
  async deleteAll(path: string, options: CallOptions = {}): Promise<void> {
    const { signal } = checkOptions(options, "signal");
    await deleteAll(this.#transport, (ops) => this.transaction(ops, { signal }), path, signal);
  }

  /**
   * Adds to a counter, creating it if necessary, and returns the sum. If a number cannot represent that,
   * the write is applied and the call rejects with a RangeError; use `op.incr` and `bigSum`.
   */
  async incr(path: string, by = 1, options: CallOptions = {}): Promise<number> {
    const { sum, bigSum } = await this.#apply(op.incr(path, by), checkOptions(options, "signal"));
    if (sum === undefined) throw new RangeError(`${path} was incremented to ${bigSum}, which is not a safe integer; use op.incr and bigSum`);
    return sum;
  }

  /** Atomically applies ops if all checks in `when` hold, and `otherwise` if they do not. */
  async transaction(ops: readonly op.Op[], options: CallOptions & { when?: readonly op.Op[]; otherwise?: readonly op.Op[] } = {}): Promise<Outcome> {
    if (!Array.isArray(ops)) throw new TypeError("want the operations in an array, as in transaction([a, b])");
    const { when = [], otherwise = [], signal } = checkOptions(options, "when otherwise signal");
    return transact(this.#sessions, "/v1/transactions", { if: when, then: ops, else: otherwise }, signal);
  }

  /**
   * Yields a Snapshot of a node or subtree, which need not exist, and then every change once. With
   * `since`, which is the position of an event, it starts with the changes after that instead. It
   * resumes on any server. If the cluster no longer has the changes, another Snapshot follows.
   * An unreadable descendant ends it with a NoAuthError, unless `skipUnreadable` is set.
   */
  watch(path: string, options: CallOptions & { recursive?: boolean; since?: bigint; skipUnreadable?: boolean } = {}): Watch<WatchEvent> {
    return new Watch((signal) => changes(this.#transport, path, { ...checkOptions(options, "recursive since skipUnreadable signal"), signal }), options.signal);
  }

  /**
   * Loads a subtree, which need not exist, and keeps it current in memory until it is closed or `signal`
   * aborts. An unreadable node causes a NoAuthError, unless `skipUnreadable` is set.
   */
  async cache(path: string, options: CallOptions & { skipUnreadable?: boolean } = {}): Promise<Cache> {
    const cache = new Cache(this.#transport.closed, checkOptions(options, "skipUnreadable signal").signal);
    const { skipUnreadable } = options;
    return cache.start((signal) => changes(this.#transport, path, { recursive: true, skipUnreadable, signal }));
  }

  /**
   * Runs work while holding a lock, and returns its result. Locks are granted in request order. If the
   * hold is lost, its signal aborts and the call rejects with a HoldLostError. Work that acquires the
   * lock again waits for itself, unless both calls set `reentrant`. Concurrent calls that reenter take turns.
   */
  async lock<T>(name: string, work: Work<Hold, T>, options: LockOptions & { reentrant?: boolean } = {}): Promise<T> {
    const { reentrant, ...rest } = checkOptions(options, "shared compatible label reentrant timeoutMs signal");
    if (!reentrant) return (await this.acquire(name, rest)).run(work);
    const key = `${Boolean(rest.shared)} ${recipeResource("locks", name)}`;
    return this.#reentry.run(key, () => this.acquire(name, rest), work, rest);
  }

  /** Lists a lock's holders and then its waiters. For a semaphore or an election, pass its path. */
  async contenders(name: string, { signal }: CallOptions = {}): Promise<Claim[]> {
    const path = nodeResource("explain", name.startsWith("/") ? name : `/locks/${name}`);
    const claims: Claim[] = await this.#read(path, { signal, parse: parseClaims });
    return claims.sort((a, b) => Number(b.holds) - Number(a.holds));
  }

  /** Waits for a lock, which the caller must release. */
  async acquire(name: string, options: LockOptions = {}): Promise<Hold> {
    const { shared, compatible, label = "" } = checkOptions(options, "shared compatible label timeoutMs signal");
    return acquire(this.#contender({ path: recipeResource("locks", name), query: { shared, compatible }, body: toBytes(label) }), Hold, options);
  }

  /** Like {@link acquire}, but returns undefined instead of waiting. */
  async tryAcquire(name: string, options: Omit<LockOptions, "timeoutMs"> = {}): Promise<Hold | undefined> {
    try {
      return await this.acquire(name, { ...checkOptions(options, "shared compatible label signal"), timeoutMs: 0 });
    } catch (error) {
      if (error instanceof WaitTimeoutError) return undefined;
      throw error;
    }
  }

  /** Like {@link lock}, for `take` of a semaphore's permits. Its users must agree on the total. */
  async semaphore<T>(name: string, work: Work<Hold, T>, options: SemaphoreOptions = {}): Promise<T> {
    return (await this.acquirePermits(name, options)).run(work);
  }

  /** Like {@link acquire}, for a semaphore. */
  async acquirePermits(name: string, options: SemaphoreOptions = {}): Promise<Hold> {
    const { permits, take } = checkOptions(options, "permits take timeoutMs signal");
    return acquire(this.#contender({ path: recipeResource("semaphores", name), query: { permits, take } }), Hold, options);
  }

  /** Like {@link lock}, for one term of an election. */
  async campaign<T>(name: string, work: Work<Hold, T>, options: CampaignOptions = {}): Promise<T> {
    return (await this.acquireLeadership(name, options)).run(work);
  }

  /** Like {@link acquire}, for one term of an election. */
  async acquireLeadership(name: string, options: CampaignOptions = {}): Promise<Hold> {
    const { compatible, value = "" } = checkOptions(options, "compatible value timeoutMs signal");
    return acquire(this.#contender({ path: recipeResource("elections", name), query: { compatible }, body: toBytes(value) }), Hold, options);
  }

  /** Runs work as the leader and returns its result. After a loss meanwhile, it waits for work to end and campaigns again. */
  async lead<T>(name: string, work: Work<Hold, T>, options: CampaignOptions = {}): Promise<T> {
    for (;;) {
      let held: Hold | undefined;
      let finished = false;
      const term = async (hold: Hold) => {
        held = hold;
        const result = await work(hold);
        finished = hold.valid; // otherwise the loss may be why it returned
        return result;
      };
      try {
        return await this.campaign(name, term, options);
      } catch (error) {
        const lost = held ? held.lostWith(error) : hasCode(error, "Lost"); // the waiter was deleted
        if (finished || !lost) throw error;
        if (this.#transport.states.current === "closed") throw new ClosedError("the client is closed");
        this.#transport.settings.warn(`campaigning again: ${describeLoss(error)}`);
      }
    }
  }

  async leader(name: string, { signal }: CallOptions = {}): Promise<Leader | undefined> {
    return leaderOf(await this.#read(recipeResource("elections", name), { signal }));
  }

  /** Yields the current leader, and each new one. Undefined means that nobody leads. */
  watchLeader(name: string, options: CallOptions = {}): Watch<Leader | undefined> {
    return new Watch((signal) => follow(this.#transport, recipeResource("elections", name), leaderOf, { signal }), options.signal);
  }

  /**
   * Shares partitions evenly with the other members, and calls work for each one owned. Every member needs
   * a unique name and the same partitions. The call resolves only after `stop`.
   *
   * work should return once its partition is revoked. The next owner starts after that, or after the hold
   * is lost. If work throws, that is logged, and it runs again after a second.
   */
  async ownPartitions(name: string, member: string, partitions: readonly string[], work: Work<Partition, unknown>, options: PartitionOptions = {}): Promise<void> {
    if (!Array.isArray(partitions)) throw new TypeError("want the partitions in an array of strings");
    await new Member(this.#sessions, name, { member, partitions: [...partitions] }, work, checkOptions(options, "stop stopTimeoutMs signal")).run();
  }

  /** Adds a job and returns its ID. If `key` makes it a duplicate, it returns the first job's ID instead. */
  async enqueue(queue: string, data: Data, options: CallOptions & op.EnqueueOptions = {}): Promise<string> {
    return (await this.tryEnqueue(queue, data, options)).id;
  }

  /** Like {@link enqueue}, but also reports whether the job was added, which a duplicate is not. */
  async tryEnqueue(queue: string, data: Data, { signal, ...options }: CallOptions & op.EnqueueOptions = {}): Promise<{ id: string; added: boolean }> {
    const { path, existed } = await this.#sessions.enqueuer.add(queue, toBytes(data), options, signal);
    return { id: path, added: !existed };
  }

  /**
   * Removes a waiting, delayed or failed job. Rejects with NoNodeError if it is gone, and NodeExistsError if it
   * is claimed. With `ifData`, an item that has other data counts as gone.
   */
  async cancel(queue: string, id: string, options: CallOptions & { ifData?: Data } = {}): Promise<void> {
    const { ifData, signal } = checkOptions(options, "ifData signal");
    const body = JSON.stringify({ id, base64: ifData === undefined ? undefined : toBytes(ifData).toString("base64") });
    await this.#transport.write({ method: "POST", path: `${queueResource(queue)}/cancel`, body, signal });
  }

  /**
   * Looks up a job by its ID, or the ID's last component. It waits up to `waitMs` for the state failed, finished,
   * cancelled or unknown, and then returns the job in whatever state. Only {@link Item.finish} makes it
   * finished; after a plain acknowledgement it is unknown.
   */
  async job(queue: string, id: string, options: CallOptions & { waitMs?: number } = {}): Promise<JobStatus> {
    const { waitMs = 0, signal } = checkOptions(options, "waitMs signal");
    return lookUp(this.#transport, queue, id, waitMs, signal);
  }

  /** Like {@link cancel}, but also removes a running job, whose worker loses it. {@link job} then reports it as cancelled. */
  async abort(queue: string, id: string, { signal }: CallOptions = {}): Promise<void> {
    await this.#transport.write({ method: "POST", path: `${queueResource(queue)}/abort`, body: JSON.stringify({ id }), signal });
  }

  /** Counts a queue's items, including claimed and delayed ones, but not failed ones. */
  async queueLength(queue: string, { signal }: CallOptions = {}): Promise<number> {
    return (await this.#read(queueResource(queue), { signal })).length;
  }

  /** Lists the jobs that have failed and stayed in queue. A long list is not a snapshot. */
  async failedJobs(queue: string, { signal }: CallOptions = {}): Promise<FailedJob[]> {
    return failedJobs(this.#transport, queue, signal);
  }

  /** Gives a failed job new attempts, under the same ID. If queue is a `failedQueue`, the job returns to where it failed. */
  async requeue(queue: string, id: string, { signal }: CallOptions = {}): Promise<void> {
    await this.#transport.write({ method: "POST", path: `${queueResource(queue)}/requeue`, body: JSON.stringify({ id }), signal });
  }

  /** Keeps all workers from taking a queue's jobs. Running jobs finish, and new ones can still be added. */
  async pauseQueue(queue: string, { signal }: CallOptions = {}): Promise<void> {
    await this.#transport.write({ method: "PUT", path: `${queueResource(queue)}/pause`, signal });
  }

  async resumeQueue(queue: string, { signal }: CallOptions = {}): Promise<void> {
    await this.#transport.write({ method: "DELETE", path: `${queueResource(queue)}/pause`, signal });
  }

  async queuePaused(queue: string, { signal }: CallOptions = {}): Promise<boolean> {
    return (await this.#read(queueResource(queue), { signal })).paused ?? false;
  }

  /**
   * Creates or replaces a schedule, which adds one job to queue for each time that matches the cron rule.
   * An unchanged rule keeps its next run, so every replica can call this when it starts.
   */
  async schedule(queue: string, name: string, cron: string, options: CallOptions & ScheduleOptions = {}): Promise<void> {
    const { zone, data = "", priority, runMissed, signal } = checkOptions(options, "zone data priority runMissed signal");
    const query = { cron, zone, priority, run_missed: runMissed };
    await this.#transport.write({ method: "PUT", path: scheduleResource(queue, name), query, body: toBytes(data), signal });
  }

  /** Removes a schedule, if it exists. The jobs that it has added stay. */
  async unschedule(queue: string, name: string, { signal }: CallOptions = {}): Promise<void> {
    await this.#transport.write({ method: "DELETE", path: scheduleResource(queue, name), signal });
  }

  async schedules(queue: string, { signal }: CallOptions = {}): Promise<Schedule[]> {
    return (await this.#read(`${queueResource(queue)}/schedules`, { signal })).schedules.map(scheduleOf);
  }

  /** Like {@link lock}, for a queue's next item. It returns to the queue unless work acknowledges it. */
  async take<T>(queue: string, work: Work<Item, T>, options: WaitOptions = {}): Promise<T> {
    checkOptions(options, "timeoutMs signal");
    return (await acquire(this.#contender({ path: queueResource(queue), takesItem: true }), Item, options)).run(work);
  }

  /**
   * Calls handle for each job, and acknowledges the job if handle returns without calling `ack`, `retry`,
   * `postpone` or `fail`. A job whose signal has aborted is not acknowledged.
   *
   * If handle throws, or one of those calls has failed, the error is logged and stored with the job, which
   * is retried after a delay. After `maxAttempts` it fails instead. The call resolves only after `stop`.
   */
  consume(queue: string, handle: Work<Item, unknown>, options?: CallOptions & WorkerOptions & { stop?: undefined }): Promise<never>;
  consume(queue: string, handle: Work<Item, unknown>, options?: CallOptions & WorkerOptions): Promise<void>;
  async consume(queue: string, handle: Work<Item, unknown>, options: CallOptions & WorkerOptions = {}): Promise<void> {
    await new Worker(this.#sessions, queue, handle, options).run();
  }

  /** Returns a rate limiter that gains `rate` tokens per second, and holds at most `burst`. */
  limiter(name: string, rate: number, burst: number): RateLimiter {
    return new RateLimiter(() => this.#transport, name, rate, burst);
  }

  /** Registers an instance at HOST:PORT. */
  async register(service: string, address: string, options: InstanceOptions = {}): Promise<Registration> {
    return Registration.open(this.#sessions, service, address, checkOptions(options, "id tags metadata signal"));
  }

  /** Lists a service's healthy instances. */
  async instances(service: string, { passing = true, tag, signal }: ServiceFilter = {}): Promise<Instance[]> {
    return instancesOf(await this.#read(resource("services", service, false), { query: { passing, tag }, signal }));
  }

  /** Yields what {@link instances} returns, now and after it changes. Rapid changes may be merged. */
  watchInstances(service: string, options: ServiceFilter = {}): Watch<Instance[]> {
    const { passing = true, tag } = options;
    return new Watch((signal) => follow(this.#transport, resource("services", service, false), instancesOf, { query: { passing, tag }, recovers: true, signal }), options.signal);
  }

  /** Reads a configuration. T is not checked. */
  async getConfig<T = unknown>(name: string, { signal }: CallOptions = {}): Promise<Config<T>> {
    const { body, headers } = await this.#transport.call({ method: "GET", path: recipeResource("config", name), signal });
    return { value: body, version: Number(headers["coxswain-version"]), zxid: BigInt(headers.etag!.slice(1, -1)) };
  }

  /**
   * Stores a JSON value as a new version. With `ifZxid` it rejects with a ConflictError unless that one is current.
   * It rejects with an InvalidError if value violates the JSON Schema. Passing `schema` replaces that, and `{}` removes it.
   */
  async setConfig<T>(name: string, value: T, options: ConfigOptions & { schema?: object } = {}): Promise<Config<T>> {
    const { ifZxid, comment, schema, signal } = checkOptions(options, "ifZxid comment schema signal");
    // A Promise or a Map would be encoded as {}, which removes the schema.
    if (schema !== undefined && Object.prototype.toString.call(schema) !== "[object Object]") throw new TypeError("schema must be a plain object");
    const query = { comment, schema: schema !== undefined };
    const body = configText(query.schema ? { schema, value } : value);
    const request = { method: "PUT", path: recipeResource("config", name), query, body, headers: ifMatch(ifZxid), signal };
    return configOf((await this.#transport.write(request)).body, value);
  }

  /** Reads a configuration's JSON Schema, which is `{}` if it has none. */
  async configSchema(name: string, { signal }: CallOptions = {}): Promise<Record<string, unknown>> {
    return this.#read(recipeResource("config", name), { query: { schema: true }, signal });
  }

  /** Lists the retained versions, newest first. */
  async configHistory<T = unknown>(name: string, { signal }: CallOptions = {}): Promise<ConfigVersion<T>[]> {
    return (await this.#read(recipeResource("config", name), { query: { history: true }, signal })).versions.map(versionOf<T>);
  }

  /** Like {@link setConfig}, with the value of an earlier version. Rejects with a NoNodeError unless that is retained. */
  async rollbackConfig<T = unknown>(name: string, version: number, options: ConfigOptions = {}): Promise<Config<T>> {
    const { ifZxid, comment, signal } = checkOptions(options, "ifZxid comment signal");
    const request = { method: "POST", path: recipeResource("config", name), query: { rollback: version, comment }, headers: ifMatch(ifZxid), signal };
    const { body } = await this.#transport.write(request);
    return configOf(body, body.value);
  }

  /** Yields the last valid value and each new one. It warns about an absent or invalid value. */
  watchConfig<T = unknown>(name: string, options: CallOptions = {}): Watch<Config<T>> {
    return new Watch((signal) => validConfigs<T>(this.#transport, name, signal), options.signal);
  }

  #contender(target: Target): Contender {
    return new Contender(this.#sessions, target);
  }

  async #apply(one: op.Op, { signal }: CallOptions): Promise<Result> {
    return (await this.transaction([one], { signal })).results[0]!;
  }

  async #read(path: string, read: Partial<Request>): Promise<Json> {
    return (await this.#transport.call({ method: "GET", path, ...read })).body;
  }
}
