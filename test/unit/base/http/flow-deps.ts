/** What flows need, for all tests of a process. A library has one pool, so this is a library of its own. */
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { FlowThreads } from "#base/sys/flow-threads.ts";
import type { FlowDeps } from "#store/storage/files/native-flows.ts";

const codec = loadCodec();
const disk = new NativePool(codec, { threads: 1, threadsMax: 2 });

/** Each call has its own counts, and its own limit on running flows. */
export function flowDeps(threadsMax = 4): FlowDeps {
  return { codec, disk, threads: new FlowThreads(disk, threadsMax) };
}
