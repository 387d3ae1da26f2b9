/** One resize of a real server. `make test SUITE=resize` has the others. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ServerProcess } from "../../support/server-process.ts";
import { expectFilled, expectPlain, fill, logged, makeDrives } from "../resize/stores.ts";

const cwd = mkdtempSync(join(tmpdir(), "sherd-resize-"));
afterAll(() => rmSync(cwd, { recursive: true, force: true }));

test("one drive becomes four, and the objects then survive the loss of the first", async () => {
  makeDrives(cwd, "d1", "d2", "d3", "d4");
  {
    await using one = await ServerProcess.start({ cwd, endpoints: ["d1"], flags: ["--allow-root-drive"] });
    await fill(one.client);
    expect(await one.stop()).toBe(0);
  }

  const resized = { cwd, endpoints: ["d{1...4}"], flags: ["--allow-root-drive", "--resize-from", "d1"] };
  {
    await using moving = await ServerProcess.start(resized);
    await logged("a pool is drained", moving);
    expect(await moving.stopForWarnings()).toEqual([]);
    expectPlain(4, `${cwd}/d1`, `${cwd}/d4`);
  }

  rmSync(`${cwd}/d1`, { recursive: true });
  await using four = await ServerProcess.start(resized);
  await expectFilled(four.client);
});
