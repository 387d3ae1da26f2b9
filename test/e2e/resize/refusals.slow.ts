/** The refusals of a resize that need real file systems or several nodes. test/unit/app/node has the others. */
import { afterAll, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MountedDrive, mountRefusal } from "../../support/mounted-drive.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { expectFilled, fill, logged, noted, refusedStart, run } from "./stores.ts";

const MIB = 1024 * 1024;

const root = mkdtempSync(join(tmpdir(), "sherd-resize-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

test.skipIf(mountRefusal() !== null)(
  "objects that do not fit are refused with the figures (needs mounts)",
  async () => {
    const cwd = mkdtempSync(join(root, "store-"));
    using drives = new DisposableStack();
    for (const number of [1, 2, 3, 4]) drives.use(new MountedDrive(`${cwd}/d${number}`, 48 * MIB));

    await using server = await ServerProcess.start({ cwd, endpoints: ["d{1...4}"] });
    await server.client.put("/large", "");
    for (let i = 0; i < 6; i++) expect((await server.client.put(`/large/${i}`, randomBytes(8 * MIB))).status).toBe(200);

    const said = expect.stringContaining("too little room: the objects need about 48.");
    expect(await run(cwd, "plan", "d{1...2}")).toEqual({ code: 1, text: said });
    expect((await run(cwd, "plan", "d{1...3}")).code).toBe(0);

    await server.stop();
    expect(await refusedStart(cwd, "d{1...2}", "--resize-from", "d{1...4}")).toEqual({
      code: 1,
      text: said,
    });
    expect(readdirSync(`${cwd}/d1`).sort()).toEqual([".minio.sys", "large"]);
  },
);

test("a new node without --resize-from makes no other store on the drives of a resize", async () => {
  await using nodes = await NodeProcesses.create(mkdtempSync(join(root, "nodes-")), { count: 2, drivesEach: 3 });
  const cluster = `${nodes.urlOf(1).replace(/1(?=:\d+$)/, "{1...2}")}/proc/self/cwd/{1...2}`;
  const start = (number: number, argument: string, from = ""): ServerProcess =>
    nodes.spawn(number, { endpoints: [argument], env: { SHERD_RESIZE_FROM: from } });

  await logged("listening", start(2, "/proc/self/cwd/3"));
  await fill(nodes.client(2));
  await nodes.node(2).stop();

  // While its old drive is away, the second node shows nothing but empty slots.
  const [first = "", , old = ""] = nodes.foldersOf(2);
  const from = `${nodes.urlOf(2)}/proc/self/cwd/3`;
  renameSync(old, `${old}-away`);
  start(2, cluster, from);
  start(1, cluster);
  await nodes.said(1, "waiting for peers", "its node has --resize-from");
  expect(readdirSync(first)).toEqual([]);

  await Promise.all([1, 2].map((number) => nodes.node(number).stop()));
  renameSync(`${old}-away`, old);
  for (const number of [1, 2]) start(number, cluster, from);
  await noted(first);
  await expectFilled(nodes.client(2));
});
