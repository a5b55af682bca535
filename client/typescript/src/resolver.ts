// Host name lookups that survive a silent name server.

import { lookup } from "node:dns/promises";
import type { LookupAddress } from "node:dns";
import { type LookupFunction, isIP } from "node:net";
import { atMost } from "./signals.js";

const refreshWait = 100; // for a lookup, before the previous addresses are used

export function hostOf(url: string): string {
  return new URL(url).hostname.replace(/^\[|\]$/g, "");
}

/** Remembers each host's addresses, and runs at most one lookup per host at a time. */
export class Resolver {
  readonly #known = new Map<string, LookupAddress[]>();
  readonly #lookups = new Map<string, Promise<unknown>>();

  /** Looks up unknown hosts in the background, so that a failover does not need the name server. */
  prepare(urls: string[]): void {
    for (const host of urls.map(hostOf)) {
      if (!isIP(host) && !this.#known.has(host)) void this.#lookUp(host);
    }
  }

  /** Returns a lookup function for a socket, which lists a host's addresses from the one at rotation. */
  rotated(rotation: number): LookupFunction {
    return (host, { all }, callback) => {
      const deliver = (addresses: LookupAddress[]) => {
        const first = rotation % addresses.length;
        if (all) callback(null, [...addresses.slice(first), ...addresses.slice(0, first)]);
        else callback(null, addresses[first]!.address, addresses[first]!.family);
      };
      this.#resolve(host).then(deliver, (error: Error) => callback(error, []));
    };
  }

  async #resolve(host: string): Promise<LookupAddress[]> {
    const failure = this.#lookUp(host);
    await (this.#known.has(host) ? atMost(refreshWait, failure) : failure);
    const addresses = this.#known.get(host);
    if (!addresses) throw await failure;
    return addresses;
  }

  /** Resolves with the error, if there is one. */
  #lookUp(host: string): Promise<unknown> {
    let pending = this.#lookups.get(host);
    if (!pending) {
      pending = lookup(host, { all: true })
        .then((found) => void this.#known.set(host, found.sort((a, b) => a.address.localeCompare(b.address))))
        .catch((error: unknown) => error)
        .finally(() => this.#lookups.delete(host));
      this.#lookups.set(host, pending);
    }
    return pending;
  }
}
