/** Connects the speed tests to this node's drives, peers and objects. */
import { NetworkLoad } from "#api/admin/speed/network-load.ts";
import { measureObjects } from "#api/admin/speed/object-load.ts";
import { type SpeedResult, type SpeedSpec, SpeedTests } from "#api/admin/speed/speed-tests.ts";
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { mapLimit } from "#base/core/map-limit.ts";
import { messageOf } from "#base/core/message-of.ts";
import { measureDrive } from "#base/sys/drive-speed.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import type { BuiltNode } from "../assembly/build-node.ts";

/** The share of a drive's free space that the test may fill. */
const FREE_SHARE_MAX = 0.5;

export function speedTestsOf(node: BuiltNode): SpeedTests {
  const { peers, objects, observers, store } = node;
  const { clock } = objects;
  const network = new NetworkLoad(peers, clock);
  const measure = (spec: SpeedSpec, signal: AbortSignal): Promise<SpeedResult> => {
    if (spec.kind === "drive") return measureDrives(node, spec, signal);
    if (spec.kind === "net") return network.measure(spec.durationMs, signal);
    return measureObjects(objects, spec, peers.place.number, signal);
  };

  const isStopping = (): boolean => observers.feeds.isStopped;
  return new SpeedTests({ peers, clock, measure, isStopping, track: (work) => store.background.track(work) });
}

async function measureDrives(
  { store, codec, clock, rng }: BuiltNode,
  { blockBytes, fileBytes, isSerial }: Extract<SpeedSpec, { kind: "drive" }>,
  signal: AbortSignal,
): Promise<SpeedResult> {
  const own = store.localSlots;
  // Random bytes, because file systems compress. All drives share the block, since its content does not matter.
  const block = codec.diskMemory(blockBytes);
  rng.fill(block);

  const drives = await mapLimit(own, isSerial ? 1 : Math.max(1, own.length), async ({ path, guard, device }) => {
    const failed = (error: string) => ({ path, write: 0, read: 0, error });
    const space = await guard.space();
    if (!space.ok) return failed("the drive is offline");

    const filesOnDevice = isSerial ? 1 : own.filter((other) => other.device === device).length;
    const needed = (fileBytes * filesOnDevice) / FREE_SHARE_MAX;
    if (space.value.freeBytes < needed) return failed(`the test needs ${bytesText(needed)} of free space`);

    const request = {
      path: `${path}/${SYSTEM_BUCKET}/speed-test-${rng.uuid()}`,
      block,
      blocks: Math.ceil(fileBytes / blockBytes),
      signal,
    };
    return await measureDrive(request, clock).then(
      (rates) => ({ path, ...rates }),
      (error: unknown) => failed(messageOf(error)),
    );
  });
  return { drives };
}
