// Watches: event streams that resume on any server, and the iterator that delivers them.

import { posix } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { ClosedError, NoAuthError, NoNodeError, WaitTimeoutError } from "./errors.js";
import { hasCode } from "./problem.js";
import { Scope, Slots, sleep, until } from "./signals.js";
import { type Query, type Request, type Transport, nodeResource } from "./transport.js";
import { type Json, type Node, type WatchEvent, eventOf, hex, nodeOf } from "./values.js";

export const timing = { reloadPause: 5000 }; // after a rejection, which lasts until a secret or permission changes

export type Read = Omit<Request, "method" | "path">;

/** An endless iterator. It never ends silently: an error repeats, and reading after a `break` is one. */
export class Watch<T> implements AsyncGenerator<T, never> {
  readonly #source: AsyncGenerator<T, void>;
  readonly #closing = new Scope();
  readonly #turn = new Slots(1); // concurrent waits get the values in order
  #unread?: Promise<T>; // outlives a wait that times out
  #failure?: { error: unknown };

  /** @internal */
  constructor(source: (signal: AbortSignal) => AsyncGenerator<T, void>, signal?: AbortSignal) {
    const closing = this.#closing.signal;
    this.#source = (async function* () {
      const scope = new Scope(signal, closing);
      try {
        yield* source(scope.signal);
      } finally {
        scope.detach();
      }
    })();
  }

  async next(): Promise<IteratorResult<T, never>> {
    this.#closing.signal.throwIfAborted();
    try {
      return { done: false, value: await this.#take() };
    } catch (error) {
      if (this.#closing.signal.aborted) return { done: true, value: undefined as never };
      throw error;
    }
  }

  /**
   * Returns the next value, or rejects with a WaitTimeoutError after ms and loses nothing. In contrast,
   * a `next()` that has lost a `Promise.race` still consumes a value.
   */
  async nextWithin(ms: number): Promise<T> {
    this.#closing.signal.throwIfAborted();
    const timeout = new Scope();
    const stop = timeout.abortAfter(ms, () => new WaitTimeoutError(`nothing changed within ${ms} ms`));
    try {
      return await this.#take(timeout.signal);
    } finally {
      stop();
    }
  }

  return(value?: unknown): Promise<IteratorResult<T, never>>;
  async return(): Promise<IteratorResult<T, never>> {
    this.#closing.abort(new ClosedError("the watch is closed; leaving a for await loop closes it"));
    await this.#source.return();
    return { done: true, value: undefined as never };
  }

  async throw(error: unknown): Promise<IteratorResult<T, never>> {
    await this.return();
    throw error;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  #take(timeout?: AbortSignal): Promise<T> {
    return this.#turn.run(timeout, async () => {
      this.#unread ??= this.#pull();
      const value = await until(this.#unread, timeout);
      this.#unread = undefined;
      return value;
    });
  }

  async #pull(): Promise<T> {
    try {
      const { done, value } = await this.#source.next();
      if (!done) return value;
    } catch (error) {
      this.#failure = { error };
    }
    throw this.#failure ? this.#failure.error : this.#closing.signal.reason;
  }
}

export async function pages(transport: Transport, path: string, read: Read): Promise<Json[]> {
  const found: Json[] = [];
  do {
    const query = { ...read.query, after: found.at(-1)?.next };
    found.push((await transport.call({ method: "GET", path, ...read, query })).body);
  } while (found.at(-1).next);
  return found;
}

export async function tree(transport: Transport, path: string, read: Read): Promise<WatchEvent> {
  const found = await pages(transport, nodeResource("tree", path), { ...read, query: { data: true } });
  return snapshotOf(path, BigInt(found[0].zxid), found.flatMap((page) => page.nodes.map(nodeOf)));
}

/** Like tree, but rejects if a node is unreadable. */
export async function readableTree(transport: Transport, path: string, read: Read): Promise<WatchEvent> {
  const found = await tree(transport, path, read);
  // A listing omits an unreadable root too.
  if (found.nodes[0]?.path !== path) await transport.call({ method: "GET", path: nodeResource("nodes", path), ...read });
  await checkReadable(transport, found.nodes, read);
  return found;
}

function snapshotOf(path: string, zxid: bigint, nodes: Node[]): WatchEvent {
  return { type: "Snapshot", path, zxid, position: zxid, nodes };
}

const reservedRoot = "/coxswain"; // the service's own subtree, which ordinary users may not read

/** Rejects if a node has more children than the listing, which omits unreadable ones, shows. */
async function checkReadable(transport: Transport, nodes: readonly Node[], read: Read): Promise<void> {
  const missing = new Map(nodes.map((node) => [node.path, node.stat.numChildren]));
  for (const { path } of nodes) {
    const parent = posix.dirname(path);
    if (path !== "/") missing.set(parent, (missing.get(parent) ?? 0) - 1);
  }
  if (missing.get("/") === 1 && !missing.has(reservedRoot)) {
    const found = await pages(transport, nodeResource("children", "/"), { ...read, query: { names: true } });
    if (found.some((page) => page.names?.includes(posix.basename(reservedRoot)))) missing.delete("/");
  }
  for (const [path, count] of missing) {
    if (count > 0) throw Object.assign(new NoAuthError(`${path} has unreadable children; { skipUnreadable: true } omits them`), { code: "NoAuth", path });
  }
}

async function snapshot(transport: Transport, path: string, recursive: boolean | undefined, read: Read): Promise<WatchEvent> {
  for (;;) {
    try {
      const { body, headers } = await transport.call({ method: "GET", path: nodeResource("nodes", path), ...read });
      if (!recursive) return snapshotOf(path, BigInt(String(headers["coxswain-zxid"])), [nodeOf(body)]);
    } catch (error) {
      if (error instanceof NoNodeError) return snapshotOf(path, error.zxid, []);
      throw error;
    }
    try {
      return await tree(transport, path, read);
    } catch (error) {
      if (!hasCode(error, "NoNode", "Compacted")) throw error;
    }
  }
}

/** Yields the events of Client.watch. */
export async function* changes(
  transport: Transport,
  path: string,
  { recursive, since, skipUnreadable, signal }: { recursive?: boolean; since?: bigint; skipUnreadable?: boolean; signal: AbortSignal },
): AsyncGenerator<WatchEvent, never> {
  const request = { method: "GET", path: nodeResource("watch", path), persistent: true, signal };
  for (let position = since; ; ) {
    if (position === undefined) {
      const first = await snapshot(transport, path, recursive, { persistent: true, signal });
      if (recursive && !skipUnreadable) await checkReadable(transport, first.nodes, { persistent: true, signal });
      yield first;
      position = first.zxid;
    }
    const pending: Json[] = []; // of one transaction; only its end has an ID to resume from
    const query = { recursive, data: true, since: hex(position), skip_unreadable: skipUnreadable || undefined };
    for await (const { id, body } of transport.events({ ...request, query })) {
      if (body?.type === "Gap") {
        position = undefined;
        break;
      }
      if (body) pending.push(body);
      if (!id) continue;
      for (const change of pending) yield eventOf(change, change === pending.at(-1) ? BigInt(id) : position!);
      pending.length = 0;
      position = BigInt(id);
    }
  }
}

/**
 * Yields each different state of a stream whose events are complete, as is the first after a retry.
 * If recovers is set, only a rejection before the first state is thrown.
 */
export async function* follow<T>(
  transport: Transport,
  path: string,
  parse: (body: Json) => T,
  { query, recovers, signal }: { query?: Query; recovers?: boolean; signal: AbortSignal },
): AsyncGenerator<T, never> {
  let rejected = false;
  for (let last: [T] | undefined; ; ) {
    try {
      for await (const { body } of transport.events({ method: "GET", path, query: { ...query, follow: true }, persistent: true, signal })) {
        if (!body) continue;
        rejected = false;
        if (isDeepStrictEqual(last, [parse(body)])) continue;
        last = [parse(body)];
        yield parse(JSON.parse(JSON.stringify(body))); // a copy, which the caller may modify
      }
    } catch (error) {
      if (!recovers || !last || signal.aborted || transport.closed.aborted) throw error;
      if (!rejected) transport.settings.warn(`cannot follow ${path}, and will keep trying: ${error}`);
      rejected = true;
      const scope = new Scope(signal, transport.closed);
      await sleep(timing.reloadPause, scope.signal).finally(() => scope.detach());
    }
  }
}
