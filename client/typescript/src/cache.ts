import { posix } from "node:path";
import { ClosedError } from "./errors.js";
import type { Node, WatchEvent } from "./values.js";
import type { Watch } from "./watch.js";

/**
 * A subtree that a watch keeps current. It lags behind the cluster, by any time in an outage.
 *
 * Transactions appear whole and in order. Reads throw the error that has ended the watch, if one has.
 */
export class Cache {
  readonly #nodes = new Map<string, Node>();
  readonly #children = new Map<string, Set<string>>();
  readonly #watch: Watch<WatchEvent>;
  readonly #clientClosed: AbortSignal;
  #zxid = 0n;
  #failure?: { error: unknown };

  /** @internal */
  constructor(watch: Watch<WatchEvent>, snapshot: WatchEvent, clientClosed: AbortSignal) {
    this.#watch = watch;
    this.#clientClosed = clientClosed;
    this.#apply(snapshot);
    this.#follow().catch((error: unknown) => (this.#failure ??= { error }));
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
    this.#failure = { error: new ClosedError("the cache is closed") };
    await this.#watch.return();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #check(): void {
    this.#clientClosed.throwIfAborted();
    if (this.#failure) throw this.#failure.error;
  }

  async #follow(): Promise<void> {
    const transaction: WatchEvent[] = [];
    for await (const event of this.#watch) {
      transaction.push(event);
      if (event.position < event.zxid) continue; // only a transaction's last event advances it
      for (const each of transaction.splice(0)) this.#apply(each);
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
