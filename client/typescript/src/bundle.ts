// Small requests that start together share one HTTP request.
//
// The server runs each as if it had come alone, so each keeps its own idempotency key, timeout and
// retries. Only a first attempt is bundled.

import { setImmediate } from "node:timers";
import { Exchange, type Failure, type Message } from "./exchange.js";

const membersMax = 32;
const bytesMax = 4 << 10; // from this size, a body waits for the server's memory
const largeMax = 1000; // remembered targets
const rejectedFor = 30_000; // after a server or proxy has rejected a bundle
const mediaBundle = "application/vnd.coxswain.bundle";
const sendAlone = 421;
const incomplete: Failure = { cause: "stale", message: "the response to a bundle was incomplete, or came from a proxy" };

/** What a Bundler needs of its link. */
interface Carrier {
  /** A connection for short requests is available. */
  readonly free: boolean;
  /** Sends exchange as a request of its own. */
  send(exchange: Exchange): void;
  finish(exchange: Exchange): void;
}

export class Bundler {
  readonly #active = new Set<Exchange>();
  readonly #queued = new Set<Exchange>();
  readonly #large = new Set<string>(); // targets whose values the server does not bundle
  #rejected = -Infinity;
  #scheduled = false;

  constructor(private readonly link: Carrier) {}

  /** Sends a lone exchange at once, and any other at the end of this turn of the event loop. */
  add(exchange: Exchange): void {
    this.#active.add(exchange);
    this.#queued.add(exchange);
    if (this.#active.size === 1) this.#flush();
    else this.flushSoon();
  }

  flushSoon(): void {
    if (this.#scheduled || this.#queued.size === 0) return;
    this.#scheduled = true;
    setImmediate(() => this.#flush());
  }

  remove(exchange: Exchange): void {
    this.#active.delete(exchange);
    this.#queued.delete(exchange);
  }

  /** Sends the queued exchanges, as far as connections are available. */
  #flush(): void {
    this.#scheduled = false;
    for (const first of this.#queued) {
      if (!this.link.free) return;
      this.#queued.delete(first);
      if (first.ended) continue;
      const members = this.#queued.size > 0 && this.#fits(first) ? this.#gather(first) : [];
      if (members.length > 1) void this.#send(members);
      else this.link.send(first);
    }
  }

  #fits({ ended, message }: Exchange): boolean {
    return !ended && !this.#large.has(message.target) && performance.now() >= this.#rejected + rejectedFor;
  }

  /** Returns first and the queued exchanges that can share its bundle, with their encodings. */
  #gather(first: Exchange): Member[] {
    const { kind, fields } = first.message;
    const members = [memberOf(first)];
    let size = members[0]!.size;
    for (const other of this.#queued) {
      if (other.message.kind !== kind || other.message.fields.Authorization !== fields.Authorization || !this.#fits(other)) continue;
      const member = memberOf(other);
      size += member.size;
      if (size >= bytesMax || members.length === membersMax) break;
      members.push(member);
      this.#queued.delete(other);
    }
    return members;
  }

  async #send(members: Member[]): Promise<void> {
    const pending: (Exchange | undefined)[] = members.map(({ exchange }) => exchange);
    const resend = (member: Exchange) => {
      member.bundle = member.detach = undefined;
      if (!member.ended) this.add(member);
    };
    const bundle = new Bundle(members, (index, status, zxid, body) => {
      const member = pending[index];
      pending[index] = undefined;
      if (!member || status !== sendAlone) return member?.respond(status, { "coxswain-zxid": zxid }, body);
      if (this.#large.size >= largeMax) this.#large.clear();
      this.#large.add(member.message.target);
      resend(member);
    });
    for (const { exchange } of members) {
      exchange.bundle = bundle;
      // Only closing the connection keeps the server from applying an abandoned write later.
      exchange.detach = () => {
        if (exchange.failure && (bundle.message.kind === "write" || pending.every((other) => other?.ended ?? true))) this.link.finish(bundle);
      };
    }
    this.link.send(bundle);
    await bundle.response();
    const rejected = !bundle.failure && bundle.status >= 300 && bundle.status < 500;
    if (rejected) this.#rejected = performance.now();
    const problem = bundle.take();
    this.link.finish(bundle);
    for (const member of pending.filter((member) => member !== undefined)) {
      // A server that rejects a bundle has run nothing, but a proxy may have forwarded it.
      if (rejected && bundle.mediaType === "application/problem+json") resend(member);
      else if (!bundle.failure && bundle.status >= 500) member.respond(bundle.status, bundle.headers, problem);
      else member.fail(bundle.failure ?? incomplete);
    }
  }
}

interface Member {
  exchange: Exchange;
  head: string;
  size: number;
}

function memberOf(exchange: Exchange): Member {
  const { method, target, fields, body = "" } = exchange.message;
  let head = `${method} ${target} HTTP/1.1\r\n`;
  for (const name of ["Idempotency-Key", "If-Match"]) if (fields[name]) head += `${name}: ${fields[name]}\r\n`;
  head += body.length > 0 ? `Content-Length: ${body.length}\r\n\r\n` : "\r\n";
  return { exchange, head, size: head.length + body.length };
}

function messageOf(members: Member[]): Message {
  const { kind, fields } = members[0]!.exchange.message;
  const body = Buffer.allocUnsafe(members.reduce((sum, { size }) => sum + size, 0));
  let at = 0;
  for (const { exchange, head, size } of members) {
    body.write(head, at, "latin1");
    if (size > head.length) body.set(exchange.message.body as Uint8Array, at + head.length);
    at += size;
  }
  const target = kind === "stale" ? "/v1/bundles?level=stale" : "/v1/bundles";
  return { lane: "short", method: "POST", target, fields: fields.Authorization ? { Authorization: fields.Authorization } : {}, body, kind, stream: false };
}

/** The shared request, which delivers each member's response as it arrives. */
class Bundle extends Exchange {
  #rest = ""; // an incomplete line

  constructor(
    members: Member[],
    private readonly deliver: (index: number, status: number, zxid: string, body: Buffer) => void,
  ) {
    super(messageOf(members), 2 * members[0]!.exchange.limit); // the members time out first
  }

  protected override feed(chunk: Buffer): void {
    if (this.mediaType !== mediaBundle) return super.feed(chunk);
    const lines = (this.#rest + chunk.toString("latin1")).split("\n");
    this.#rest = lines.pop()!;
    for (const line of lines) {
      const [head, index, status, zxid] = /^(\d+) (\d+) (\S+) /.exec(line) ?? [];
      if (head) this.deliver(Number(index), Number(status), zxid!, Buffer.from(line.slice(head.length), "latin1"));
    }
  }
}
