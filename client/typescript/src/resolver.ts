// Host name lookups that survive a silent name server.

import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { atMost } from "./signals.js";

const refreshWait = 100; // for a lookup, before the previous addresses are used

export function hostOf(url: string): string {
  return new URL(url).hostname.replace(/^\[|\]$/g, "");
}

function rotate(addresses: string[], offset: number): string[] {
  return addresses.map((_, i) => addresses[(offset + i) % addresses.length]!);
}

/** Interleaves IPv6 and IPv4, starting with the first address's family (RFC 8305, section 4). */
function alternateFamilies(addresses: string[], offset: number): string[] {
  const preferred = rotate(addresses.filter((address) => isIP(address) === isIP(addresses[0]!)), offset);
  const others = rotate(addresses.filter((address) => !preferred.includes(address)), offset);
  return addresses.flatMap((_, i) => [preferred[i], others[i]]).filter((address) => address !== undefined);
}

/** Remembers each host's addresses, and runs at most one lookup per host at a time. */
export class Resolver {
  readonly #offset = Math.floor(Math.random() * 2 ** 30); // spreads clients over the addresses of a family
  readonly #known = new Map<string, string[]>(); // in the system's order
  readonly #demoted = new Map<string, string[]>(); // the latest failure is last
  readonly #lookups = new Map<string, Promise<unknown>>();

  /** Looks up unknown hosts in the background, so that a failover does not need the name server. */
  prepare(urls: string[]): void {
    for (const host of urls.map(hostOf)) {
      if (!isIP(host) && !this.#known.has(host)) void this.#lookUp(host);
    }
  }

  /** Returns the addresses in the order in which to try them. */
  async resolve(host: string): Promise<string[]> {
    if (isIP(host)) return [host];
    const failure = this.#lookUp(host);
    await (this.#known.has(host) ? atMost(refreshWait, failure) : failure);
    const known = this.#known.get(host);
    if (!known) throw await failure;
    const demoted = (this.#demoted.get(host) ?? []).filter((address) => known.includes(address));
    this.#demoted.set(host, demoted);
    return [...alternateFamilies(known.filter((address) => !demoted.includes(address)), this.#offset), ...demoted];
  }

  /** Lists address last from now on. */
  demote(host: string, address: string): void {
    this.#demoted.set(host, [...(this.#demoted.get(host) ?? []).filter((other) => other !== address), address]);
  }

  /** Resolves with the error, if there is one. */
  #lookUp(host: string): Promise<unknown> {
    let pending = this.#lookups.get(host);
    if (!pending) {
      pending = lookup(host, { all: true })
        .then((found) => void this.#known.set(host, [...new Set(found.map(({ address }) => address))]))
        .catch((error: unknown) => error)
        .finally(() => this.#lookups.delete(host));
      this.#lookups.set(host, pending);
    }
    return pending;
  }
}
