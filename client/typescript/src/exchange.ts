// One HTTP request and its response, independent of the protocol version.

import type { IncomingHttpHeaders } from "node:http";
import type { Readable } from "node:stream";
import type { Cause } from "./outcomes.js";
import type { Pacer } from "./signals.js";

const bufferBytes = 64 << 10; // of a stream that its reader has not taken yet
const extraReadBytesMax = 16 << 10; // of a response in an extra slot; those share one connection

/**
 * Renewals and probes are urgent, reads and writes short or, in an extra slot, extra, and waits and event
 * streams long. Each lane has its own connections, so that requests in one never wait for those in another.
 */
export type Lane = "urgent" | "short" | "extra" | "long";

/** A request shares a bundle only with its own kind, so that no read waits for a write or a quorum. */
export type Kind = "read" | "stale" | "write";

/** Why an attempt got no response. */
export interface Failure {
  readonly cause: Cause;
  readonly message: string;
}

/** This client has rejected the server's certificate. Node has some thirty codes for that. */
export class UntrustedServer extends Error {}

export function failureOf(error: NodeJS.ErrnoException, otherwise: Cause): Failure {
  const { code = "", message } = error;
  if (/alert handshake failure/.test(message)) {
    // That is how TLS 1.2 reports a missing certificate.
    return { cause: "untrusted", message: `${message.trim()} (does the server require a client certificate?)` };
  }
  let cause = otherwise;
  if (error instanceof UntrustedServer || /CERT|UNKNOWN_CA/.test(code) || /alert (\w+ certificate|certificate|unknown ca)/.test(message)) cause = "untrusted";
  else if (["EMFILE", "ENFILE", "ENOBUFS", "ENOMEM"].includes(code)) cause = "local";
  const hint = code === "ECONNREFUSED" ? " (is the server running, with --http-addr?)" : "";
  return { cause, message: (message || code) + hint };
}

export interface Message {
  lane: Lane;
  method: string;
  target: string;
  fields: Record<string, string>;
  body?: string | Uint8Array;
  /** Set if it may be bundled. Its body is then not a string. */
  kind?: Kind;
  /** Deliver a successful response as it arrives. */
  stream: boolean;
}

export class Exchange {
  /** It counts against the connections of its lane. */
  dedicated = false;
  /** The exchange that carries it, if it is bundled. */
  bundle?: Exchange;
  status = 0;
  headers: IncomingHttpHeaders = {};
  failure?: Failure;
  ended = false;
  streaming = false;
  buffered = 0;
  /** Milliseconds without progress, as counted by the link. */
  silence = 0;
  /** On the clock of `performance.now`. */
  giveUp = Infinity;
  /** Cancels the request if it is incomplete. */
  detach?: () => void;
  readonly #chunks: Buffer[] = [];
  #sent = false;
  #source?: Readable;
  #waiter?: () => void;

  constructor(
    readonly message: Message,
    /** The longest silence. */
    public limit: number,
    readonly pacer?: Pacer,
  ) {}

  /** The server may have received the request. */
  get sent(): boolean {
    return this.bundle?.sent ?? this.#sent;
  }

  set sent(sent: boolean) {
    this.#sent = sent;
  }

  get mediaType(): string | undefined {
    return this.headers["content-type"]?.split(";")[0];
  }

  /** Completes it with a whole response. */
  respond(status: number, headers: IncomingHttpHeaders, body: Buffer): void {
    if (this.ended) return;
    this.status = status;
    this.headers = headers;
    this.#chunks.push(body);
    this.#end();
  }

  begin(status: number, headers: IncomingHttpHeaders, body: Readable): void {
    this.status = status;
    this.headers = headers;
    this.silence = 0;
    this.streaming = this.message.stream && status < 300;
    this.#source = body;
    body.on("data", (chunk: Buffer) => this.feed(chunk));
    body.on("end", () => this.#end());
    if (this.streaming) this.#wake();
  }

  fail(failure: Failure): void {
    if (!this.ended) this.failure = failure;
    this.#end();
  }

  /** Waits for the complete response, the start of a stream, or a failure. */
  async response(): Promise<void> {
    while (!this.ended && !this.streaming) await this.#changed();
  }

  /** Returns more of a stream, or nothing once it has ended. */
  async read(): Promise<Buffer> {
    while (this.buffered === 0 && !this.ended) await this.#changed();
    this.buffered = 0;
    this.#source?.resume();
    return this.take();
  }

  take(): Buffer {
    return this.#chunks.length === 1 ? this.#chunks.pop()! : Buffer.concat(this.#chunks.splice(0));
  }

  protected feed(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.silence = 0;
    if (this.#outgrowsSlot()) this.fail({ cause: "local", message: "the response is too large for an extra slot" });
    if (!this.streaming) return;
    this.buffered += chunk.length;
    if (this.buffered > bufferBytes) this.#source?.pause();
    this.#wake();
  }

  #outgrowsSlot(): boolean {
    const { lane, method } = this.message;
    return lane === "extra" && method === "GET" && this.#chunks.reduce((sum, { length }) => sum + length, 0) > extraReadBytesMax;
  }

  #end(): void {
    this.ended = true;
    this.#wake();
  }

  #changed(): Promise<void> {
    return new Promise((resolve) => (this.#waiter = resolve));
  }

  #wake(): void {
    const waiter = this.#waiter;
    this.#waiter = undefined;
    if (waiter && this.pacer) this.pacer.run(waiter);
    else waiter?.();
  }
}
