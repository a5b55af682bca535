import { isDeepStrictEqual } from "node:util";
import { Contender, type Target } from "./contender.js";
import { NoNodeError } from "./errors.js";
import { Hold, Item, holding, transact } from "./hold.js";
import * as op from "./op.js";
import { hasCode } from "./problem.js";
import { type InstanceOptions, Registration } from "./registration.js";
import { Sessions } from "./session.js";
import { type Options, Settings } from "./settings.js";
import { type Query, type Request, Transport, nodeResource, resource } from "./transport.js";
import { checkOptions, eventOf, hex, instancesOf, leaderOf, nodeOf, statOf, toBytes } from "./values.js";
import type { Config, Data, Instance, Json, Leader, Node, Outcome, Result, Stat, WatchEvent } from "./values.js";

export interface CallOptions {
  /** Rejects the call with its reason. A write may then still be applied, at most once. */
  signal?: AbortSignal;
}

export interface WaitOptions extends CallOptions {
  /** How long to wait before a WaitTimeoutError; by default forever. */
  timeoutMs?: number;
}

/** A ZooKeeper library whose clients use the same lock or election. */
export type Library = "kazoo" | "curator" | "curator-rw" | "curator-latch";

export interface LockOptions extends WaitOptions {
  /** Acquire as a reader. */
  shared?: boolean;
  label?: Data;
  compatible?: Library;
}

export interface CampaignOptions extends WaitOptions {
  /** What observers see. */
  value?: Data;
  compatible?: Library;
}

export interface ServiceFilter extends CallOptions {
  /** False includes unhealthy instances. */
  passing?: boolean;
  tag?: string;
}

type Work<H, T> = (hold: H) => T | Promise<T>;
type Read = Omit<Request, "method" | "path">;

/**
 * A connection to a cluster. It retries, fails over and renews its session by itself, and applies
 * each write exactly once. An open session keeps the process running until {@link close}.
 */
export class Client {
  readonly #transport: Transport;
  readonly #sessions: Sessions;

  constructor(options: Options = {}) {
    this.#transport = new Transport(new Settings(options));
    this.#sessions = new Sessions(this.#transport);
  }

  /** Ends the session, which releases everything that it holds. Waiting calls reject with a ClosedError. */
  async close(): Promise<void> {
    await this.#sessions.close();
    await this.#transport.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Reads a node. A stale read needs no quorum; any other is linearizable. */
  async get(path: string, { stale, signal }: CallOptions & { stale?: boolean } = {}): Promise<Node> {
    return nodeOf(await this.#read(nodeResource("nodes", path), { query: { level: stale && "stale" }, signal }));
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
    return (await this.#pages(nodeResource("children", path), { query: { names: true }, signal })).flatMap((page) => page.names ?? []);
  }

  /** Reads a consistent snapshot of a subtree's readable nodes. */
  async tree(path: string, { signal }: CallOptions = {}): Promise<Node[]> {
    return (await this.#tree(path, { signal })).nodes;
  }

  /** Creates a node or replaces its data. With a version, the node must exist and have it. */
  async put(path: string, data: Data, options: CallOptions & { version?: number; parents?: boolean } = {}): Promise<Stat> {
    const { version, parents, signal } = checkOptions(options, "version parents signal");
    const request = { method: "PUT", path: nodeResource("nodes", path), query: { version, parents }, body: toBytes(data), signal };
    return statOf((await this.#transport.write(request)).body.stat);
  }

  /** Creates a node and returns its path. */
  async create(path: string, data: Data = "", { signal, ...options }: CallOptions & op.CreateOptions = {}): Promise<string> {
    return (await this.#apply(op.create(path, data, options), { signal })).path;
  }

  async delete(path: string, { signal, ...options }: CallOptions & op.Guards & { recursive?: boolean } = {}): Promise<void> {
    await this.#apply(op.delete(path, options), { signal });
  }

  /** Adds to a counter, creating it if necessary, and returns the sum. */
  async incr(path: string, by = 1, options: CallOptions = {}): Promise<number> {
    return (await this.#apply(op.incr(path, by), checkOptions(options, "signal"))).sum!;
  }

  /** Atomically applies ops if all checks in `when` hold, and `otherwise` if they do not. */
  async transaction(ops: readonly op.Op[], options: CallOptions & { when?: readonly op.Op[]; otherwise?: readonly op.Op[] } = {}): Promise<Outcome> {
    const { when = [], otherwise = [], signal } = checkOptions(options, "when otherwise signal");
    return transact(this.#sessions, "/v1/transactions", { if: when, then: ops, else: otherwise }, signal);
  }

  /**
   * Yields a Snapshot of a node or subtree, which need not exist, and then every change once. With
   * `since`, it starts with the changes after that zxid instead. It resumes on any server. If the
   * cluster no longer has the changes, another Snapshot follows.
   */
  async *watch(path: string, options: CallOptions & { recursive?: boolean; since?: bigint } = {}): AsyncGenerator<WatchEvent, never> {
    const { recursive, signal } = checkOptions(options, "recursive since signal");
    const request = { method: "GET", path: nodeResource("watch", path), persistent: true, signal };
    snapshots: for (let start = options.since; ; start = undefined) {
      if (start === undefined) {
        const snapshot = await this.#snapshot(path, recursive, { persistent: true, signal });
        yield snapshot;
        start = snapshot.zxid;
      }
      for (let since = hex(start); ; ) {
        const changes: WatchEvent[] = []; // of one transaction; only its end has an ID to resume from
        for await (const { id, body } of this.#transport.events({ ...request, query: { recursive, data: true, since } })) {
          if (body?.type === "Gap") continue snapshots;
          if (body) changes.push(eventOf(body));
          if (id) {
            yield* changes.splice(0);
            since = id;
          }
        }
      }
    }
  }

  /**
   * Runs work while holding a lock, and returns its result. Locks are granted in request order and
   * are not reentrant. If the hold is lost, its signal aborts and the call rejects with a HoldLostError.
   */
  async lock<T>(name: string, work: Work<Hold, T>, options: LockOptions = {}): Promise<T> {
    const { shared, compatible, label = "" } = checkOptions(options, "shared compatible label timeoutMs signal");
    return holding(this.#contender({ path: resource("locks", name), query: { shared, compatible }, body: toBytes(label) }), Hold, work, options);
  }

  /** Like {@link lock}, for `take` of a semaphore's permits. The first user stores their number. */
  async semaphore<T>(name: string, work: Work<Hold, T>, options: WaitOptions & { permits?: number; take?: number } = {}): Promise<T> {
    const { permits, take } = checkOptions(options, "permits take timeoutMs signal");
    return holding(this.#contender({ path: resource("semaphores", name), query: { permits, take } }), Hold, work, options);
  }

  /** Like {@link lock}, for one term of an election. */
  async campaign<T>(name: string, work: Work<Hold, T>, options: CampaignOptions = {}): Promise<T> {
    const { compatible, value = "" } = checkOptions(options, "compatible value timeoutMs signal");
    return holding(this.#contender({ path: resource("elections", name), query: { compatible }, body: toBytes(value) }), Hold, work, options);
  }

  /** Runs work as the leader and returns its result. After a loss it waits for work to end and campaigns again. */
  async lead<T>(name: string, work: Work<Hold, T>, options: CampaignOptions = {}): Promise<T> {
    for (;;) {
      let held: Hold | undefined;
      try {
        return await this.campaign(name, (hold) => work((held = hold)), options);
      } catch (error) {
        this.#tolerateLoss(error, held, "campaigning again");
      }
    }
  }

  async leader(name: string, { signal }: CallOptions = {}): Promise<Leader | undefined> {
    return leaderOf(await this.#read(resource("elections", name), { signal }));
  }

  /** Yields the current leader, and each new one. Undefined means that nobody leads. */
  async *watchLeader(name: string, { signal }: CallOptions = {}): AsyncGenerator<Leader | undefined, never> {
    return yield* this.#follow(resource("elections", name), leaderOf, {}, signal);
  }

  /** Adds an item and returns its path. */
  async enqueue(queue: string, data: Data, { signal, ...options }: CallOptions & { priority?: number } = {}): Promise<string> {
    return (await this.#apply(op.enqueue(queue, data, options), { signal })).path;
  }

  /** Counts a queue's items, including claimed ones. */
  async queueLength(queue: string, { signal }: CallOptions = {}): Promise<number> {
    return (await this.#read(resource("queues", queue, false), { signal })).length;
  }

  /** Like {@link lock}, for a queue's next item. It returns to the queue unless work acknowledges it. */
  async take<T>(queue: string, work: Work<Item, T>, options: WaitOptions = {}): Promise<T> {
    checkOptions(options, "timeoutMs signal");
    return holding(this.#contender({ path: resource("queues", queue, false), takesItem: true }), Item, work, options);
  }

  /**
   * Handles items one at a time, forever, acknowledging each unless handle has. If an item is lost,
   * the next one is taken. If handle throws, the item returns to the queue and the call rejects.
   */
  async consume(queue: string, handle: Work<Item, unknown>, { signal }: CallOptions = {}): Promise<never> {
    for (;;) {
      let held: Item | undefined;
      const work = async (item: Item) => {
        await handle((held = item));
        if (!item.acknowledged) await item.ack();
      };
      await this.take(queue, work, { signal }).catch((error: unknown) => this.#tolerateLoss(error, held, "skipping an item"));
    }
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
  async *watchInstances(service: string, { passing = true, tag, signal }: ServiceFilter = {}): AsyncGenerator<Instance[], never> {
    return yield* this.#follow(resource("services", service, false), instancesOf, { passing, tag }, signal);
  }

  /** Reads a configuration. T is not checked. */
  async getConfig<T = unknown>(name: string, { signal }: CallOptions = {}): Promise<Config<T>> {
    const { body, headers } = await this.#transport.call({ method: "GET", path: resource("config", name), signal });
    return { value: body, version: Number(headers.get("Coxswain-Version")), zxid: BigInt(headers.get("ETag")!.slice(1, -1)) };
  }

  /** Stores a JSON value as a new version. With `ifZxid` it rejects with a ConflictError unless that one is current. */
  async setConfig<T>(name: string, value: T, options: CallOptions & { ifZxid?: bigint; comment?: string } = {}): Promise<Config<T>> {
    const { ifZxid, comment, signal } = checkOptions(options, "ifZxid comment signal");
    const body = JSON.stringify(value, (_, field: unknown) => {
      if (typeof field === "number" && !Number.isFinite(field)) throw new RangeError(`JSON cannot represent ${field}`); // it would be null
      return field;
    });
    const headers = ifZxid === undefined ? undefined : { "If-Match": `"${hex(ifZxid)}"` };
    const request = { method: "PUT", path: resource("config", name), query: { comment }, body, headers, signal };
    const { version, zxid } = (await this.#transport.write(request)).body;
    return { value, version, zxid: BigInt(zxid) };
  }

  /** Yields the current value and each new one. While it is absent or invalid, it warns and waits. */
  async *watchConfig<T = unknown>(name: string, { signal }: CallOptions = {}): AsyncGenerator<Config<T>, void> {
    for await (const { error, value, version, zxid } of this.#follow(resource("config", name), (body) => body, {}, signal)) {
      if (error) this.#transport.settings.warn(`configuration ${name}: ${error}`);
      else yield { value, version, zxid: BigInt(zxid) };
    }
  }

  #contender(target: Target): Contender {
    return new Contender(this.#sessions, target);
  }

  /** Throws error unless it reports the loss of hold. */
  #tolerateLoss(error: unknown, hold: Hold | undefined, next: string): void {
    if (!hold?.lostWith(error)) throw error;
    const { message, cause } = error as Error;
    this.#transport.settings.warn(`${next}: ${message}${cause ? ` (the work failed with ${cause})` : ""}`);
  }

  async #apply(one: op.Op, { signal }: CallOptions): Promise<Result> {
    return (await this.transaction([one], { signal })).results[0]!;
  }

  async #read(path: string, read: Read): Promise<Json> {
    return (await this.#transport.call({ method: "GET", path, ...read })).body;
  }

  async #pages(path: string, read: Read): Promise<Json[]> {
    const pages: Json[] = [];
    do pages.push(await this.#read(path, { ...read, query: { ...read.query, after: pages.at(-1)?.next } }));
    while (pages.at(-1).next);
    return pages;
  }

  async #tree(path: string, read: Read): Promise<WatchEvent> {
    const pages = await this.#pages(nodeResource("tree", path), { ...read, query: { data: true } });
    return { type: "Snapshot", path, zxid: BigInt(pages[0].zxid), nodes: pages.flatMap((page) => page.nodes.map(nodeOf)) };
  }

  async #snapshot(path: string, recursive: boolean | undefined, read: Read): Promise<WatchEvent> {
    for (;;) {
      try {
        const { body, headers } = await this.#transport.call({ method: "GET", path: nodeResource("nodes", path), ...read });
        if (!recursive) return { type: "Snapshot", path, zxid: BigInt(headers.get("Coxswain-Zxid")!), nodes: [nodeOf(body)] };
      } catch (error) {
        if (error instanceof NoNodeError) return { type: "Snapshot", path, zxid: error.zxid, nodes: [] };
        throw error;
      }
      try {
        return await this.#tree(path, read);
      } catch (error) {
        if (!hasCode(error, "NoNode", "Compacted")) throw error;
      }
    }
  }

  /** Yields each different state of a stream whose events are complete, as is the first after a retry. */
  async *#follow<T>(path: string, parse: (body: Json) => T, query: Query, signal?: AbortSignal): AsyncGenerator<T, never> {
    for (let last: [T] | undefined; ; ) {
      for await (const { body } of this.#transport.events({ method: "GET", path, query: { ...query, follow: true }, persistent: true, signal })) {
        if (!body || isDeepStrictEqual(last, [parse(body)])) continue;
        yield (last = [parse(body)])[0];
      }
    }
  }
}
