/** A server retries a failing drive for as long as it runs, so a failed attempt must leave nothing open. */
import { expect, test } from "bun:test";
import { Errno, step } from "#base/sys/disk.ts";
import { DriveError } from "#store/storage/drive/drive.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { SimulatedClock } from "../../support/seeded.ts";
import { MemoryTables } from "../memory-tables.ts";
import { must, openDrive, ROOT, simulatedDisk, write } from "../one-drive.ts";

/** Counts the existing tables that were opened and not closed. */
class CountedTables extends MemoryTables {
  openCount = 0;

  override async open(path: string): ReturnType<MemoryTables["open"]> {
    const table = await super.open(path);
    if (typeof table === "string") return table;

    this.openCount++;
    table.close = () => {
      this.openCount--;
      return Promise.resolve();
    };
    return table;
  }
}

test("an I/O error at any step of opening a drive leaks no descriptor and no key index", async () => {
  const warn = (): void => undefined;

  for (let skip = 0, isOver = false; !isOver; skip++) {
    const disk = simulatedDisk();
    const tables = new CountedTables();
    const options = { warn, index: { tables, clock: new SimulatedClock(), rowCache: new RowCache(), warn } };
    const drive = await openDrive(disk, options);
    await drive.indexed();
    must(await drive.makeBucket("bucket"));
    await write(drive, "key", 10n, "old");
    await drive.abandon();

    const lift = disk.fail({ prefix: ROOT, effect: Errno.EIO, skip, times: 1 });
    const again = await openDrive(disk, options).catch((error: unknown) => {
      expect(error).toBeInstanceOf(DriveError);
      return null;
    });

    // If the fault is still pending, every step has had its turn.
    isOver = (await disk.run([step.stat(ROOT)])).error !== 0;
    lift();
    await again?.abandon();
    expect({ skip, files: disk.openFiles, tables: tables.openCount }).toEqual({ skip, files: 0, tables: 0 });
  }
});
