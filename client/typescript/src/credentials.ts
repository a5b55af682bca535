// Rereading credential files, and deciding when an expired certificate is final.

import { isDeepStrictEqual } from "node:util";
import type { Failure } from "./exchange.js";
import type { Credentials, Settings } from "./settings.js";
import { Scope, sleep } from "./signals.js";

const rejectionPatience = 30_000; // for a late renewal; the default timeout of a call
const rejectionFresh = 1000; // for which a rejection also speaks for the requests that it has aborted

/** Rereads files in the background, so that a stalled file system does not stop the session's renewals. */
export class Reloader {
  readonly #running = new Map<"reloadTLS" | "reloadLogin", Promise<void>>();

  constructor(readonly settings: Settings) {}

  /** Rereads the TLS files, and with login the password or token. */
  start(login: boolean): Promise<void>[] {
    return (login ? (["reloadTLS", "reloadLogin"] as const) : (["reloadTLS"] as const)).map((reload) => {
      if (!this.#running.has(reload)) {
        const logged = this.settings[reload]().catch((error) => this.settings.warn(`cannot reload the credentials: ${error}`));
        this.#running.set(reload, logged.finally(() => this.#running.delete(reload)));
      }
      return this.#running.get(reload)!;
    });
  }

  /** Rereads the files, and reports whether the credentials differ from used. It waits for at most ms, or until a signal aborts. */
  async findsOther(used: Credentials, login: boolean, ms: number, ...signals: (AbortSignal | undefined)[]): Promise<boolean> {
    const differs = () => !isDeepStrictEqual(this.settings.credentials, used);
    const scope = new Scope(...signals);
    const stop = () => scope.abort(new Error("the files have been read"));
    const reloads = this.start(login).map((reload) => reload.then(() => differs() && stop()));
    Promise.all(reloads).then(stop, stop);
    if (!differs()) await sleep(ms, scope.signal).catch(() => {});
    scope.detach();
    return differs();
  }
}

/**
 * How the servers have treated the client's certificate since any of them last responded. An expiry
 * counts as an outage at first, because the renewal may be late. It is final once it has also outlasted
 * the session's TTL, even if some servers are down. Any other rejection may be a mistake in the servers'
 * settings, which the client outlasts.
 */
export class Rejections {
  reason = "";
  readonly #failed = new Set<string>();
  #tls: Credentials["tls"];
  #first = Infinity;
  #last = -Infinity;

  constructor(readonly settings: Settings) {
    this.#tls = settings.credentials.tls;
  }

  clear(): void {
    this.#tls = this.settings.credentials.tls;
    this.#failed.clear();
    this.#first = Infinity;
    this.#last = -Infinity;
  }

  note(url: string, { cause, message }: Failure): void {
    // By a server's clock, a new certificate may not be valid yet.
    if (this.#tls !== this.settings.credentials.tls) this.clear();
    if (["unreachable", "untrusted", "broken", "silent"].includes(cause)) this.#failed.add(url);
    if (!message.includes("alert certificate expired")) return;
    this.#last = performance.now();
    this.#first = Math.min(this.#first, this.#last);
    this.reason = `${url} rejects this client's certificate; renew it: certificate expired`;
  }

  /** Reports whether a request that is retried for allowedMs, until giveUp, should fail now. */
  areFinal(giveUp: number, allowedMs: number): boolean {
    const now = performance.now();
    let due = this.#first + Math.max(rejectionPatience, this.settings.ttlMs);
    if (allowedMs >= rejectionPatience) due = Math.min(due, giveUp - rejectionFresh);
    return now >= due && now < this.#last + rejectionFresh && this.settings.urls.every((url) => this.#failed.has(url));
  }
}
