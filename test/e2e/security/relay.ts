/** Relay: a port of loopback that passes TCP connections on, as NAT or an attacker does. It stands for a name, too. */
import { connect, createServer, type Server, type Socket } from "node:net";

export class Relay implements Disposable {
  /** Where new connections go. Null: they are closed. */
  target: { readonly host: string; readonly port: number } | null = null;
  /** May change the pieces that go to the target. `offset`: how many bytes of their connection came before. */
  alter: (piece: Buffer, offset: number) => Buffer = (piece) => piece;
  /** All pieces of both directions. */
  readonly seen: Buffer[] = [];
  private readonly sockets = new Set<Socket>();
  private readonly server: Server = createServer((socket) => this.pass(socket));

  static async open(target: Relay["target"] = null): Promise<Relay> {
    const relay = new Relay();
    relay.target = target;
    await new Promise<void>((resolve) => relay.server.listen(0, "127.0.0.1", resolve));
    return relay;
  }

  get port(): number {
    return (this.server.address() as { readonly port: number }).port;
  }

  private pass(from: Socket): void {
    if (this.target === null) {
      from.destroy();
      return;
    }
    const to = connect(this.target);
    let offset = 0;
    from.on("data", (piece: Buffer) => {
      this.seen.push(piece);
      to.write(this.alter(piece, offset));
      offset += piece.length;
    });
    to.on("data", (piece: Buffer) => {
      this.seen.push(piece);
      from.write(piece);
    });
    for (const socket of [from, to]) {
      this.sockets.add(socket.setNoDelay(true));
      socket.on("error", () => socket.destroy());
      socket.on("close", () => (socket === from ? to : from).end());
    }
  }

  [Symbol.dispose](): void {
    this.server.close();
    for (const socket of this.sockets) socket.destroy();
  }
}
