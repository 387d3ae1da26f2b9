/** ExistingBuckets reports every bucket that exists, and soon stops reporting one that does not. */
import { expect, test } from "bun:test";
import { Emitter } from "#base/core/emitter.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { createLog } from "#base/observe/log.ts";
import { Loops } from "#base/observe/loops.ts";
import { ExistingBuckets } from "#domain/bucket/existing-buckets.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

/** A listing takes 10 ms, and shows the buckets as they were at its beginning. */
function setUp() {
  const clock = new SimulatedClock();
  const drives = { names: ["kept", "other"], hasQuorum: true };
  const listBuckets = async () => {
    const listed = drives.names.map((name) => ({ name }));
    await clock.sleep(10);
    if (!drives.hasQuorum) throw new QuorumError("ReadQuorum", "too few drives");
    return listed;
  };

  const changes = new Emitter<string | null>();
  const loops = new Loops(clock, createLog({ json: true, quiet: false, clock, write: () => undefined }));
  const existing = new ExistingBuckets({ listBuckets }, changes, loops);
  const reports: string[] = [];
  existing.listed.listen((names) => reports.push([...names].join(" ")));
  existing.start();
  return { clock, drives, changes, reports };
}

test("a deletion is reported at once, and one that this process has missed within ten minutes", async () => {
  const { clock, drives, changes, reports } = setUp();
  drives.names = ["kept"];
  changes.emit("other");
  await clock.advance(10);
  expect(reports).toEqual(["kept"]);

  drives.names = [];
  await clock.advance(600_010);
  expect(reports).toEqual(["kept", ""]);
});

test("a bucket that is made during a listing is not taken for deleted", async () => {
  const { clock, changes, reports } = setUp();
  changes.emit("other");
  await clock.advance(5);
  changes.emit("new");
  await clock.advance(5);
  expect(reports).toEqual(["kept other new"]);

  await clock.advance(5_005);
  changes.emit(null);
  await clock.advance(5);
  expect(reports).toHaveLength(1);
});

test("without a quorum nothing is reported, and many changes share one listing", async () => {
  const { clock, drives, changes, reports } = setUp();
  drives.hasQuorum = false;
  changes.emit("other");
  await clock.advance(10);
  drives.hasQuorum = true;

  for (let i = 0; i < 90; i++) {
    changes.emit("other");
    await clock.advance(100);
  }
  expect(reports).toEqual(["kept other"]);
});
