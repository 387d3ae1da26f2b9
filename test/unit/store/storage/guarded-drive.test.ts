/** Timeouts and health of a drive, with time and responses controlled by the test. */
import { expect, test } from "bun:test";
import { bad, good } from "#base/core/fan-out.ts";
import type { Clock } from "#base/sys/clock.ts";
import {
  type CommitWaiter,
  type Drive,
  DriveError,
  type DriveState,
  type LocalAccess,
} from "#store/storage/drive/drive.ts";
import { GuardedDrive } from "#store/storage/drive/guarded-drive.ts";

const KEY = { bucket: "b", path: "k" };
const SPACE = { totalBytes: 1, freeBytes: 1, usedBytes: 0, freeInodes: 1, totalInodes: 1 };

function setup(
  answers: Partial<Drive>,
  canBeSpared = true,
  isRebuilding = () => false,
): { drive: GuardedDrive; fire: () => void; states: DriveState[] } {
  const timers = new Set<() => void>();
  const clock = {
    elapsedMs: () => 0,
    after(_ms: number, run: () => void) {
      timers.add(run);
      return () => timers.delete(run);
    },
  } as unknown as Clock;
  const states: DriveState[] = [];
  const inner = { id: "id", endpoint: "/d", state: "ok", ...answers } as unknown as Drive;
  const drive = new GuardedDrive(inner, {
    clock,
    canBeSpared: () => canBeSpared,
    isRebuilding,
    onState: (_endpoint, state) => states.push(state),
  });
  /** Time enough for a deadline, which is watched in quarters. */
  const fire = (): void => {
    for (let quarter = 0; quarter <= 4; quarter++)
      for (const run of [...timers]) {
        timers.delete(run);
        run();
      }
  };
  return { drive, fire, states };
}
const never = new Promise<never>(() => undefined);
const codeOf = (outcome: { ok: boolean; error?: DriveError }): string =>
  outcome.ok ? "ok" : (outcome.error?.code ?? "");

test("a hanging metadata call ends with Timeout, the next ones fail at once, and a probe brings the drive back", async () => {
  let hangs = true;
  const { drive, fire, states } = setup({
    read: () => never,
    space: () => (hangs ? never : Promise.resolve(good(SPACE))),
  });
  const first = drive.read(KEY);
  fire();
  expect(codeOf(await first)).toBe("Timeout");
  expect(codeOf(await drive.read(KEY))).toBe("Faulty");
  hangs = false;
  fire();
  await Promise.resolve();
  await Promise.resolve();
  expect({ state: drive.state, states }).toEqual({ state: "ok", states: ["faulty", "ok"] });
});

test("a read into the caller's buffers ends at the deadline, and reports when the drive releases the buffers", async () => {
  const { promise, resolve } = Promise.withResolvers<ReturnType<typeof good<void>>>();
  const { drive, fire } = setup({ readFrames: () => promise });
  const reading = drive.readFrames({ ...KEY, dataDir: "d", part: 1 }, []);
  fire();
  const outcome = await reading;
  expect({ code: codeOf(outcome), state: drive.state }).toEqual({ code: "Timeout", state: "faulty" });
  expect(drive.stats()).toMatchObject({ waiting: 1, timeouts: 1, refused: 0, ioErrors: 0 });
  const buffersFreed = outcome.ok ? null : outcome.error.buffersFreed;
  let isFree = false;
  const freed = buffersFreed?.then(() => {
    isFree = true;
  });
  await Promise.resolve();
  expect(isFree).toBe(false);
  resolve(good(undefined));
  await freed;
  expect(isFree).toBe(true);
});

test("a hanging writer times out, also during its abort, and one that opens too late is closed", async () => {
  let aborted = 0;
  const abort = (): Promise<void> => {
    aborted++;
    return never;
  };
  const writer = { write: () => never, close: () => never, abort };
  const first = setup({ stage: () => Promise.resolve(good(writer)) });
  const staged = await first.drive.stage("op", "d", 1);
  if (!staged.ok) throw staged.error;
  const writing = staged.value.write(new Uint8Array(1), 0);
  first.fire();
  expect(codeOf(await writing)).toBe("Timeout");
  await staged.value.abort();
  expect(aborted).toBe(1);
  const { promise, resolve } = Promise.withResolvers<ReturnType<typeof good<typeof writer>>>();
  const late = setup({ stage: () => promise });
  const opening = late.drive.stage("op", "d", 1);
  late.fire();
  expect(codeOf(await opening)).toBe("Timeout");
  resolve(good(writer));
  await promise;
  await Promise.resolve();
  await Promise.resolve();
  expect(aborted).toBe(2);
});

test("a writer whose close is refused does not keep its file open", async () => {
  let aborted = 0;
  const writer = { write: () => never, close: () => never, abort: () => Promise.resolve(void aborted++) };
  const { drive } = setup({ stage: () => Promise.resolve(good(writer)) });
  const staged = await drive.stage("op", "d", 1);
  if (!staged.ok) throw staged.error;
  drive.takeOffline();
  expect([codeOf(await staged.value.close()), aborted]).toEqual(["Faulty", 1]);
});

test("a commit that hangs after it was accepted ends with one Timeout, and counts as in flight until it answers", async () => {
  const waiting: CommitWaiter[] = [];
  const commitNow: LocalAccess["commitNow"] = (_key, _change, _terms, waiter) => waiting.push(waiter) > 0;
  const { drive, fire } = setup({ local: { commitNow } as LocalAccess, space: () => Promise.resolve(good(SPACE)) });
  const reported: string[] = [];
  const ask = (): boolean =>
    drive.commitNow(
      KEY,
      { kind: "delete-version", versionId: "null" },
      { stamp: 1n, prior: null, settles: [] },
      {
        onResponded: (outcome) => reported.push(codeOf(outcome)),
      },
    );
  expect([ask(), ask()]).toEqual([true, true]);
  waiting[0]?.onResponded(good({ accepted: true }));
  expect(reported).toEqual(["ok"]);
  expect(ask()).toBe(true);
  fire();
  expect(reported).toEqual(["ok", "Timeout", "Timeout"]);
  expect({ state: drive.state, ask: ask() }).toEqual({ state: "faulty", ask: false });
  fire(); // the probe
  await Promise.resolve();
  await Promise.resolve();
  // The drive is back, and both calls are still in flight.
  expect({ state: drive.state, isIdle: drive.isIdle }).toEqual({ state: "ok", isIdle: false });
  waiting[1]?.onResponded(good({ accepted: true }));
  waiting[2]?.onResponded(bad(new DriveError("Io", "x")));
  expect(reported).toEqual(["ok", "Timeout", "Timeout"]);
  expect([drive.isIdle, ask()]).toEqual([true, true]);
});

test("a drive that cannot be spared stays online, and refuses only the kind of call that has piled up", async () => {
  const ends: (() => void)[] = [];
  const read = (): Promise<never> =>
    new Promise((resolve) => ends.push(() => resolve(bad(new DriveError("NotFound", "x")) as never)));
  const { drive, fire } = setup({ read, space: () => Promise.resolve(good(SPACE)) }, false);
  const burst = Array.from({ length: 2_000 }, () => drive.read(KEY));
  fire();
  expect(new Set((await Promise.all(burst)).map(codeOf))).toEqual(new Set(["Timeout"]));

  expect([codeOf(await drive.read(KEY)), codeOf(await drive.space())]).toEqual(["Faulty", "ok"]);
  expect([drive.state, drive.isOverdue, ends.length]).toEqual(["ok", true, 2_000]);

  for (const end of ends) end();
  await Promise.resolve();
  expect(drive.isOverdue).toBe(false);
  const again = drive.read(KEY);
  ends.at(-1)?.();
  expect(codeOf(await again)).toBe("NotFound");
});

test("consecutive errors make a drive suspect and then faulty, and a missing file is no error", async () => {
  let code: "Io" | "NotFound" = "Io";
  const { drive, states } = setup({ read: () => Promise.resolve(bad(new DriveError(code, "x"))) });
  for (let i = 0; i < 3; i++) await drive.read(KEY);
  expect(drive.state).toBe("suspect");
  code = "NotFound";
  await drive.read(KEY);
  expect(drive.state).toBe("ok");
  code = "Io";
  for (let i = 0; i < 8; i++) await drive.read(KEY);
  expect({ state: drive.state, states }).toEqual({ state: "faulty", states: ["suspect", "ok", "suspect", "faulty"] });
});

test("a hold ends also if the drive is out of use at its release, or grants it after the deadline", async () => {
  const late = Promise.withResolvers<ReturnType<typeof good<boolean>>>();
  let released = 0;
  const release: Drive["release"] = () => {
    released++;
    return never;
  };
  const { drive, fire } = setup({ hold: () => late.promise, release, space: () => never });
  const holding = drive.hold(KEY, "d");
  fire();
  expect([codeOf(await holding), codeOf(await drive.release(KEY)), released]).toEqual(["Timeout", "Faulty", 1]);
  late.resolve(good(true));
  await late.promise;
  expect(released).toBe(2);
});

test.each([true, false])("a drive under rebuild refuses a removal only if it is guessed: %p", async (isGuess) => {
  const local = { commitNow: () => true } as unknown as LocalAccess;
  const { drive } = setup({ local, commit: () => Promise.resolve(good({ accepted: true })) }, true, () => true);
  const removal = { kind: "delete-version", versionId: "null" } as const;
  const terms = { stamp: 2n, prior: 1n, settles: [], leavesNothing: isGuess };

  expect(drive.commitNow(KEY, removal, terms, {} as CommitWaiter)).toBe(!isGuess);
  expect(codeOf(await drive.commit(KEY, removal, terms))).toBe(isGuess ? "Denied" : "ok");
});
