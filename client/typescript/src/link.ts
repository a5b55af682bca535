// The connections to one address.
//
// Reads, writes and renewals use HTTP/1.1, which is fastest. So do the first few waits and event
// streams; the rest share an HTTP/2 connection. If the address lacks HTTP/2, they each take a
// connection for as long as the process has descriptors to spare.

import { readFileSync } from "node:fs";
import * as http from "node:http";
import * as http2 from "node:http2";
import * as https from "node:https";
import type { LookupFunction } from "node:net";
import { type Exchange, type Failure, type Lane, failureOf } from "./exchange.js";
import { type Resolver, hostOf } from "./resolver.js";
import type { Settings } from "./settings.js";

export const connections = { urgent: 2, short: 16, long: 8 };
const connectTimeout = 2000;
const http2Retry = 30_000; // after an address has rejected HTTP/2
const http2Silence = 2000; // after which a request's timeout is blamed on its connection
const pingAfter = 1000; // of silence, to tell an idle HTTP/2 connection from a dead one
const headerBytesMax = 128 << 10; // Location repeats a path, escaped

// When the process runs out of descriptors, waits and streams give up shedCount connections, at most
// once per shedInterval, and do not take them back for shedDuration.
const shedCount = 32;
const shedInterval = 500;
const shedDuration = 30_000;
const crowded: Failure = { cause: "local", message: "too many watches and waits without HTTP/2; upgrade the server or raise ulimit -n" };

// Silence is counted in ticks, and a late tick counts for at most tickMax. The time for which this
// process did not run therefore does not count against the server.
const tick = 100;
const tickMax = 300;

export const aborted: Failure = { cause: "aborted", message: "another request to this server failed" };

/** How many descriptors waits and streams may take without starving the other lanes. */
const spareDescriptors = (() => {
  try {
    const limit = Number(/^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"))![1]);
    return limit - Math.max(limit / 8, 56);
  } catch {
    return Infinity; // Node has no portable way to read the limit
  }
})();

/** An HTTP/2 connection. */
interface Shared {
  session: http2.ClientHttp2Session;
  established: boolean;
  streamsMax: number;
  exchanges: Set<Exchange>;
  /** Milliseconds without headers, data or the response to a ping, as counted by the link. */
  silence: number;
}

function countSilence(shared: Shared, ms: number): void {
  const due = shared.silence < pingAfter && shared.silence + ms >= pingAfter;
  shared.silence += ms;
  if (!due || !shared.established || shared.session.destroyed) return;
  shared.session.ping((error) => {
    if (!error) shared.silence = 0;
  });
}

class Pool {
  busy = 0;
  readonly queued = new Set<Exchange>();
  readonly agent: http.Agent;

  constructor(
    readonly size: number,
    secure: boolean,
  ) {
    this.agent = new (secure ? https : http).Agent({ keepAlive: true, maxFreeSockets: size });
  }
}

export class Link {
  readonly url: string;
  /** Milliseconds since the last response that needed a quorum. */
  quiet = Infinity;
  readonly #address: { host: string; port: string; lookup: LookupFunction };
  readonly #secure: boolean;
  readonly #pools: Record<Lane, Pool>;
  readonly #exchanges = new Set<Exchange>();
  readonly #shared = new Set<Shared>();
  #http2Rejected = -Infinity;
  #shedAt = -Infinity;
  #shedTo = 0; // connections that waits and streams kept
  #timer?: NodeJS.Timeout;
  #ticked = 0;

  /** turn selects the URL and its first address. probe is called on every tick with requests open. */
  constructor(
    readonly settings: Settings,
    resolver: Resolver,
    turn: number,
    readonly probe: () => void,
  ) {
    const { urls } = settings;
    this.url = urls[turn % urls.length]!;
    this.#secure = this.url.startsWith("https:");
    this.#address = { host: hostOf(this.url), port: new URL(this.url).port, lookup: resolver.rotated(Math.floor(turn / urls.length)) };
    const pool = (lane: Lane) => new Pool(connections[lane], this.#secure);
    this.#pools = { urgent: pool("urgent"), short: pool("short"), long: pool("long") };
  }

  /** Sends exchange once a connection is available. The caller must call finish. */
  start(exchange: Exchange): void {
    this.#exchanges.add(exchange);
    if (!this.#timer) {
      this.#ticked = performance.now();
      this.#timer = setInterval(() => this.#tick(), tick);
    }
    this.#timer.ref();
    this.#dispatch(exchange);
  }

  finish(exchange: Exchange): void {
    const pool = this.#pools[exchange.message.lane];
    if (!this.#exchanges.has(exchange)) return;
    this.#exchanges.delete(exchange);
    pool.queued.delete(exchange);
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
  }

  /** Replaces the connections that are not in use. A load balancer may then choose another server. */
  reconnect(): void {
    for (const { agent } of Object.values(this.#pools)) {
      for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy();
    }
    for (const shared of this.#shared) {
      if (shared.silence >= http2Silence) this.#drop(shared, aborted);
    }
  }

  /** Aborts every exchange. */
  close(): void {
    clearInterval(this.#timer);
    for (const exchange of this.#exchanges) exchange.fail(aborted);
    for (const { agent } of Object.values(this.#pools)) agent.destroy();
    for (const shared of this.#shared) this.#drop(shared, aborted);
  }

  #dispatch(exchange: Exchange): void {
    const pool = this.#pools[exchange.message.lane];
    if (exchange.ended) return;
    if (pool.busy < pool.size) this.#dedicate(pool, exchange);
    else if (exchange.message.lane !== "long") pool.queued.add(exchange);
    else if (performance.now() >= this.#http2Rejected + http2Retry) this.#multiplex(exchange);
    else if (pool.busy < this.#longMax()) this.#dedicate(pool, exchange);
    else exchange.fail(crowded);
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
    const options = { method, path: target, headers: fields, agent: pool.agent, maxHeaderSize: headerBytesMax };
    const request = (this.#secure ? https : http).request({ ...this.#address, ...this.settings.credentials.tls, ...options });
    const fail = (error: Error) => {
      const cause = request.reusedSocket ? "stale" : "broken";
      const failure = failureOf(error, exchange.sent ? cause : "unreachable");
      exchange.fail(failure);
      if (failure.cause === "local") this.#shed();
    };
    const connected = () => {
      exchange.sent = true;
      exchange.silence = 0;
    };
    exchange.sent = request.reusedSocket;
    exchange.detach = () => {
      if (exchange.failure || !request.writableFinished) request.destroy();
    };
    request.on("socket", (socket) => {
      if (socket.connecting) socket.once(this.#secure ? "secureConnect" : "connect", connected);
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
    const shared = open.find((s) => s.established && s.exchanges.size < s.streamsMax);
    if (!shared) {
      this.#pools.long.queued.add(exchange);
      if (open.every((s) => s.established)) this.#connectHttp2();
      return;
    }
    const { method, target, fields, body } = exchange.message;
    const hasBody = body !== undefined && body.length > 0;
    const stream = shared.session.request({ ":method": method, ":path": target, ...fields }, { endStream: !hasBody });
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

  #connectHttp2(): void {
    const options = { lookup: this.#address.lookup, settings: { enablePush: false }, maxSessionMemory: 1024 };
    const session = http2.connect(this.url, { ...this.settings.credentials.tls, ...options });
    session.unref();
    const shared: Shared = { session, established: false, streamsMax: 0, exchanges: new Set(), silence: 0 };
    const { queued } = this.#pools.long;
    const dispatchQueued = () => {
      for (const exchange of [...queued]) {
        queued.delete(exchange);
        this.#dispatch(exchange);
      }
    };
    const ended = (error?: NodeJS.ErrnoException) => {
      if (!this.#shared.has(shared)) return;
      this.#drop(shared, { cause: "stale", message: error?.message ?? "the connection was closed" });
      if (shared.established) return;
      if (error && (error instanceof AggregateError || ["connect", "getaddrinfo"].includes(error.syscall ?? ""))) {
        for (const exchange of queued) exchange.fail(failureOf(error, "unreachable"));
      } else {
        this.#http2Rejected = performance.now();
      }
      dispatchQueued();
    };
    this.#shared.add(shared);
    session.on("error", ended);
    session.on("close", ended);
    session.on("remoteSettings", ({ maxConcurrentStreams }) => {
      shared.established = true;
      shared.streamsMax = Math.max(maxConcurrentStreams ?? Infinity, 1);
      dispatchQueued();
    });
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
    for (const shared of this.#shared) countSilence(shared, passed);
    for (const exchange of this.#exchanges) {
      if (exchange.buffered > 0) continue; // its reader is behind
      const queued = !exchange.dedicated && exchange.message.lane !== "long";
      if (!queued) exchange.silence += passed;
      if (exchange.silence >= (exchange.sent ? exchange.limit : connectTimeout) || now >= exchange.giveUp) {
        exchange.fail({ cause: queued ? "aborted" : "silent", message: "no response" });
      }
    }
    if (this.#exchanges.size > 0) return this.probe();
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
