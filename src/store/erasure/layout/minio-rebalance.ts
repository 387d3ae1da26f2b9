/**
 * MinIO's `rebalance.bin`. sherd keeps its rebalance in the layout, and changes this file only to mark a running one
 * as stopped: after a return, MinIO would resume it towards a goal that is out of date.
 * Source: docs/internals/format.md §7.6.
 */
import { MsgpackReader, MsgpackWriter } from "#base/core/formats/msgpack.ts";

export const REBALANCE_PATH = "rebalance.bin";

const HEADER_BYTES = 4;
const STATUS = { started: 1, stopped: 3 } as const;

/** Returns the file with its running pools stopped at `nowNs`, or `bytes` itself if none runs. Throws FormatError. */
export function withRebalanceStopped(bytes: Uint8Array, nowNs: bigint): Uint8Array {
  const reader = new MsgpackReader(bytes, HEADER_BYTES);
  const writer = new MsgpackWriter();
  let wasRunning = false;

  /** Copies a map, or nil. `rewrite` reads and writes a value itself, or returns false. */
  const copyMap = (rewrite: (key: string) => boolean): void => {
    if (reader.takeNil()) {
      writer.nil();
      return;
    }

    const count = reader.mapHeader();
    writer.mapHeader(count);
    for (let i = 0; i < count; i++) {
      const key = reader.str();
      writer.str(key);
      if (!rewrite(key)) writer.raw(reader.skip());
    }
  };

  const inInfo = (key: string): boolean => {
    if (key !== "status") return false;
    const status = reader.int();
    wasRunning ||= status === STATUS.started;
    writer.uint(status === STATUS.started ? STATUS.stopped : status);
    return true;
  };

  const inPool = (key: string): boolean => {
    if (key === "inf") copyMap(inInfo);
    return key === "inf";
  };

  const inFile = (key: string): boolean => {
    if (key === "stopTs") {
      reader.skip();
      writer.time(nowNs);
      return true;
    }
    if (key !== "rss") return false;

    const count = reader.takeNil() ? 0 : reader.arrayHeader();
    writer.arrayHeader(count);
    for (let i = 0; i < count; i++) copyMap(inPool);
    return true;
  };

  writer.raw(bytes.subarray(0, HEADER_BYTES));
  copyMap(inFile);
  return wasRunning ? writer.finish() : bytes;
}
