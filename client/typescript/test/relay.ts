import { once } from "node:events";
import { type AddressInfo, type Socket, connect, createServer } from "node:net";
import { type TlsOptions, createServer as createTlsServer } from "node:tls";

/** Gets each message in either direction, and returns whether to deliver it or to break the connection. */
export type Gate = (data: Buffer, source: Socket) => boolean | Promise<boolean>;

interface Listening {
  host?: string;
  port?: number;
  tls?: TlsOptions;
}

/** Starts a TCP relay that lets a test act between any two messages of a client. */
export async function relay(
  target: string,
  gate: Gate,
  { host = "127.0.0.1", port = 0, tls }: Listening = {},
): Promise<{ address: string; port: number; connections: number } & Disposable> {
  const sockets = new Set<Socket>();
  const copy = async (source: Socket, sink: Socket) => {
    for await (const data of source) {
      if (!(await gate(data, source))) return;
      sink.write(data);
    }
  };
  const accept = (near: Socket) => {
    const far = connect({ host: "127.0.0.1", port: Number(target.split(":")[1]), noDelay: true });
    for (const [source, sink] of [[near, far], [far, near]] as const) {
      sockets.add(source.on("error", () => {}));
      copy(source, sink).then(() => sink.end(), () => sink.destroy());
    }
  };
  const server = tls ? createTlsServer({ noDelay: true, ...tls }, accept) : createServer({ noDelay: true }, accept);
  await once(server.listen(port, host), "listening");
  const chosen = (server.address() as AddressInfo).port;
  return {
    address: `${host.includes(":") ? `[${host}]` : host}:${chosen}`,
    port: chosen,
    get connections() {
      return sockets.size / 2;
    },
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
