/** What a test needs to dial a node, or to be one. */
import type { NodeListenerOptions } from "../../../src/cluster/node-connections.ts";
import { type ClusterKeys, ProcessKey } from "../../../src/cluster/proof.ts";
import { loadCodec } from "../../../src/codec/native.ts";
import { NativeRecordCiphers } from "../../../src/codec/record-cipher.ts";
import { BUILD } from "../../../src/config/version.ts";
import { SpareBuffers } from "../../../src/core/memory/spare-buffers.ts";
import { type Clock, realClock } from "../../../src/sys/clock.ts";
import { realRng } from "../../../src/sys/rng.ts";

export const CIPHERS: NativeRecordCiphers = new NativeRecordCiphers(loadCodec());

/** Each call stands for another process. */
export function peerOptions(keys: ClusterKeys, clock: Clock = realClock()): NodeListenerOptions {
  const rng = realRng();
  return {
    keys,
    build: BUILD,
    clock,
    rng,
    spareBuffers: new SpareBuffers(),
    processKey: new ProcessKey(rng),
    ciphers: CIPHERS,
    refused: () => undefined,
    isHost: () => Promise.resolve(false),
  };
}
