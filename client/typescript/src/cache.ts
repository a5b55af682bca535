import { posix } from "node:path";
import { ClosedError } from "./errors.js";
import { Scope, sleep } from "./signals.js";
import type { Node, WatchEvent } from "./values.js";
import { timing } from "./watch.js";

type Events = AsyncGenerator<WatchEvent, never>;

/**
 * A subtree that a watch keeps current. It lags behind the cluster, by any time in an outage.
 *
 * Transactions appear whole and in order. If the server rejects the watch or a node is unreadable,
 * reads throw that error until the cache has loaded again.
 */
export class Cache {
  readonly #nodes = new Map<string, Node>();
  readonly #children = new Map<string, Set<string>>();
  readonly #closing: Scope;
  #follower?: Promise<void>;
  #zxid = 0n;
  #failure?: { error: unknown };

  /** @internal */
  constructor(clientClosed: AbortSignal, signal?: AbortSignal) {
    this.#closing = new Scope(clientClosed, signal);
  }

  /** @internal */
  async start(watch: (signal: AbortSignal) => Events): Promise<this> {
    const events = watch(this.#closing.signal);
    try {
      this.#apply((await events.next()).value);
    } catch (error) {
      this.#closing.detach();
      throw error;
    }
    this.#follower = this.#keepCurrent(events, watch).catch(() => this.#closing.detach());
    return this;
  }

  /** The cache contains every change up to this transaction. */
  get zxid(): bigint {
    return this.#zxid;
  }

  /** Returns a node as of its last write. Later changes to its children leave its stat alone. */
  get(path: string): Node | undefined {
    this.#check();
    return this.#nodes.get(path);
  }

  /** Lists the names of a node's children in order. */
  children(path: string): string[] {
    this.#check();
    return [...(this.#children.get(path) ?? [])].sort();
  }

  /** Returns all nodes by path, as of one transaction. */
  nodes(): Map<string, Node> {
    this.#check();
    return new Map(this.#nodes);
  }

  async close(): Promise<void> {
    this.#closing.abort(new ClosedError("the cache is closed"));
    await this.#follower;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #check(): void {
    this.#closing.signal.throwIfAborted();
    if (this.#failure) throw this.#failure.error;
  }

  /** Rejects when the cache is closed. */
  async #keepCurrent(events: Events, watch: (signal: AbortSignal) => Events): Promise<never> {
    for (;;) {
      await this.#follow(events).catch((error: unknown) => (this.#failure = { error }));
      await sleep(timing.reloadPause, this.#closing.signal);
      events = watch(this.#closing.signal);
    }
  }

  async #follow(events: Events): Promise<void> {
    const transaction: WatchEvent[] = [];
    for await (const event of events) {
      transaction.push(event);
      if (event.position < event.zxid) continue; // only a transaction's last event advances it
      for (const each of transaction.splice(0)) this.#apply(each);
      this.#failure = undefined;
    }
  }

  #apply({ type, path, nodes, position }: WatchEvent): void {
    if (type === "Snapshot") {
      this.#nodes.clear();
      this.#children.clear();
    } else if (type === "Deleted") {
      this.#nodes.delete(path);
      this.#children.delete(path);
      this.#children.get(posix.dirname(path))?.delete(posix.basename(path));
    }
    for (const node of nodes) {
      this.#nodes.set(node.path, node);
      const parent = posix.dirname(node.path);
      if (node.path !== "/") this.#children.set(parent, (this.#children.get(parent) ?? new Set<string>()).add(posix.basename(node.path)));
    }
    this.#zxid = position;
  }
}
