/** Large directories of a real file system, read by the codec into windows that are too small for them. */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { good } from "#base/core/fan-out.ts";
import { compareKeys } from "#base/core/key-order.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { DriveListing, pagesOnDrive } from "#store/storage/drive/name-pages.ts";
import { DriveFiles } from "#store/storage/files/drive-files.ts";
import { FolderPages } from "#store/storage/local/folder-pages.ts";
import { seededRng } from "../../../support/seeded.ts";
import { waitFor } from "../../../support/wait-for.ts";
import { must, native, stillClock } from "../../drive-contract/drive-makers.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-folder-pages-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const FOLDER = { bucket: "bucket", path: "" };
const PIECES = ["a", "0", "-", "é", "\u{ffff}", "\u{10000}", "long".repeat(15)];
const rng = seededRng(1);
const randomName = (): string =>
  Array.from({ length: 1 + Math.floor(rng.next() * 4) }, () => PIECES[Math.floor(rng.next() * PIECES.length)]).join("");

const inTree = [...new Set([...Array.from({ length: 2_000 }, randomName), "z".repeat(255)])];
const inLog = [inTree[0] as string, "only in the log"];
const all = [...new Set([...inTree, ...inLog])].sort(compareKeys);

mkdirSync(`${root}/.minio.sys`);
for (const name of inTree) mkdirSync(`${root}/bucket/${name}`, { recursive: true });
writeFileSync(`${root}/bucket/a file`, "");
for (const notUtf8 of [[0xff], [0xc0, 0x80], [0xed, 0xa0, 0x80], [0xe2, 0x82]]) {
  mkdirSync(Buffer.concat([Buffer.from(`${root}/bucket/`), Buffer.from(notUtf8)]));
}

type Lister = Pick<Drive, "readNames">;

/** `readings`: how often it has begun to read the directory. */
function listerWith(clock: Clock): Lister & { readonly pages: FolderPages; readonly readings: () => number } {
  const files = new DriveFiles(native, root, root, rng);
  let readings = 0;
  const someNames = () => {
    readings++;
    return Promise.resolve(good({ names: inLog, hasMore: true }));
  };

  const pages = new FolderPages({ files, clock, budgetBytes: 256 * 1024, someNames });
  return {
    pages,
    readings: () => readings,
    readNames: (request) => pages.page(request),
  };
}

async function namesOn(lister: Lister, after = ""): Promise<string[]> {
  return (await Array.fromAsync(pagesOnDrive(lister, FOLDER, after), (page) => must(page).names)).flat();
}

function openDirectories(): number {
  const targetOf = (descriptor: string): string => {
    try {
      return readlinkSync(`/proc/self/fd/${descriptor}`);
    } catch {
      return ""; // it was that of the listing itself
    }
  };
  return readdirSync("/proc/self/fd").filter((descriptor) => targetOf(descriptor).startsWith(root)).length;
}

test("the pages have each subdirectory once and in order, from any name on, and the windows grow", async () => {
  const lister = listerWith(stillClock());
  expect(await namesOn(lister)).toEqual(all);
  expect(lister.readings()).toBeWithin(2, 5);

  for (const at of [1, 500, all.length - 1]) expect(await namesOn(lister, all[at])).toEqual(all.slice(at + 1));
  expect(openDirectories()).toBe(0);
});

test("a walk that finds little room fills its window again and again", async () => {
  const lister = listerWith(stillClock());
  for (let walk = 0; walk < 61; walk++) {
    const abandoned = new DriveListing(lister, FOLDER);
    await waitFor("a first page", async () => must(await abandoned.next("")).names.length > 0);
  }

  const before = lister.readings();
  expect(await namesOn(lister)).toEqual(all);
  expect(lister.readings() - before).toBeGreaterThan(5);
});

test("more walks than have room all end", async () => {
  const lister = listerWith({ ...stillClock(), sleep: () => stillClock().yieldNow() });
  const walks = Array.from({ length: 70 }, () => namesOn(lister, all.at(-100)));
  for (const names of await Promise.all(walks)) expect(names).toEqual(all.slice(-99));
});

test("a call reads for a moment only, and an abandoned reading is closed when it expires", async () => {
  const expiries: (() => void)[] = [];
  let nowMs = 0;
  const elapsedMs = (): number => {
    nowMs += 1_000;
    return nowMs;
  };
  const after = (_: number, run: () => void): (() => void) => {
    expiries.push(run);
    return () => undefined;
  };

  const lister = listerWith({ ...stillClock(), elapsedMs, after });
  expect(must(await new DriveListing(lister, FOLDER).next(""))).toMatchObject({ names: [], isLast: false });
  expect(openDirectories()).toBe(1);

  for (const expire of expiries) expire();
  await waitFor("the directory is closed", () => openDirectories() === 0);
  expect(await namesOn(lister)).toEqual(all);
});
