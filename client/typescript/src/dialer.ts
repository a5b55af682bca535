// Opening connections to one URL, whose host may have several addresses.

import { once } from "node:events";
import { type Socket, connect, isIP } from "node:net";
import type { ConnectionOptions, TLSSocket } from "node:tls";
import { UntrustedServer, failureOf } from "./exchange.js";
import { type Resolver, hostOf } from "./resolver.js";
import { onAbort } from "./signals.js";

const raceDelay = 250; // before the next address is tried as well; RFC 8305 recommends it

/** Starts a TLS handshake on the socket in options. */
export type Handshake = (options: ConnectionOptions) => TLSSocket;

export class Dialer {
  readonly secure: boolean;
  /** For the Host header and for :authority. Node's default for the latter is wrong for IPv6. */
  readonly authority: string;
  readonly host: string;
  readonly port: number;
  readonly #name: string;
  #address?: string; // that connected last; it is tried first, since moving a session costs a write

  constructor(
    url: string,
    readonly resolver: Resolver,
  ) {
    const { protocol, host, port } = new URL(url);
    this.secure = protocol === "https:";
    this.host = hostOf(url);
    this.port = Number(port || (this.secure ? 443 : 80));
    // The final dot of an absolute name concerns only this machine, and SNI forbids it.
    this.#name = this.host.replace(/\.+$/, "");
    this.authority = host.replace(/\.+(?=:\d+$|$)/, "");
  }

  /** Races the host's addresses. If the winner's TLS handshake fails, it races the others. */
  async connect(handshake: Handshake, signal: AbortSignal): Promise<Socket> {
    const resolved = await this.resolver.resolve(this.host);
    let addresses = resolved.toSorted((a, b) => Number(b === this.#address) - Number(a === this.#address));
    for (;;) {
      signal.throwIfAborted();
      const { address, socket } = await this.#race(addresses, signal);
      this.#address = address;
      if (!this.secure) return socket;
      const tls = handshake({ socket, host: this.#name, servername: isIP(this.#name) ? "" : this.#name });
      tls.on("error", () => {});
      try {
        await once(tls, "secureConnect", { signal });
        return tls;
      } catch (error) {
        tls.destroy();
        addresses = addresses.filter((other) => other !== address);
        if (addresses.length === 0) throw tls.authorizationError ? new UntrustedServer((error as Error).message) : error;
      }
    }
  }

  /** Tries the address in use last from now on, because its server has failed. */
  avoidAddress(): void {
    if (this.#address) this.resolver.demote(this.host, this.#address);
    this.#address = undefined;
  }

  /** Node's autoSelectFamily does not race: it abandons an address after 500 ms, which a long link can need. */
  #race(addresses: string[], signal: AbortSignal): Promise<{ address: string; socket: Socket }> {
    return new Promise((resolve, reject) => {
      const sockets: Socket[] = [];
      const errors: Error[] = [];
      let timer: NodeJS.Timeout | undefined;
      const end = (winner?: Socket) => {
        clearTimeout(timer);
        forget();
        for (const socket of sockets) if (socket !== winner) socket.destroy();
      };
      const failed = (error: Error) => {
        errors.push(error);
        if (errors.length < addresses.length) return tryNext();
        end();
        reject(errors.find((each) => failureOf(each, "unreachable").cause === "local") ?? errors[0]);
      };
      const tryNext = () => {
        clearTimeout(timer);
        const address = addresses[sockets.length];
        if (address === undefined) return;
        const socket = connect({ host: address, port: this.port, noDelay: true });
        sockets.push(socket);
        timer = setTimeout(tryNext, raceDelay);
        socket.on("error", failed);
        socket.once("connect", () => {
          socket.off("error", failed).on("error", () => {}); // its user listens from the next tick on
          end(socket);
          resolve({ address, socket });
        });
      };
      const forget = onAbort(signal, () => {
        if (sockets.length > 1 && sockets.length < addresses.length) {
          // These were silent, and the rest have had no turn.
          for (const address of addresses.slice(0, sockets.length)) this.resolver.demote(this.host, address);
        }
        end();
        reject(signal.reason);
      });
      tryNext();
    });
  }
}
