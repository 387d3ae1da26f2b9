/** A listing applies the removals below its folder, and has to wait for a pass that changes the same key. */
import { expect, spyOn, test } from "bun:test";
import { TreeWrites } from "#store/storage/commit/tree-writes.ts";
import type { LocalDrive } from "#store/storage/local/local-drive.ts";
import { erase, must, openDrive, simulatedDisk, tagAt, write } from "../one-drive.ts";

async function driveWithKey(): Promise<LocalDrive> {
  const drive = await openDrive(simulatedDisk());
  must(await drive.makeBucket("bucket"));
  await write(drive, "key", 10n, "old");
  return drive;
}

/** Begins a pass, and holds its first write to the tree back until the returned function is called. */
async function slowPass(drive: LocalDrive): Promise<() => Promise<unknown>> {
  const begun = Promise.withResolvers<void>();
  const resumed = Promise.withResolvers<void>();
  const spy = spyOn(TreeWrites.prototype, "write").mockImplementation(async function (this: TreeWrites, entries) {
    spy.mockRestore();
    begun.resolve();
    await resumed.promise;
    return await this.write(entries);
  });

  const flushing = drive.flush();
  await begun.promise;
  return () => {
    resumed.resolve();
    return flushing;
  };
}

test("a key that is deleted while its first file is written stays deleted", async () => {
  const drive = await driveWithKey();
  const finishPass = await slowPass(drive);

  await erase(drive, "key", 11n);
  const listing = drive.readDirectory("bucket", "");
  await finishPass();
  must(await listing);

  expect(await tagAt(drive, "key")).toBeNull();
});

test("a listing does not apply a removal to the put that has followed it", async () => {
  const drive = await driveWithKey();
  await drive.flush();
  await erase(drive, "key", 11n);
  const finishPass = await slowPass(drive);

  const listing = drive.readDirectory("bucket", "");
  await write(drive, "key", 12n, "new");
  await finishPass();
  must(await listing);

  expect(await tagAt(drive, "key")).toBe("new");
});
