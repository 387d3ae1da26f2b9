/**
 * The entry point for crash tests: a server that kills itself with SIGKILL before a step of its own drive I/O.
 * CRASH_BEFORE=n names the step, counted over all drives from SIGUSR2 on. The earlier steps of the same task are done.
 */
import { NativePool } from "#base/codec/pool.ts";
import { Op } from "#base/sys/disk.ts";

type Run = NativePool["run"];
/** Steps that change what is on a drive, or that make a change durable; dying before any other shows nothing new. */
const CHANGES: ReadonlySet<number> = new Set([
  Op.pwrite,
  Op.writeDirect,
  Op.fdatasync,
  Op.fsync,
  Op.syncfs,
  Op.mkdir,
  Op.mkdirPath,
  Op.rename,
  Op.link,
  Op.unlink,
  Op.rmdir,
  Op.rmdirUp,
  Op.removeTree,
  Op.writeFile,
  Op.truncate,
  Op.place,
]);

const state = { left: Number(process.env["CRASH_BEFORE"] ?? "-1"), armed: false };
process.on("SIGUSR2", () => {
  state.armed = true;
  process.stdout.write(`${JSON.stringify({ event: "armed" })}\n`);
});

const run: Run = NativePool.prototype.run;
NativePool.prototype.run = function crashing(this: NativePool, steps, light): ReturnType<Run> {
  if (!state.armed || state.left < 0) return run.call(this, steps, light);
  for (const [at, { op }] of steps.entries()) {
    if (!CHANGES.has(op) || state.left-- > 0) continue;
    const before = at === 0 ? Promise.resolve() : run.call(this, steps.slice(0, at), light);
    before.then(
      () => process.kill(process.pid, "SIGKILL"),
      () => process.kill(process.pid, "SIGKILL"),
    );
    return new Promise(() => undefined); // the process dies before this task completes
  }
  return run.call(this, steps, light);
};

await import("../../../src/main.ts");
