// The connections to one URL.
//
// Reads, writes and renewals use HTTP/1.1, which is fastest. So do the first few waits and event
// streams; the rest share an HTTP/2 connection. If the address lacks HTTP/2, they each take a
// connection for as long as the process has descriptors to spare. The extra lane also shares that
// connection, or else takes a limited number of its own.

import { readFileSync } from "node:fs";
import * as http from "node:http";
import * as http2 from "node:http2";
import * as https from "node:https";
import type { Socket } from "node:net";
import * as tls from "node:tls";
import { Bundler } from "./bundle.js";
import { Dialer, type Handshake } from "./dialer.js";
import { type Exchange, type Failure, type Lane, failureOf } from "./exchange.js";
import type { Resolver } from "./resolver.js";
import type { Settings } from "./settings.js";
import { Scope } from "./signals.js";

export const connections = { urgent: 2, short: 16, extra: 0, long: 8 };
const connectTimeout = 2000;
const http2Retry = 30_000; // after an address has rejected HTTP/2
const idleMax = 15_000; // firewalls and NAT gateways forget idle connections without telling either end
const headerBytesMax = 128 << 10; // Location repeats a path, escaped

const streamWindow = 1 << 20; // the largest value, so that an event needs few round trips
const connectionWindow = 1 << 30; // only the streams' windows limit the server
const streamIdMax = 1 << 30; // after which the connection is replaced, well before its IDs run out

// The silence after which an HTTP/2 connection is pinged, gets no new requests, and is closed.
const pingAfter = 1000;
const suspectAfter = 2000;
const deadAfter = 4000;

// When the process runs out of descriptors, waits and streams give up shedCount connections, at most
// once per shedInterval, and do not take them back for shedDuration.
const shedCount = 32;
const shedInterval = 500;
const shedDuration = 30_000;
const crowded: Failure = { cause: "local", message: "too many watches and waits without HTTP/2; bypass the proxy or raise ulimit -n" };

// Silence is counted in ticks, and a late tick counts for at most tickMax. The time for which this
// process did not run therefore does not count against the server.
const tick = 100;
const tickMax = 300;

export const aborted: Failure = { cause: "aborted", message: "another request to this server failed" };

const descriptorLimit = (() => {
  try {
    return Number(/^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"))![1]);
  } catch {
    return Infinity; // Node has no portable way to read the limit
  }
})();

/** How many descriptors waits and streams may take without starving the other lanes. */
const spareDescriptors = Math.min((descriptorLimit * 7) / 8, descriptorLimit - 56);

/** The size of the extra lane if it cannot use HTTP/2. */
const extraConnections = Math.min(112, Math.ceil(descriptorLimit / 8));

/** An HTTP/2 connection. */
interface Shared {
  session: http2.ClientHttp2Session;
  established: boolean;
  streamsMax: number;
  exchanges: Set<Exchange>;
  /** Milliseconds without headers, data or the response to a ping, as counted by the link. */
  silence: number;
}

function isUsable({ session, established, silence, exchanges, streamsMax }: Shared): boolean {
  return established && silence < suspectAfter && exchanges.size < streamsMax && (session.state.nextStreamID ?? 0) < streamIdMax;
}

function countSilence(shared: Shared, ms: number): void {
  if (shared.session.closed) {
    shared.silence = 0; // after a GOAWAY, Node sends no pings, but accepted streams continue
    return;
  }
  const due = shared.silence < pingAfter && shared.silence + ms >= pingAfter;
  shared.silence += ms;
  if (!due || !shared.established || shared.session.destroyed) return;
  shared.session.ping((error) => {
    if (!error) shared.silence = 0;
  });
}

/** The options that a request passes to its agent. */
interface Dialing extends http.ClientRequestArgs {
  /** Aborts when the request no longer needs a connection. */
  dialing: () => AbortSignal;
  /** The request's own agent is the caller, and accepts a socket by callback. */
  fromAgent?: boolean;
}

interface Agent extends http.Agent {
  createSocket(request: http.ClientRequest, options: Dialing, done: unknown): void;
}

class Pool {
  busy = 0;
  readonly queued = new Set<Exchange>();
  readonly agent: Agent;

  constructor(
    readonly size: number,
    dialer: Dialer,
  ) {
    // The timeout closes only idle sockets.
    this.agent = new (dialer.secure ? https : http).Agent({ keepAlive: true, maxFreeSockets: size, timeout: idleMax }) as Agent;
    const createSocket = this.agent.createSocket.bind(this.agent);
    this.agent.createSocket = (request, options, done) => createSocket(request, { ...options, fromAgent: true }, done);
    const connect = this.agent.createConnection.bind(this.agent); // it caches TLS sessions
    this.agent.createConnection = (options: Dialing, done) => {
      // Interceptors such as nock and msw need a socket at once, so Node chooses the address for them.
      if (!options.fromAgent) return connect(options, done);
      const handshake: Handshake = (chosen) => connect({ ...options, ...chosen } as Dialing) as tls.TLSSocket;
      dialer.connect(handshake, options.dialing()).then(
        (socket) => done!(null, socket),
        (error: Error) => done!(error, undefined as never),
      );
      return undefined;
    };
  }
}

export class Link {
  readonly dialer: Dialer;
  /** The client certificate of its oldest connections. */
  readonly certificate?: string;
  /** Milliseconds since the last response that needed a quorum. */
  quiet = Infinity;
  /** Until then, a rejection undoes the move to this server. */
  trialEnd = -Infinity;
  readonly #pools: Record<Lane, Pool>;
  readonly #exchanges = new Set<Exchange>();
  readonly #bundler = new Bundler(this);
  readonly #shared = new Set<Shared>();
  readonly #awaitingHttp2 = new Set<Exchange>();
  #http2Rejected = -Infinity;
  #shedAt = -Infinity;
  #shedTo = 0; // connections that waits and streams kept
  #dialingHttp2?: Scope;
  #timer?: NodeJS.Timeout;
  #idleTimer?: NodeJS.Timeout;
  #ticked = 0;

  /** probe is called on every tick with requests open. */
  constructor(
    readonly url: string,
    readonly settings: Pick<Settings, "credentials">,
    resolver: Resolver,
    readonly probe: () => void,
  ) {
    this.certificate = settings.credentials.tls.cert;
    this.dialer = new Dialer(url, resolver);
    const pool = (size: number) => new Pool(size, this.dialer);
    this.#pools = { urgent: pool(connections.urgent), short: pool(connections.short), extra: pool(extraConnections), long: pool(connections.long) };
  }

  get idle(): boolean {
    return this.#exchanges.size === 0;
  }

  /** A request other than a wait or a stream is in flight. */
  get calling(): boolean {
    return [...this.#exchanges].some(({ message }) => message.lane !== "long");
  }

  /** A stream has unread events. Another server might no longer have those that follow. */
  get behind(): boolean {
    return [...this.#exchanges].some(({ streaming, buffered }) => streaming && buffered > 0);
  }

  /** A request waits for a queue item. Unlike a lock's waiter, it has no stored place. */
  get taking(): boolean {
    return [...this.#exchanges].some(({ message }) => message.lane === "long" && message.target.startsWith("/v1/queues/"));
  }

  /** A connection for short requests is available. */
  get free(): boolean {
    return this.#pools.short.busy < connections.short;
  }

  /** Sends exchange once a connection is available. The caller must call finish. */
  start(exchange: Exchange): void {
    this.#exchanges.add(exchange);
    if (!this.#timer) {
      clearTimeout(this.#idleTimer);
      this.#ticked = performance.now();
      this.#timer = setInterval(() => this.#tick(), tick);
    }
    this.#timer.ref();
    if (exchange.message.kind) this.#bundler.add(exchange);
    else this.#dispatch(exchange);
  }

  /** Sends a bundle, or an exchange that has started but shares none. */
  send(exchange: Exchange): void {
    this.#exchanges.add(exchange);
    this.#dispatch(exchange);
  }

  finish(exchange: Exchange): void {
    const pool = this.#pools[exchange.message.lane];
    if (!this.#exchanges.has(exchange)) return;
    this.#exchanges.delete(exchange);
    pool.queued.delete(exchange);
    this.#bundler.remove(exchange);
    this.#awaitingHttp2.delete(exchange);
    exchange.fail(aborted);
    exchange.detach?.();
    if (this.#exchanges.size === 0) this.#timer?.unref();
    if (!exchange.dedicated) return;
    pool.busy--;
    for (const next of pool.queued) {
      if (pool.busy >= pool.size) break;
      pool.queued.delete(next);
      this.#dispatch(next);
    }
    this.#bundler.flushSoon();
  }

  /** Replaces the connections that are not in use. A load balancer may then choose another server. */
  reconnect(): void {
    for (const { agent } of Object.values(this.#pools)) {
      for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy();
    }
    for (const shared of this.#shared) {
      if (shared.silence >= suspectAfter) this.#drop(shared, aborted);
    }
  }

  /** Aborts every exchange. */
  close(): void {
    clearInterval(this.#timer);
    clearTimeout(this.#idleTimer);
    this.#dialingHttp2?.abort();
    for (const exchange of this.#exchanges) exchange.fail(aborted);
    for (const { agent } of Object.values(this.#pools)) agent.destroy();
    for (const shared of this.#shared) this.#drop(shared, aborted);
  }

  #dispatch(exchange: Exchange): void {
    const pool = this.#pools[exchange.message.lane];
    if (exchange.ended) return;
    if (pool.busy < connections[exchange.message.lane]) this.#dedicate(pool, exchange);
    else if (this.#mayShare(exchange)) this.#multiplex(exchange);
    else if (pool.busy < pool.size) this.#dedicate(pool, exchange);
    else if (exchange.message.lane !== "long") pool.queued.add(exchange);
    else if (pool.busy < this.#longMax()) this.#dedicate(pool, exchange);
    else exchange.fail(crowded);
  }

  #mayShare({ message: { lane } }: Exchange): boolean {
    if (performance.now() < this.#http2Rejected + http2Retry) return false;
    return lane === "long" || lane === "extra";
  }

  #longMax(): number {
    return performance.now() < this.#shedAt + shedDuration ? this.#shedTo : spareDescriptors;
  }

  /** Frees descriptors for the other lanes and the application. */
  #shed(): void {
    const long = [...this.#exchanges].filter(({ message, dedicated, ended }) => message.lane === "long" && dedicated && !ended);
    if (long.length <= connections.long || performance.now() < this.#shedAt + shedInterval) return;
    const connected = long.filter(({ sent }) => sent);
    this.#shedAt = performance.now();
    this.#shedTo = Math.max(connected.length - shedCount, connections.long);
    for (const exchange of [...connected.slice(this.#shedTo), ...long.filter(({ sent }) => !sent)]) {
      exchange.fail(crowded);
      exchange.detach?.();
    }
  }

  #dedicate(pool: Pool, exchange: Exchange): void {
    pool.busy++;
    exchange.dedicated = true;
    const { method, target, fields, body } = exchange.message;
    let dialing: Scope | undefined;
    const options: Dialing = {
      host: this.dialer.host,
      port: this.dialer.port,
      method,
      path: target,
      headers: { Host: this.dialer.authority, ...fields },
      agent: pool.agent,
      maxHeaderSize: headerBytesMax,
      dialing: () => (dialing = new Scope()).signal,
    };
    const request = (this.dialer.secure ? https : http).request({ ...this.settings.credentials.tls, ...options });
    const fail = (error: Error) => {
      const cause = request.reusedSocket ? "stale" : "broken";
      const failure = failureOf(error, exchange.sent ? cause : "unreachable");
      exchange.fail(failure);
      if (failure.cause === "local") this.#shed();
    };
    exchange.sent = request.reusedSocket;
    exchange.detach = () => {
      dialing?.abort();
      if (exchange.failure || !request.writableFinished) request.destroy();
    };
    const connected = () => {
      exchange.sent = true;
      exchange.silence = 0;
    };
    request.on("socket", (socket) => {
      if (socket.connecting) socket.once(this.dialer.secure ? "secureConnect" : "connect", connected);
      else if (!socket.destroyed) connected();
    });
    request.on("error", fail);
    request.on("response", (response) => {
      response.on("error", fail);
      exchange.begin(response.statusCode!, response.headers, response);
    });
    request.end(body);
  }

  #multiplex(exchange: Exchange): void {
    const open = [...this.#shared].filter(({ session }) => !session.closed && !session.destroyed);
    const shared = open.find(isUsable);
    if (!shared) {
      this.#awaitingHttp2.add(exchange);
      if (!this.#dialingHttp2 && open.every((s) => s.established)) void this.#connectHttp2();
      return;
    }
    const { method, target, fields, body } = exchange.message;
    const hasBody = body !== undefined && body.length > 0;
    const head = { ":authority": this.dialer.authority, ":method": method, ":path": target, ...fields };
    // The server keeps a caller's large bodies from delaying its other requests, if it knows their length.
    const stream = shared.session.request(hasBody ? { ...head, "content-length": Buffer.byteLength(body) } : head, { endStream: !hasBody });
    shared.exchanges.add(exchange);
    exchange.sent = true;
    exchange.detach = () => {
      shared.exchanges.delete(exchange);
      if (this.#shared.has(shared)) stream.close(http2.constants.NGHTTP2_CANCEL);
      stream.resume(); // it is not freed while it has unread data
    };
    stream.on("error", (error: Error) => exchange.fail(failureOf(error, "stale")));
    stream.on("close", () => exchange.fail({ cause: "stale", message: "the stream was closed" }));
    stream.on("response", (headers) => {
      shared.silence = 0;
      exchange.begin(headers[":status"]!, headers, stream);
      stream.on("data", () => (shared.silence = 0));
    });
    if (hasBody) stream.end(body);
  }

  async #connectHttp2(): Promise<void> {
    const dialing = (this.#dialingHttp2 = new Scope());
    const stop = dialing.abortAfter(deadAfter, () => new Error("no response"));
    const handshake: Handshake = (chosen) => tls.connect({ ...this.settings.credentials.tls, ...chosen, ALPNProtocols: ["h2"] });
    try {
      const socket = await this.dialer.connect(handshake, dialing.signal);
      if (dialing.signal.aborted) socket.destroy();
      else this.#startHttp2(socket);
    } catch (thrown) {
      const error = thrown as NodeJS.ErrnoException;
      if (dialing.signal.aborted || ["connect", "getaddrinfo"].includes(error.syscall ?? "")) {
        for (const exchange of this.#awaitingHttp2) exchange.fail(failureOf(error, "unreachable"));
      } else {
        this.#http2Rejected = performance.now(); // a proxy's response to an unknown protocol
      }
    }
    stop();
    this.#dialingHttp2 = undefined;
    this.#dispatchQueued();
  }

  #startHttp2(socket: Socket): void {
    const settings = { enablePush: false, initialWindowSize: streamWindow, maxHeaderListSize: headerBytesMax };
    const limits = { maxSessionMemory: 1024, maxSendHeaderBlockLength: headerBytesMax };
    const session = http2.connect(this.url, { createConnection: () => socket, settings, ...limits });
    session.unref();
    const shared: Shared = { session, established: false, streamsMax: 0, exchanges: new Set(), silence: 0 };
    const ended = (error?: Error) => {
      if (!this.#shared.has(shared)) return;
      this.#drop(shared, { cause: "stale", message: error?.message ?? "the connection was closed" });
      if (shared.established) return;
      this.#http2Rejected = performance.now();
      this.#dispatchQueued();
    };
    this.#shared.add(shared);
    session.on("error", ended);
    session.on("close", ended);
    session.on("remoteSettings", ({ maxConcurrentStreams }) => {
      if (session.destroyed) return;
      if (!shared.established) session.setLocalWindowSize(connectionWindow);
      shared.established = true;
      shared.silence = 0;
      shared.streamsMax = Math.max(maxConcurrentStreams ?? Infinity, 1);
      this.#dispatchQueued();
    });
  }

  #dispatchQueued(): void {
    for (const exchange of [...this.#awaitingHttp2]) {
      this.#awaitingHttp2.delete(exchange);
      this.#dispatch(exchange);
    }
  }

  #drop(shared: Shared, failure: Failure): void {
    this.#shared.delete(shared);
    for (const exchange of shared.exchanges) exchange.fail(failure);
    shared.session.destroy();
  }

  #tick(): void {
    const now = performance.now();
    const passed = Math.min(now - this.#ticked, tickMax);
    this.#ticked = now;
    this.quiet += passed;
    for (const shared of this.#shared) {
      countSilence(shared, passed);
      if (shared.silence >= deadAfter) this.#drop(shared, { cause: "stale", message: "the connection does not respond to pings" });
    }
    for (const exchange of this.#exchanges) {
      if (exchange.buffered > 0) continue; // its reader is behind
      const queued = !exchange.dedicated && !exchange.sent && exchange.message.lane !== "long";
      if (!queued) exchange.silence += passed;
      if (exchange.silence >= (exchange.sent ? exchange.limit : connectTimeout) || now >= exchange.giveUp) {
        const ownFault = queued || exchange.message.lane === "extra"; // the client may have overloaded the link
        exchange.fail({ cause: ownFault ? "aborted" : "silent", message: "no response" });
      }
    }
    if (this.#exchanges.size > 0) return this.probe();
    clearInterval(this.#timer);
    this.#timer = undefined;
    const closeShared = () => this.#shared.forEach((shared) => this.#drop(shared, aborted));
    this.#idleTimer = setTimeout(closeShared, idleMax).unref();
  }
}
