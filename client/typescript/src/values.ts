// Results, and their decoding from the HTTP API's JSON. A zxid numbers a transaction.

/** The data of a node or job. A string is stored as UTF-8. */
export type Data = string | Uint8Array;

/** The data of a node or job. */
export interface Payload {
  readonly data: Buffer;
  /** The data, decoded as UTF-8. */
  readonly text: string;
}

/** A node's metadata. */
export interface Stat {
  readonly czxid: bigint;
  readonly mzxid: bigint;
  readonly pzxid: bigint;
  readonly version: number;
  readonly cversion: number;
  readonly aversion: number;
  readonly ctimeMs: number;
  readonly mtimeMs: number;
  readonly dataLength: number;
  readonly numChildren: number;
  readonly kind: string;
  /** The session of an ephemeral node. */
  readonly owner?: string;
}

/** A node's data and metadata. */
export interface Node extends Payload {
  readonly path: string;
  readonly stat: Stat;
}

/** The result of one operation. Only `get` has data. */
export interface Result extends Payload {
  /** For a sequential create or an enqueue, the new node. */
  readonly path: string;
  /** Absent for an operation that leaves no node, or a `get` that found none. */
  readonly stat?: Stat;
  /** Set by `incr`, unless a number cannot represent it exactly. */
  readonly sum?: number;
  /** Always set by `incr`. */
  readonly bigSum?: bigint;
  /** Set by `get`, `create` with `ifAbsent` and `enqueue` with a key. For a duplicate job, `path` is the first job's ID. */
  readonly existed?: boolean;
}

/** The result of a transaction. */
export interface Outcome {
  /** Whether all conditions held. */
  readonly held: boolean;
  readonly results: Result[];
}

/** A change, or a Snapshot that replaces everything known so far. */
export interface WatchEvent {
  readonly type: "Snapshot" | "Created" | "DataChanged" | "Deleted" | "ChildrenChanged";
  readonly path: string;
  readonly zxid: bigint;
  /** Save this, not zxid, to resume with `since`. It repeats a transaction that was partly handled. */
  readonly position: bigint;
  /** All existing nodes for a Snapshot; the new node for Created and DataChanged. */
  readonly nodes: Node[];
}

/** The current leader of an election. */
export interface Leader extends Payload {
  /** The leader's fence, which exceeds that of every earlier leader. */
  readonly term: bigint;
}

/** A holder of a lock, semaphore or leadership, or a waiter for one. Its data is a label or a candidate's value. */
export interface Claim extends Payload {
  readonly node: string;
  readonly holds: boolean;
  readonly shared: boolean;
  readonly fence: bigint;
  /** When it joined the queue, in Unix milliseconds. */
  readonly sinceMs: number;
  readonly session?: string;
  /** The session's name, if the caller may see it. */
  readonly name: string;
}

/** A registered instance of a service. */
export interface Instance {
  readonly id: string;
  readonly address: string;
  readonly passing: boolean;
  readonly note: string;
  readonly tags: string[];
  readonly metadata: Record<string, string>;
}

/** A response body, whose shape the OpenAPI document specifies. */
// eslint-disable-next-line @typescript-eslint/no-explicit-any
export type Json = any;

export function toBytes(data: Data): Buffer {
  if (typeof data !== "string" && !(data instanceof Uint8Array)) {
    throw new TypeError(`want a string or Uint8Array, not ${typeof data}`);
  }
  return Buffer.from(data);
}

/** A line of JSON about a node or claimed jobs, followed by their large values. */
export const mediaAttached = "application/vnd.coxswain.attached";

/** Parses a response of the type mediaAttached, and replaces each `attached` size with its value. */
export function parseAttached(content: Buffer): Json {
  let at = content.indexOf("\n") + 1;
  const body = JSON.parse(content.toString("utf8", 0, at));
  for (const each of body.items ?? [body]) {
    if (each.attached) each.attached = Buffer.from(content.subarray(at, (at += each.attached)));
  }
  if (at !== content.length) throw new SyntaxError("the values do not have the declared sizes");
  return body;
}

export function payloadOf(body: Json): Payload {
  const data = body.attached ?? (body.base64 === undefined ? Buffer.from(body.text ?? "") : Buffer.from(body.base64, "base64"));
  return { data, text: body.text ?? data.toString() };
}

export function statOf(s: Json): Stat {
  return {
    czxid: BigInt(s.czxid),
    mzxid: BigInt(s.mzxid),
    pzxid: BigInt(s.pzxid),
    version: s.version,
    cversion: s.cversion,
    aversion: s.aversion,
    ctimeMs: s.ctime_ms,
    mtimeMs: s.mtime_ms,
    dataLength: s.data_length,
    numChildren: s.num_children,
    kind: s.kind,
    owner: s.owner,
  };
}

export function nodeOf(body: Json): Node {
  return { path: body.path, ...payloadOf(body), stat: statOf(body.stat) };
}

/** Parses the response to a transaction, with each sum as a string, because JSON numbers lose precision. */
export function parseOutcome(text: string): Json {
  return JSON.parse(text.replace(/(?<=[{,])"sum":(-?\d+)/g, '"sum":"$1"'));
}

function resultOf(body: Json): Result {
  const sum = Number.isSafeInteger(Number(body.sum)) ? Number(body.sum) : undefined;
  const bigSum = body.sum === undefined ? undefined : BigInt(body.sum);
  return { path: body.path, ...payloadOf(body), stat: body.stat && statOf(body.stat), sum, bigSum, existed: body.existed };
}

export function outcomeOf(body: Json): Outcome {
  return { held: body.held, results: body.results.map(resultOf) };
}

export function eventOf(body: Json, position: bigint): WatchEvent {
  return { type: body.type, path: body.path, zxid: BigInt(body.zxid), position, nodes: body.stat ? [nodeOf(body)] : [] };
}

/** Returns the fence in a hold's text, because JSON numbers lose precision. */
export function fenceOf(hold: string): bigint {
  return BigInt(hold.slice(hold.lastIndexOf("@") + 1));
}

export function leaderOf(body: Json): Leader | undefined {
  return body.hold === undefined ? undefined : { term: fenceOf(body.hold), ...payloadOf(body) };
}

/** Parses an explanation, with each fence as a string, because JSON numbers lose precision. */
export function parseClaims(text: string): Claim[] {
  const [{ claims }] = JSON.parse(text.replace(/(?<=[{,])"fence":(\d+)/g, '"fence":"$1"')).explanations;
  return claims.map(({ path, holds, shared = false, fence, since_ms, session, data, encoding }: Json): Claim => {
    const payload = payloadOf(encoding ? { base64: data } : { text: data });
    return { node: path, holds, shared, fence: BigInt(fence), sinceMs: since_ms, session: session?.id, name: session?.name ?? "", ...payload };
  });
}

/** Formats a queue item's delay, rounding up. Undefined stands for no delay. */
export function delayText(ms: number): string | undefined {
  if (!Number.isFinite(ms) || ms < 0) throw new RangeError(`the delay must be a finite number of milliseconds and not negative, not ${ms}`);
  return ms > 0 ? `${Math.ceil(ms)}ms` : undefined;
}

export function instancesOf(body: Json): Instance[] {
  return body.instances.map(({ id, address, health, note = "", tags = [], metadata = {} }: Json) => {
    return { id, address, passing: health === "passing", note, tags, metadata };
  });
}

export function hex(zxid: bigint): string {
  // A decimal string would be read as hexadecimal, and a number may have lost precision.
  if (typeof zxid !== "bigint") throw new TypeError(`want a zxid as a bigint, not ${typeof zxid}`);
  return "0x" + zxid.toString(16);
}

/** Returns options if it has only the space-separated names. Otherwise a misspelled guard would be ignored. */
export function checkOptions<T extends object>(options: T, names: string): T {
  const known = names.split(" ");
  if (typeof options !== "object") throw new TypeError(`want an object with the options ${known.join(", ")}`);
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown !== undefined) throw new TypeError(`unknown option ${unknown}; want ${known.join(", ")}`);
  return options;
}

/** Returns the headers that make a write conditional on mzxid, if there is one. */
export function ifMatch(mzxid: bigint | undefined): Record<string, string> {
  return mzxid === undefined ? {} : { "If-Match": `"${hex(mzxid)}"` };
}
