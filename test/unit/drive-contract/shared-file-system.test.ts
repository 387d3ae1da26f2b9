/** Two drives on one file system, as the two slots of a resize are, share its free space. */
import { expect, test } from "bun:test";
import { DriveFiles } from "#store/storage/files/drive-files.ts";
import { SpaceLedger } from "#store/storage/files/space-ledger.ts";
import { LocalDrive } from "#store/storage/local/local-drive.ts";
import { MIB } from "#store/storage/space/space-rule.ts";
import { NodeClock, SimulatedTime } from "../../sim/cluster/simulated-time.ts";
import { erase, must, ROOT, simulatedDisk, write } from "../../sim/one-drive.ts";
import { seededRng } from "../../support/seeded.ts";

const DATA_DIR = "d1111111-1111-4111-8111-111111111111";
const LOG = { segmentBytes: MIB, totalBytes: 4 * MIB, applyAfterMs: 60_000, reservesSpace: true };

test("space that one drive's log has yet to free is taken by the other before it refuses a write", async () => {
  const time = new SimulatedTime();
  const disk = simulatedDisk();
  const files = disk.fileSystem(ROOT);
  files.totalBytes = 256 * MIB;

  const shared = { disk, ledger: new SpaceLedger(), clock: new NodeClock(time) };
  const open = async (name: string): Promise<LocalDrive> => {
    files.create([name], true);
    const place = { id: name, root: `${ROOT}/${name}`, endpoint: name, rng: seededRng(1) };
    return must(await time.finish(LocalDrive.open({ ...shared, ...place, log: LOG, warn: () => undefined })));
  };
  const source = await open("old");
  const target = await open("new");

  must(await source.makeBucket("bucket"));
  for (let i = 0; i < 10; i++) await time.finish(write(source, `k${i}`, BigInt(i + 1), "tag", 100_000));
  await time.finish(source.flush());
  for (let i = 0; i < 10; i++) await time.finish(erase(source, `k${i}`, BigInt(i + 100)));
  files.occupy(must(await target.space()).freeBytes - MIB);

  await shared.ledger.measure(() => new DriveFiles(disk, `${ROOT}/new`, "new", seededRng(1)).space());
  must(await time.finish(target.stageWhole("op", DATA_DIR, 1, new Uint8Array(1.5 * MIB))));
  expect(files.refusals).toBe(0);
});
