/** The calls of a drive, made from their table, reach the drive with all that they were given. */
import { expect, test } from "bun:test";
import { good } from "#base/core/fan-out.ts";
import { realClock } from "#base/sys/clock.ts";
import type { Drive, DriveCalls, DriveMaintenance } from "#store/storage/drive/drive.ts";
import { DRIVE_CALLS, MAINTENANCE_CALLS } from "#store/storage/drive/drive-calls.ts";
import { GuardedDrive } from "#store/storage/drive/guarded-drive.ts";

/** Answers every call with its name and what it was given. */
const echo: object = new Proxy(
  {},
  {
    get: (_, name) =>
      name === "maintenance"
        ? echo
        : name === "state"
          ? "ok"
          : (...given: unknown[]) => Promise.resolve(good([name, ...given])),
  },
);
type Echoing = Readonly<Record<string, (...given: unknown[]) => Promise<unknown>>>;

test("a guard passes on every call unchanged", async () => {
  const guard = new GuardedDrive(echo as Drive, { clock: realClock(), onState: () => undefined });
  const opened = Object.entries(DRIVE_CALLS).flatMap(([name, policy]) => (policy === "opens" ? [name] : []));
  expect(opened).toEqual(["stage" satisfies keyof DriveCalls]);
  for (const name of Object.keys(DRIVE_CALLS))
    if (!opened.includes(name))
      expect(await (guard as unknown as Echoing)[name]?.(1, 2, 3, 4)).toEqual(good([name, 1, 2, 3, 4]));
  for (const name of Object.keys(MAINTENANCE_CALLS) as (keyof DriveMaintenance)[])
    expect(await (guard.maintenance as unknown as Echoing)[name]?.("a", "b")).toEqual(
      good([name, "a", "b", undefined, undefined]),
    );
});
