/** A start that fails has stopped what it had started. The server runs in this process, where leftovers would show. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseCommandLine } from "#app/cli/command-line.ts";
import type { ServerOptions } from "#app/config/options.ts";
import { type RunningSherd, startServer } from "#app/node/server.ts";
import { createLog } from "#base/observe/log.ts";
import { type Clock, realClock } from "#base/sys/clock.ts";
import { processName } from "#base/sys/machine.ts";
import { realRng } from "#base/sys/rng.ts";
import { reservePort } from "../../support/reserve-port.ts";
import { waitFor } from "../../support/wait-for.ts";

const HOST = "127.0.0.1";
/** It is checked last, when the store and all features are open. */
const LATE_FAILURE = { initialBuckets: [{ name: "NOT A NAME", access: "private" }] } as const;

const root = mkdtempSync(join(tmpdir(), "sherd-failed-start-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** Has a member for each timer that has neither fired nor been cancelled. */
function clockWith(timers: Set<object>): Clock {
  const clock = realClock();
  const after: Clock["after"] = (ms, run) => {
    const timer = {};
    timers.add(timer);
    const cancel = clock.after(ms, () => {
      timers.delete(timer);
      run();
    });
    return () => {
      timers.delete(timer);
      cancel();
    };
  };
  return { ...clock, after };
}

function start(args: readonly string[], clock: Clock, changed: Partial<ServerOptions> = {}): Promise<RunningSherd> {
  const environment = { SHERD_ALLOW_ROOT_DRIVE: "on", SHERD_BROWSER: "off" };
  const command = parseCommandLine(["server", ...args], environment);
  if (command.name !== "server") throw new Error(`the arguments are those of ${command.name}`);

  return startServer({ ...command.options, ...changed }, command.endpoints, {
    clock,
    rng: realRng(),
    log: createLog({ json: true, quiet: true, clock, write: () => undefined }),
    cores: 1,
    absolute: (path) => path,
    owner: { ...processName(), command: "server" },
    refusesNew: false,
    driveWaitMs: 0,
  });
}

test.each(["single", "cluster"])("a %s node that fails to start leaves no timer, port or lock", async (kind) => {
  const address = `${HOST}:${reservePort(HOST)}`;
  const folders = join(root, kind, "d{1...4}");
  const args = ["--address", address, kind === "single" ? folders : `http://${address}${folders}`];
  const timers = new Set<object>();
  const clock = clockWith(timers);

  await expect(start(args, clock, LATE_FAILURE)).rejects.toMatchObject({ code: "InvalidBucketName" });
  await waitFor("the end of all timers", () => timers.size === 0);

  const server = await start(args, clock);
  expect((await fetch(`${server.url}/minio/health/cluster`)).status).toBe(200);
  expect(await server.stop()).toBe(true);
});
