/**
 * A drive whose directory is missing for a while: the records in its log are neither treated as applied nor discarded.
 */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { realRng } from "#base/sys/rng.ts";
import { LocalDrive } from "#store/storage/local/local-drive.ts";
import { erase, keyOf, tagAt, write } from "../../sim/one-drive.ts";
import { must, native, SMALL_LOG, stillClock } from "./drive-makers.ts";

const base = mkdtempSync(join(tmpdir(), "sherd-away-"));
afterAll(() => rmSync(base, { recursive: true, force: true }));

test("changes that are only in the log stay there while the drive is offline, and are applied when it is back", async () => {
  const [root, elsewhere, other] = ["d1", "d1-away", "d2"].map((name) => join(base, name)) as [string, string, string];
  for (const folder of [root, other]) mkdirSync(folder);
  const warnings: string[] = [];
  const options = { id: "id", root, endpoint: root, disk: native, rng: realRng(), log: SMALL_LOG };
  const drive = must(
    await LocalDrive.open({ ...options, clock: stillClock(), warn: (message) => warnings.push(message) }),
  );
  must(await drive.makeBucket("bucket"));
  await write(drive, "old", 10n, "x");
  expect(await drive.flush()).toBe(true);
  await write(drive, "new", 11n, "y");
  await erase(drive, "old", 12n);

  renameSync(root, elsewhere);
  expect(await drive.flush()).toBe(false);
  expect(drive.logStats().waiting).toBe(2);
  expect(warnings).toEqual([]); // the slot of a missing drive gives the one warning

  renameSync(elsewhere, root);
  expect(drive.state).toBe("ok");
  expect([await tagAt(drive, "new"), await tagAt(drive, "old")]).toEqual(["y", null]);
  await write(drive, "after", 20n, "z");
  expect(await drive.flush()).toBe(true);
  const { path } = keyOf("new");
  expect([existsSync(join(root, "bucket", path, "xl.meta")), existsSync(join(root, "bucket/old"))]).toEqual([
    true,
    false,
  ]);
  await drive.close();
});

test("an offline drive never reports a key as absent", async () => {
  const [root, elsewhere] = [join(base, "d3"), join(base, "d3-away")];
  mkdirSync(root);
  const options = { id: "id", root, endpoint: root, disk: native, rng: realRng(), log: SMALL_LOG };
  const drive = must(await LocalDrive.open({ ...options, clock: stillClock(), warn: () => undefined }));
  must(await drive.makeBucket("bucket"));
  await write(drive, "kept", 10n, "x");
  expect(await drive.flush()).toBe(true);
  expect(await tagAt(drive, "never")).toBeNull();

  renameSync(root, elsewhere);
  // The kernel has cached the negative lookup from the first time.
  for (let i = 0; i < 3; i++)
    for (const key of ["kept", "never"]) {
      const answer = await drive.read(keyOf(key));
      expect(answer.ok ? "an answer" : answer.error.code).toBe("Faulty");
    }
  renameSync(elsewhere, root);
  expect({ kept: await tagAt(drive, "kept"), never: await tagAt(drive, "never") }).toEqual({ kept: "x", never: null });
  await drive.close();
});
