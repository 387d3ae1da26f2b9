/** The first start on MinIO's drives logs the warnings of `sherd plan`, and no other start, process or node does. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fixturePath } from "../../support/fixtures.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { S3Client } from "../../support/s3-client.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";

const EVENT = "differs from MinIO";
const ROOT = { SHERD_ROOT_USER: "root-s4", SHERD_ROOT_PASSWORD: "root-secret-s4" };

const root = mkdtempSync(join(tmpdir(), "sherd-warnings-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** Returns a new folder with the drives d1 to d4 of a MinIO deployment. */
function drivesOfMinio(): string {
  const cwd = mkdtempSync(join(root, "minio-"));
  const tar = Bun.spawnSync(["tar", "-xzf", fixturePath("takeover/set4.tar.gz"), "-C", cwd, "--no-same-owner"]);
  expect(tar.exitCode).toBe(0);
  return cwd;
}

async function awaitCheck({ url }: ServerProcess): Promise<void> {
  const client = new S3Client(url, ROOT.SHERD_ROOT_USER, ROOT.SHERD_ROOT_PASSWORD);
  const isComplete = async () => JSON.parse((await client.adminGet("sherd/takeover")).text).isComplete === true;
  await waitFor("the check of the takeover", isComplete);
}

/** Lets the servers finish their checks, stops them, and returns their warnings. */
async function warningsOf(...servers: ServerProcess[]): Promise<string[]> {
  for (const server of servers) await awaitCheck(server);

  const lines = await Promise.all(servers.map((server) => server.stopForWarnings()));
  return lines.flat().flatMap(({ event, message }) => (event === EVENT ? [String(message)] : []));
}

function expectEachOnce(warnings: readonly string[]): void {
  expect(warnings).toEqual([
    expect.stringMatching(/^bucket conf: its policy depends on aws:SourceIp/),
    expect.stringMatching(/^listings will also show .* plain\/x\/y/),
    expect.stringMatching(/^policy staff-rw depends on aws:SourceIp/),
  ]);
}

test("the first start logs the warnings, and the second does not", async () => {
  const options = { cwd: drivesOfMinio(), env: { ...ROOT, SHERD_PROCESSES: "1" } };

  await using first = await ServerProcess.start(options);
  expectEachOnce(await warningsOf(first));

  await using second = await ServerProcess.start(options);
  expect(await warningsOf(second)).toEqual([]);
});

test("only one of two processes logs them [slow]", async () => {
  await using server = await ServerProcess.start({ cwd: drivesOfMinio(), env: { ...ROOT, SHERD_PROCESSES: "2" } });
  await server.until(({ event }) => event === EVENT);
  expectEachOnce(await warningsOf(server));
});

test("only one node of a cluster logs them, also while a node is down [slow]", async () => {
  const options = () => ({ env: { ...ROOT, SHERD_PROCESSES: "1" } });
  await using nodes = await NodeProcesses.create(drivesOfMinio(), { options });

  await nodes.start(2, 3, 4);
  expectEachOnce(await warningsOf(nodes.node(2), nodes.node(3), nodes.node(4)));
});
