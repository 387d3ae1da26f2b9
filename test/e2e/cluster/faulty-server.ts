/** The entry point of a TestCluster node. It reads its faults from the file FAULTS at startup and on SIGUSR2. */
import { readFileSync } from "node:fs";
import { NativePool } from "#base/codec/pool.ts";
import { bad } from "#base/core/fan-out.ts";
import { Errno, Op, type Step } from "#base/sys/disk.ts";
import { FrameReader } from "#store/cluster/wire/frame-reader.ts";
import { KeyWrites } from "#store/storage/commit/key-writes.ts";
import { DriveError } from "#store/storage/drive/drive.ts";
import { LocalDrive } from "#store/storage/local/local-drive.ts";

export interface Faults {
  readonly clockAheadMs?: number;
  /**
   * The first `drives` of the node fail for keys with the word "doomed". `commit`: before anything is recorded.
   * `rename`: when the data are moved to their place.
   */
  readonly failing?: { readonly drives: number; readonly at: "commit" | "rename" };
}

const read = (): Faults => JSON.parse(readFileSync(process.env["FAULTS"] ?? "", "utf8")) as Faults;
const state = { faults: read() };
process.on("SIGUSR2", () => {
  state.faults = read();
  process.stdout.write(`${JSON.stringify({ event: "faults", ...state.faults })}\n`);
});

function fails(at: "commit" | "rename", path: string): boolean {
  const { failing } = state.faults;
  return failing?.at === at && Number(/cwd\/(\d+)\/.*doomed/.exec(path)?.[1]) <= failing.drives;
}

const { now } = Date;
Date.now = () => now() + (state.faults.clockAheadMs ?? 0);

const { commitNow } = KeyWrites.prototype;
KeyWrites.prototype.commitNow = function declining(...call): boolean {
  return state.faults.failing === undefined && commitNow.apply(this, call);
};

const { commit, rollForward } = LocalDrive.prototype;
const broken = () => Promise.resolve(bad(new DriveError("Io", "an injected fault")));
LocalDrive.prototype.commit = function failing(...call) {
  return fails("commit", `${this.endpoint}/${call[0].path}`) ? broken() : commit.apply(this, call);
};
LocalDrive.prototype.rollForward = function failing(...call) {
  return fails("commit", `${this.endpoint}/${call[0].path}`) ? broken() : rollForward.apply(this, call);
};

const { run } = NativePool.prototype;
NativePool.prototype.run = function failing(steps, ...rest) {
  const at = steps.findIndex(({ op, a }: Step) => op === Op.rename && fails("rename", String(a[1])));
  if (at < 0) return run.call(this, steps, ...rest);
  const before = at === 0 ? null : run.call(this, steps.slice(0, at), ...rest);
  return Promise.resolve(before).then((done) => ({ error: Errno.EIO, failedStep: at, results: done?.results ?? [] }));
};

// No node sends a frame that another one refuses. Whatever is on stderr fails the test.
const { push } = FrameReader.prototype;
FrameReader.prototype.push = function telling(...call) {
  try {
    push.apply(this, call);
  } catch (error) {
    process.stderr.write(`a frame was refused: ${String(error)}\n`);
    throw error;
  }
};

await import("../../../src/main.ts");
