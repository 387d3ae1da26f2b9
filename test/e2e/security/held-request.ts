/** A request whose head has been admitted, and whose body comes when the test says so. */
import { connect } from "node:net";

export interface HeldRequest {
  /** False if the server answered without asking for the body. */
  readonly isHeld: boolean;
  /** Sends the rest, and returns the status of the response. */
  finish(): Promise<number>;
}

/**
 * Sends the head, and resolves when the server reads the body: it says so by `100 Continue`. The first `earlyBytes` of
 * the body are sent then.
 */
export async function hold(
  at: { readonly host: string; readonly port: number },
  { head, body }: { readonly head: string; readonly body: Uint8Array },
  earlyBytes = 0,
): Promise<HeldRequest> {
  const socket = connect(at.port, at.host);
  const asked = Promise.withResolvers<boolean>();
  const answered = Promise.withResolvers<number>();
  let received = "";
  socket.on("data", (chunk: Buffer) => {
    received += chunk.toString("latin1");
    const status = /HTTP\/1\.1 ([2-5]\d\d)/.exec(received)?.[1];
    asked.resolve(status === undefined);
    if (status !== undefined) answered.resolve(Number(status));
  });
  socket.on("error", () => undefined); // the server may close while a refused body is still being sent
  socket.on("close", () => {
    asked.resolve(false);
    answered.resolve(0);
  });
  socket.write(head.replace(/\r\n$/, "expect: 100-continue\r\n\r\n"));
  const isHeld = await asked.promise;
  if (isHeld && earlyBytes > 0) await new Promise((sent) => socket.write(body.subarray(0, earlyBytes), sent));
  return {
    isHeld,
    async finish() {
      if (isHeld) socket.write(body.subarray(earlyBytes));
      const status = await answered.promise;
      socket.destroy();
      return status;
    },
  };
}
