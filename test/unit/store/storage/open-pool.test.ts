/** Refusals and warnings at a start, whose messages tell the operator what to do. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { Errno, Op, step } from "#base/sys/disk.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { GuardedDrive } from "#store/storage/drive/guarded-drive.ts";
import { GroupSyncs } from "#store/storage/files/group-syncs.ts";
import { SILENT_MS } from "#store/storage/files/while-responsive.ts";
import type { LocalDrive } from "#store/storage/local/local-drive.ts";
import { closeDrives } from "#store/storage/slot/close-drives.ts";
import { inspectRoot, parentOf, type RemoteSlot } from "#store/storage/slot/drive-root.ts";
import { type DriveFormat, type FormatReading, formatAt, freshFormats } from "#store/storage/slot/format.ts";
import { prepareDrive } from "#store/storage/slot/fresh-pool.ts";
import { MountNotes } from "#store/storage/slot/mount-notes.ts";
import { nestedPaths } from "#store/storage/slot/nested-drives.ts";
import { type OpenedPool, openPool, StartError } from "#store/storage/slot/open-pool.ts";
import { type OtherNodes, tmpFormat } from "#store/storage/slot/use-drive.ts";
import { keyOf, must, put, terms } from "../../../sim/one-drive.ts";
import { SimulatedDisk } from "../../../sim/simulated-disk.ts";
import { mounts } from "../../../sim/simulated-store.ts";
import { SimulatedClock, seededRng, timed } from "../../../support/seeded.ts";

const codec = loadCodec();
const DRIVES = mounts(4);
let opened = 0;

interface Opening {
  readonly pool: OpenedPool | null;
  readonly syncs: GroupSyncs;
  /** Code of the refusal, "" = none. */
  readonly refused: string;
  /** The refusal and the warnings. */
  readonly words: string;
}

async function open(
  disk: SimulatedDisk,
  options: {
    paths?: readonly string[];
    allowRootDrive?: boolean;
    home?: string;
    acceptLoss?: boolean;
    deploymentId?: string;
    clock?: SimulatedClock;
    others?: OtherNodes;
  } = {},
): Promise<Opening> {
  const paths = options.paths ?? DRIVES;
  const warnings: string[] = [];
  const syncs = new GroupSyncs(disk);
  try {
    const pool = await openPool({
      endpoints: paths,
      paths,
      setSize: paths.length,
      deploymentId: options.deploymentId ?? null,
      allowRootDrive: options.allowRootDrive ?? false,
      acceptLoss: options.acceptLoss ?? false,
      mountNotes: options.home === undefined ? undefined : new MountNotes(options.home),
      disk,
      rng: seededRng(++opened),
      clock: options.clock ?? new SimulatedClock(),
      syncs,
      owners: null,
      ...(options.others === undefined ? {} : { others: options.others }),
      warn: (message) => warnings.push(message),
    });
    return { pool, syncs, refused: "", words: warnings.join("\n") };
  } catch (error) {
    if (!(error instanceof StartError)) throw error;
    return { pool: null, syncs, refused: error.code, words: [...warnings, error.message].join("\n") };
  }
}
const used = ({ pool }: Opening): boolean[] => pool?.drives.map((drive) => drive !== null) ?? [];

class GaveUp extends Error {}

/** Drives of another node, and what it finds on them. Waiting for that node times out. */
function distantDrives(
  endpoints: readonly string[],
  readFormat: () => FormatReading,
  prepareFormat: (format: DriveFormat) => string | null = () => null,
): OtherNodes {
  const drive = (): Drive => new GuardedDrive(null, { clock: new SimulatedClock(), onState: () => undefined });
  const remote: RemoteSlot = {
    drive,
    readFormat: () => Promise.resolve(readFormat()),
    prepareFormat: (format) => Promise.resolve(prepareFormat(format)),
  };
  return {
    remote: (endpoint) => (endpoints.includes(endpoint) ? remote : null),
    wait: (why) => Promise.reject(new GaveUp(why)),
  };
}

async function formatted(more: readonly string[] = []): Promise<SimulatedDisk> {
  const disk = SimulatedDisk.create(codec, 1, [...DRIVES, ...more]);
  expect((await open(disk)).refused).toBe("");
  return disk;
}

test("new drives are formatted without a message, and open again unchanged", async () => {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const first = await open(disk);
  expect({ words: first.words, used: used(first) }).toEqual({ words: "", used: [true, true, true, true] });
  const second = await open(disk);
  expect({ words: second.words, used: used(second) }).toEqual({ words: "", used: [true, true, true, true] });
  expect(second.pool?.format.deploymentId).toBe(first.pool?.format.deploymentId as string);
});

test("the same drive twice is refused", async () => {
  const disk = await formatted();
  const { refused, words } = await open(disk, { paths: ["/d1", "/d2", "/d3", "/d1"] });
  expect(refused).toBe("SameDriveTwice");
  expect(words).toContain("name each drive once");
});

test("swapped drives are not used, and their right places are named", async () => {
  const disk = await formatted();
  const opening = await open(disk, { paths: ["/d1", "/d3", "/d2", "/d4"] });
  expect(used(opening)).toEqual([true, false, false, true]);
  expect(opening.words).toContain("/d3 is not used");
  expect(opening.words).toContain("in the position of another drive, /d2");
  expect(opening.words).toContain("check the order of the arguments and the mounts");
});

test("a drive of another deployment is not used and not touched", async () => {
  const disk = await formatted(mounts(4, "x"));
  await open(disk, { paths: mounts(4, "x") });
  const before = disk.tree("/x1");
  const opening = await open(disk, { paths: ["/x1", "/d2", "/d3", "/d4"] });
  expect(used(opening)).toEqual([false, true, true, true]);
  expect(opening.words).toContain("another deployment");
  expect(opening.words).toContain("check");
  expect(disk.tree("/x1")).toEqual(before);
});

test("a pool of another deployment than the first one is refused", async () => {
  const disk = await formatted();
  const { refused, words } = await open(disk, { deploymentId: "11111111-1111-4111-8111-111111111111" });
  expect(refused).toBe("WrongDrive");
  expect(words).toContain("check the order and the paths of the arguments");
});

test("without a quorum of formats nothing is formatted", async () => {
  const disk = await formatted();
  for (const prefix of ["/d1", "/d2", "/d3"]) disk.wipe(prefix);
  const { refused, words } = await open(disk);
  expect(refused).toBe("NoQuorum");
  expect(words).toContain("bring more of the drives back");
  expect(disk.tree("/d1")).toEqual([]);
});

test("drives of another layout are refused with both numbers", async () => {
  const disk = await formatted();
  const { refused, words } = await open(disk, { paths: ["/d1", "/d2"] });
  expect(refused).toBe("BadFormat");
  expect(words).toContain("describes 4 drives, the command line 2");
  expect(words).toContain("pass the deployment's original arguments");
});

test("beside formatted drives an empty one on the root file system is used only if that is allowed", async () => {
  const disk = await formatted();
  const paths = ["/d1", "/d2", "/d3", "/mnt4"]; // /mnt4 is a directory of the root file system
  const absent = await open(disk, { paths });
  expect({ used: used(absent), words: absent.words }).toEqual({
    used: [true, true, true, false],
    words: expect.stringContaining("the directory /mnt4"),
  });
  await disk.run([step.mkdir("/mnt4")]);
  const opening = await open(disk, { paths });
  expect(used(opening)).toEqual([true, true, true, false]);
  expect(opening.words).toContain("Mount the drive.");
  expect(opening.words).toContain("--allow-root-drive");
  expect(disk.tree("/mnt4")).toEqual([]);
  const allowed = await open(disk, { paths, allowRootDrive: true });
  expect({ used: used(allowed), replaced: allowed.pool?.replaced }).toEqual({
    used: [true, true, true, true],
    replaced: [3],
  });
});

test("folders that do not exist are made on the root file system, without a warning", async () => {
  const disk = SimulatedDisk.create(codec, 1, []);
  const opening = await open(disk);
  expect({ refused: opening.refused, used: used(opening) }).toEqual({ refused: "", used: [true, true, true, true] });
  expect(opening.words).toBe("");
});

/** A machine on which no disk is mounted, with this folder. */
async function machineWith(folder: string): Promise<SimulatedDisk> {
  const disk = SimulatedDisk.create(codec, 1, []);
  const files = {
    "/etc/fstab":
      "UUID=0 / ext4 defaults\n# /dev/sdc /srv/trial xfs\nUUID=1 /srv/listed/ ext4 nofail\nnas:/a /srv/a\\040b nfs\n",
    "/etc/systemd/system/srv-unit.mount": "[Mount]\nWhat=/dev/sdd\nWhere=/srv/unit\n",
    "/root/.sherd/mounted/some-id": "/tank/store\n/tank\n",
  };
  await disk.run([
    ...[folder, "/etc/systemd/system", "/root/.sherd/mounted"].map((path) => step.mkdirPath(path, "/")),
    ...Object.entries(files).map(([path, text]) => step.writeFile(path, Buffer.from(text))),
  ]);
  return disk;
}

test.each([
  ["/srv/listed", "/srv/listed"],
  ["/srv/listed/store", "/srv/listed"],
  ["/srv/listed/deep/store", "/srv/listed"],
  ["/srv/a b/store", "/srv/a b"],
  ["/srv/unit/store", "/srv/unit"],
  ["/tank/store", "/tank"],
  ["/srv/listed-not/store", null],
  ["/srv/trial/store", null],
  ["/mnt/data", null],
  ["/tmp/tmp.x1", null],
])("the only drive %s lacks the mount point %p, whichever of its folders exist", async (path, point) => {
  for (let existing = path; existing !== "/"; existing = parentOf(existing)) {
    const { refused, words } = await open(await machineWith(existing), { paths: [path], home: "/root" });
    expect(refused).toBe(point === null ? "" : "NotMounted");
    if (point !== null) expect(words).toContain(`nothing is mounted at ${point}.`);
  }
});

test.each([
  ["/mnt/usb", "NotMounted"],
  ["/media/anna", "NotMounted"],
  ["/srv/listed", "NotMounted"],
  ["/srv/trial", ""],
  ["/mnt", ""],
])("one drive or several below the empty folder %s get the refusal %p", async (above, code) => {
  for (const paths of [[`${above}/store`], [`${above}/d1`, `${above}/d2`]]) {
    expect((await open(await machineWith(above), { paths })).refused).toBe(code);
  }
});

test("an unreadable drive is left out with a message", async () => {
  const disk = await formatted();
  disk.fail({ prefix: "/d2", effect: Errno.EIO });
  const opening = await open(disk);
  expect(used(opening)).toEqual([true, false, true, true]);
  expect(opening.words).toContain("input/output error (EIO): check the kernel log");
});

test("a drive with an invalid format.json is left out with a message", async () => {
  const disk = await formatted();
  disk.damage("/d2/.minio.sys/format.json", 0);
  const opening = await open(disk);
  expect(used(opening)).toEqual([true, false, true, true]);
  expect(opening.words).toContain("/d2 is not used");
  expect(opening.words).toContain("remove only that file");
});

test("an empty drive counts as a replacement until its rebuild is done, also after a restart", async () => {
  const disk = await formatted();
  disk.wipe("/d3");
  const lift = disk.fail({ prefix: "/d3", effect: Errno.EROFS });
  const readOnly = await open(disk);
  expect(used(readOnly)).toEqual([true, true, false, true]);
  expect(readOnly.words).toContain("read-only file system (EROFS)");
  lift();
  for (let start = 0; start < 2; start++) expect((await open(disk)).pool?.replaced).toEqual([2]);
});

test("an empty drive is left alone while too few others are intact to rebuild it, unless the loss is accepted", async () => {
  const disk = await formatted();
  for (const drive of ["/d3", "/d4"]) {
    disk.wipe(drive);
    expect(used(await open(disk))).toEqual([true, true, true, true]);
  }
  disk.wipe("/d2"); // before the others were rebuilt
  const opening = await open(disk);
  expect(used(opening)).toEqual([true, false, true, true]);
  expect(opening.words).toContain("/d2 is not used: it is empty, and too few drives of its set are intact");
  expect(disk.tree("/d2")).toEqual([]);
  expect((await open(disk, { acceptLoss: true })).pool?.replaced).toEqual([1, 2, 3]);
});

test("a replaced drive counts as such after a power cut at any step of taking it [slow]", async () => {
  for (let step = 0; step < 12; step++) {
    const disk = (await formatted()).fork(step);
    disk.wipe("/d3");
    disk.crashAt(step);
    await Promise.race([open(disk), disk.crashed]);
    for (const order of ["ordered", "any"] as const)
      expect({ step, replaced: (await open(disk.afterCrash(step, order))).pool?.replaced }).toEqual({
        step,
        replaced: [2],
      });
  }
});

test("a first start that was cut at any step is continued [slow]", async () => {
  for (let step = 0, isCut = true; isCut; step++) {
    const disk = SimulatedDisk.create(codec, 1, DRIVES);
    disk.crashAt(step);
    isCut = (await Promise.race([open(disk), disk.crashed])) === undefined;
    const again = await open(disk.afterCrash(step, "ordered"));
    expect({ step, refused: again.refused, words: again.words }).toEqual({ step, refused: "", words: "" });
  }
});

test("no drive is formatted inside or around another", async () => {
  const disk = await formatted();
  const inside = await open(disk, { paths: ["/d1/photos"] });
  expect({ refused: inside.refused, words: inside.words }).toEqual({
    refused: "WrongDrive",
    words: expect.stringContaining("inside the drive /d1"),
  });
  const around = SimulatedDisk.create(codec, 1, ["/mnt"]);
  expect((await open(around, { paths: ["/mnt/a", "/mnt/b"] })).refused).toBe("");
  expect((await open(around, { paths: ["/mnt"] })).words).toContain("contains drives, such as /mnt/a");
  expect(nestedPaths(["/a", "/ab", "/b/c"])).toBeNull();
  expect(nestedPaths(["/b/c/d", "/a", "/b"])).toEqual(["/b", "/b/c/d"]);
});

test("a fresh drive that cannot be written refuses the start", async () => {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  disk.fail({ prefix: "/d1", effect: Errno.EACCES, ops: [Op.mkdir, Op.writeFile] });
  const { refused, words } = await open(disk);
  expect(refused).toBe("NoAccess");
  expect(words).toContain("permission denied (EACCES)");
});

test("a drive that does not answer delays a start only briefly, and is closed if it opens later", async () => {
  for (const ops of [undefined, [Op.readFile], [Op.rename, Op.mkdir, Op.mkdirPath], [Op.syncfs, Op.writeFile]]) {
    const disk = await formatted();
    const clock = new SimulatedClock();
    const lift = disk.fail({ prefix: "/d2", effect: "hang", ...(ops === undefined ? {} : { ops }) });
    const { value: start, ms } = await timed(clock, open(disk, { clock }), 100);
    expect({ ops, used: used(start), words: start.words }).toEqual({
      ops,
      used: [true, false, true, true],
      words:
        "/d2 is not used: it is not responding. sherd will use the drive as soon as it responds. Check its cables and dmesg.",
    });
    expect(ms).toBeLessThanOrEqual(SILENT_MS + 2_000);
    lift();
    await clock.advance(60_000);
    const again = await open(disk);
    expect({ words: again.words, used: used(again) }).toEqual({ words: "", used: [true, true, true, true] });
  }
});

test("a drive that answers slowly is waited for", async () => {
  const disk = await formatted();
  const clock = new SimulatedClock();
  disk.fail({ prefix: "/d2", effect: () => clock.sleep(SILENT_MS / 8) });
  let isOver = false;
  const opening = open(disk, { clock }).finally(() => {
    isOver = true;
  });
  while (!isOver) await clock.advance(1_000);
  const start = await opening;
  expect({ words: start.words, used: used(start) }).toEqual({ words: "", used: [true, true, true, true] });
  expect(clock.elapsedMs()).toBeGreaterThan(2 * SILENT_MS);
});

test("a drive that does not answer does not delay a stop [slow]", async () => {
  for (const ops of [undefined, [Op.syncfs, Op.writeFile], [Op.place, Op.writeFile]]) {
    const disk = await formatted();
    const clock = new SimulatedClock();
    const { pool } = await open(disk, { clock });
    const drives = (pool?.drives ?? []) as readonly LocalDrive[];
    for (const drive of drives) {
      must(await drive.makeBucket("bucket"));
      expect(must(await drive.commit(keyOf("key"), put(10n, "x"), terms(10n))).accepted).toBe(true);
      must(await drive.settle(keyOf("key"), 10n));
    }
    const lift = disk.fail({ prefix: "/d3", effect: "hang", ...(ops === undefined ? {} : { ops }) });
    const { value: silent, ms } = await timed(clock, closeDrives((pool as OpenedPool).places, clock), 100);
    expect({ ops, silent: silent.map(({ endpoint }) => endpoint) }).toEqual({ ops, silent: ["/d3"] });
    expect(ms).toBeLessThanOrEqual(2 * SILENT_MS + 2_000);
    const inTree = DRIVES.map((drive) => disk.tree(`${drive}/bucket`).includes("key/xl.meta"));
    expect({ ops, inTree }).toEqual({ ops, inTree: [true, true, ops?.[0] === Op.syncfs, true] });
    lift();
  }
});

test("drives of other nodes count by what their nodes find there, and are left to them", async () => {
  const disk = await formatted();
  const opened = (await open(disk)).pool;
  const format = { kind: "format", format: { ...opened?.format, driveId: opened?.format.sets[0]?.[3] } } as Extract<
    FormatReading,
    { readonly kind: "format" }
  >;
  const others = distantDrives(["/d4"], () => format);
  expect(used(await open(disk.fork(1), { others }))).toEqual([true, true, true, false]);
  // Another drive has its place.
  const swapped = distantDrives(
    ["/d4"],
    () => ({ ...format, format: { ...format.format, driveId: opened?.drives[0]?.id } }) as FormatReading,
  );
  expect((await open(disk.fork(1), { others: swapped })).words).toContain(
    "/d4 is not used: it is in the position of another drive, /d1",
  );
});

test("the node of the first drive formats all, when the others are empty and have their formats staged", async () => {
  const empty = (): FormatReading => ({ kind: "unformatted" });
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const given: DriveFormat[] = [];
  const keep = (format: DriveFormat): null => {
    given.push(format);
    return null;
  };
  await expect(open(disk, { others: distantDrives(["/d4"], () => ({ kind: "offline" })) })).rejects.toThrow(
    "3 of 4 drives are unformatted",
  );
  await expect(open(disk, { others: distantDrives(["/d4"], empty, () => "it is full") })).rejects.toThrow(
    "/d4 cannot be formatted: it is full",
  );
  await expect(open(disk, { others: distantDrives(["/d1"], empty) })).rejects.toThrow("the node of /d1 formats them");
  expect(DRIVES.flatMap((drive) => disk.tree(drive))).toEqual([]);
  const opening = await open(disk, { others: distantDrives(["/d4"], empty, keep) });
  expect(used(opening)).toEqual([true, true, true, false]);
  expect(given.map(({ driveId }) => driveId)).toEqual([opening.pool?.format.sets[0]?.[3] as string]);
});

test("a drive with a staged format commits it when another drive of the pool is formatted", async () => {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const [first] = freshFormats(seededRng(1).uuid(), 1, 4, () => seededRng(++opened).uuid()) as [DriveFormat];
  const [root] = await Promise.all([inspectRoot({ endpoint: "/d4", path: "/d4", disk: disk.lane() })]);
  expect(
    await prepareDrive(
      { clock: new SimulatedClock() },
      { root, format: formatAt(first, 3), tmp: tmpFormat(seededRng(2), "/d4") },
    ),
  ).toBeNull();
  const elsewhere = distantDrives(["/d1", "/d2", "/d3"], () => ({ kind: "format", format: first }));
  const opening = await open(disk, { others: elsewhere });
  expect([used(opening), opening.pool?.replaced]).toEqual([[false, false, false, true], []]);
});

test("an empty drive of another node is not said to be missing", async () => {
  const empty = distantDrives(["/d2", "/d3"], () => ({ kind: "unformatted" }));
  const offline = distantDrives(["/d4"], () => ({ kind: "offline" }));
  const others = { ...empty, remote: (endpoint: string) => empty.remote(endpoint) ?? offline.remote(endpoint) };

  await expect(open(SimulatedDisk.create(codec, 1, DRIVES), { others })).rejects.toThrow(
    /^3 of 4 drives are unformatted; \/d4: its node is not responding$/,
  );
});

test("the other nodes prepare their formats at the same time, each one drive after the other", async () => {
  const steps: string[] = [];
  const slotOn = (host: string): RemoteSlot => ({
    ...(distantDrives([host], () => ({ kind: "unformatted" })).remote(host) as RemoteSlot),
    host,
    async prepareFormat() {
      steps.push(`${host} begins`);
      await Promise.resolve();
      steps.push(`${host} ends`);
      return null;
    },
  });
  const slots = new Map(Object.entries({ "/d2": slotOn("b"), "/d3": slotOn("b"), "/d4": slotOn("c") }));
  const others = { remote: (endpoint: string) => slots.get(endpoint) ?? null, wait: () => Promise.resolve() };

  expect((await open(SimulatedDisk.create(codec, 1, DRIVES), { others })).refused).toBe("");
  expect(steps).toEqual(["b begins", "c begins", "b ends", "c ends", "b begins", "b ends"]);
});
