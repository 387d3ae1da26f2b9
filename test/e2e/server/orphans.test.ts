/** No child process outlives its parent. processes.slow.ts has the case of frozen workers that serve. */
import { afterAll, expect, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parentFlag } from "#base/sys/child-process.ts";
import { PROGRAM } from "../../support/program.ts";
import { isRunning, ServerProcess } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-orphans-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** Starts its arguments as a child. When that reports, it prints the child's id, freezes it, and dies. */
const DYING_SUPERVISOR = `
  Bun.spawn([...process.argv.slice(1), "--parent=" + process.pid], {
    stdio: ["ignore", "ignore", "ignore"],
    serialization: "json",
    ipc(_, child) {
      console.log(String(child.pid));
      child.kill("SIGSTOP");
      process.kill(process.pid, "SIGKILL");
    },
  });
`;

test("a worker ends if its supervisor dies before it has sent the assignment", async () => {
  const supervisor = Bun.spawn([process.execPath, "-e", DYING_SUPERVISOR, "--", ...PROGRAM, "worker", "0"]);
  const worker = Number(await supervisor.stdout.text());

  expect(worker).toBeGreaterThan(0);
  await waitFor("the end of the worker", () => !isRunning(worker));
});

test.each(["worker", "sftp-child"])("a %s ends if another process has adopted it during its start", async (command) => {
  const child = Bun.spawn([...PROGRAM, command, parentFlag(process.pid + 1)], {
    serialization: "json",
    ipc: (_, running) => running.kill("SIGKILL"),
  });

  expect(await child.exited).toBe(1);
});

test("a frozen SFTP process ends with its server", async () => {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  await Bun.write(join(root, "host-key"), privateKey.export({ type: "sec1", format: "pem" }));
  const flags = ["--processes", "1", "--sftp", "address=127.0.0.1:0", "--sftp", "ssh-private-key=host-key"];
  await using server = await ServerProcess.start({ cwd: root, flags });
  const children = server.children();
  expect(children).toHaveLength(1);

  server.signal("SIGSTOP");
  server.signal("SIGKILL");

  await waitFor("the end of the SFTP process", () => !children.some(isRunning));
});
