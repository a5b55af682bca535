import { once } from "node:events";
import { type AddressInfo, type Socket, connect, createServer } from "node:net";

/** Gets each message in either direction, and returns whether to deliver it or to break the connection. */
export type Gate = (data: Buffer) => boolean | Promise<boolean>;

/** Starts a TCP relay that lets a test act between any two messages of a client. */
export async function relay(target: string, gate: Gate): Promise<{ address: string; connections: number } & Disposable> {
  const sockets = new Set<Socket>();
  const copy = async (source: Socket, sink: Socket) => {
    for await (const data of source) {
      if (!(await gate(data))) return;
      sink.write(data);
    }
  };
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: "127.0.0.1", port: Number(target.split(":")[1]), noDelay: true });
    for (const [source, sink] of [[near, far], [far, near]] as const) {
      sockets.add(source.on("error", () => {}));
      copy(source, sink).then(() => sink.end(), () => sink.destroy());
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    get connections() {
      return sockets.size / 2;
    },
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
