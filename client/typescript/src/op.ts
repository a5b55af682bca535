// Operations for Client.transaction, Hold.commit and Item.ack.

import { type Data, checkOptions, delayText, hex, toBytes } from "./values.js";

/** One operation, as returned by this module's functions. */
export interface Op {
  readonly body: object;
  readonly needsSession?: boolean;
}

/** Each guard fails the operation with a ConflictError unless the node's stat has that value. */
export interface Guards {
  version?: number;
  czxid?: bigint;
  mzxid?: bigint;
}

/** Options for creating a node. */
export interface CreateOptions {
  /** Create missing parents. */
  parents?: boolean;
  /** Append a counter to the name. */
  sequential?: boolean;
  /** The node lasts as long as the session. */
  ephemeral?: boolean;
  /** The node lasts until its last child is deleted. */
  container?: boolean;
  /** The node lasts for this many milliseconds after its last write. */
  ttlMs?: number;
  /** Succeed without effect if the node exists. */
  ifAbsent?: boolean;
}

function base64(data: Data): string {
  return toBytes(data).toString("base64");
}

function guards(options: Guards, others = ""): object {
  const { version, czxid, mzxid } = checkOptions(options, "version czxid mzxid" + others);
  return { version, czxid: czxid === undefined ? czxid : hex(czxid), mzxid: mzxid === undefined ? mzxid : hex(mzxid) };
}

/** Creates a node. */
export function create(path: string, data: Data = "", options: CreateOptions = {}): Op {
  const { parents, sequential, ephemeral, container, ttlMs, ifAbsent } = checkOptions(options, "parents sequential ephemeral container ttlMs ifAbsent");
  const ttl = ttlMs === undefined ? undefined : `${Math.round(ttlMs)}ms`;
  const [kind, other] = [ephemeral && "ephemeral", container && "container", ttl && "ttl"].filter(Boolean);
  if (other) throw new RangeError(`a node cannot be both ${kind} and ${other}`);
  const body = { path, base64: base64(data), parents, sequential, kind, ttl, if_absent: ifAbsent };
  return { body: { create: body }, needsSession: ephemeral };
}

/** Replaces the data of an existing node. */
export function set(path: string, data: Data, options: Guards = {}): Op {
  return { body: { set: { path, base64: base64(data), ...guards(options) } } };
}

/** Creates a node if it is absent, and then sets its data, which counts twice toward the size limit. */
export function put(path: string, data: Data, options: { parents?: boolean } = {}): Op {
  return { body: { put: { path, base64: base64(data), ...checkOptions(options, "parents") } } };
}

/** Deletes a node or a subtree. */
function remove(path: string, options: Guards & { recursive?: boolean } = {}): Op {
  return { body: { delete: { path, recursive: options.recursive, ...guards(options, " recursive") } } };
}
export { remove as delete };

/** Requires that a node exists. */
export function check(path: string, options: Guards = {}): Op {
  return { body: { check: { path, ...guards(options) } } };
}

/** Requires that a node does not exist. */
export function absent(path: string): Op {
  return { body: { absent: { path } } };
}

/** Reads a node, which need not exist. */
export function get(path: string): Op {
  return { body: { get: { path } } };
}

/** Adds to a counter, creating it and its parents if necessary. */
export function incr(path: string, by = 1): Op {
  if (!Number.isSafeInteger(by)) throw new RangeError(`by must be an integer, not ${by}`);
  return { body: { incr: { path, by } } };
}

/** Options for enqueueing a job. */
export interface EnqueueOptions {
  /** From 0 (taken first) to 999; the default is 500. */
  priority?: number;
  /** The item becomes available after this delay. */
  delayMs?: number;
  /** While the queue remembers this key, another job with it is not added. */
  key?: string;
  /** How long the queue remembers the key once the job is due; by default five minutes. */
  keepMs?: number;
}

/** Adds an item to a queue. */
export function enqueue(queue: string, data: Data, options: EnqueueOptions = {}): Op {
  const { priority, delayMs = 0, key, keepMs } = checkOptions(options, "priority delayMs key keepMs");
  const keep = keepMs === undefined ? undefined : `${Math.ceil(keepMs)}ms`;
  return { body: { enqueue: { queue, base64: base64(data), priority, delay: delayText(delayMs), key, keep } } };
}
