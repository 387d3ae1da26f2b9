/** What a test needs to dial a node, or to be one. */

import { BUILD } from "#app/config/version.ts";
import { loadCodec } from "#base/codec/native.ts";
import { NativeRecordCiphers } from "#base/codec/record-cipher.ts";
import { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { type Clock, realClock } from "#base/sys/clock.ts";
import { realRng } from "#base/sys/rng.ts";
import type { NodeListenerOptions } from "#store/cluster/node-connections.ts";
import { type ClusterKeys, ProcessKey } from "#store/cluster/proof.ts";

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
