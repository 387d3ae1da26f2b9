/** What the encryption between nodes costs: CPU time of sender and receiver together, for one write. */

import { loadCodec } from "#base/codec/native.ts";
import { NativeRecordCiphers } from "#base/codec/record-cipher.ts";
import type { Connection, ConnectionEnd } from "#base/sys/connection.ts";
import { SealedConnection } from "#store/cluster/sealed-connection.ts";

const ciphers = new NativeRecordCiphers(loadCodec());
const key = new Uint8Array(32);
const ignored = (): void => undefined;

/** Returns a connection that receives what is written to it. */
function loop(isAes: boolean): Connection {
  let end: ConnectionEnd | null = null;
  const wire: Connection = {
    ...{ unsentBytes: 0, isFull: false, pause: ignored, resume: ignored, close: ignored },
    start(given) {
      end = given;
    },
    write: (bytes) => end?.received(bytes),
  };
  const connection = new SealedConnection(wire, { ciphers, isAes, sendKey: key, receiveKey: key, forged: ignored });
  connection.start({ received: ignored, drained: ignored, closed: ignored });
  return connection;
}

for (const isAes of [true, false])
  for (const size of [100, 4096, 87_414]) {
    const [connection, bytes] = [loop(isAes), new Uint8Array(size)];
    const writes = Math.ceil(1e9 / (size + 2000));
    const before = process.cpuUsage();
    for (let i = 0; i < writes; i++) connection.write(bytes);
    const { user, system } = process.cpuUsage(before);
    const us = (user + system) / writes;
    const name = isAes ? "AES-256-GCM" : "ChaCha20-Poly1305";
    process.stdout.write(`${name}, ${size} bytes: ${us.toFixed(2)} µs, ${((1000 * us) / size).toFixed(2)} s a GB\n`);
  }
