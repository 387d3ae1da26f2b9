/**
 * Start and end of the process. Bun ends a process when its event loop has nothing left to do, and native jobs do not
 * count. Without `holdProcess`, a stop that waits for such jobs would end too early with exit code 0.
 */

/** How the program was started. `process` has this shape. */
interface Program {
  readonly argv: readonly string[];
  /** Flags for Bun if the program does not run as an executable of its own. */
  readonly execArgv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
}

/**
 * The executable's path at startup. Bun reads `process.execPath` from /proc on first use, so after an upgrade has
 * replaced the file, a first use would return "PATH (deleted)" or the old file's new name.
 */
export const EXECUTABLE_PATH = process.execPath;

const FAR_MS = 2 ** 30;
const FLUSH_MS = 2000;

/** Keeps the process running until `exitFlushed`. */
export function holdProcess(): void {
  setInterval(() => undefined, FAR_MS);
}

/** Makes all files of the process private to its user: directories have mode 0700, files 0600. */
export function keepFilesPrivate(): void {
  process.umask(0o077);
}

/** Ends the process after its output is written. `process.exit` alone could lose the last lines. */
export function exitFlushed(code: number): void {
  setTimeout(() => process.exit(code), FLUSH_MS); // the output has no reader
  process.stdout.write("", () => process.exit(code));
}

/** Replaces the process by a new run with the same arguments. The process id stays, so a supervisor does not notice. */
export function reexec(program: Program): never {
  replaceProcess(program, program.env);
  process.exit(1); // not supported on this platform: the supervisor has to start it again
}

/**
 * Options of the JavaScript engine, which reads them from the environment at its start (ADR 0016).
 *
 * The FTL compiler spends seconds of CPU time on functions that a server runs a few thousand times, without
 * making them faster. The thresholds delay it tenfold.
 *
 * The heap may grow by 75 % between two full collections. By default it grows to three times its size. With 50 %, every
 * second collection would be a full one.
 *
 * Bun collects by a timer too, in each thread. Once a second, that is a third of what an idle node costs.
 *
 * The allocator gives free pages back to the kernel after a tenth of a second, and a busy server then takes them again.
 * A thread that touches new pages ahead of the JavaScript thread costs more than it saves that thread.
 *
 * Bun keeps resolved names for 30 seconds. A node that has moved is found sooner (ADR 0043).
 *
 * `fetch` has one queue for all requests beyond 256, in which the KMS or the audit log would wait for a tier's readers.
 * Each of its users has a limit of its own instead (ADR 0095).
 */
export const ENGINE_OPTIONS = {
  BUN_JSC_thresholdForFTLOptimizeAfterWarmUp: "1000000",
  BUN_JSC_thresholdForFTLOptimizeSoon: "10000",
  BUN_JSC_heapGrowthMaxIncrease: "0.75",
  BUN_GC_TIMER_INTERVAL: "30000",
  BUN_CONFIG_DNS_TIME_TO_LIVE_SECONDS: "5",
  BUN_CONFIG_MAX_HTTP_REQUESTS: "65535",
  BUN_JSC_useWarmUpMarkedBlocks: "0",
  MIMALLOC_PURGE_DELAY: "1000",
  MIMALLOC_PURGE_HOLES_MIN_INTERVAL: "2000",
};

/** Below this memory limit the engine is tuned for memory instead of CPU time. */
const TIGHT_BYTES = 1024 * 1024 * 1024;
/** Below this memory limit the engine does without its optimizing compilers. */
const OPTIMIZING_BYTES = 384 * 1024 * 1024;

/**
 * Returns the engine's and the allocator's options for a tight memory limit. Buffers of finished requests stay until
 * the next collection, and their pages until the allocator purges them. Both grow with the rate of requests, so a tight
 * limit makes both come sooner (ADR 0016). The engine derives the size at which it collects from the size of the
 * machine's memory.
 */
function tightOptions(limitBytes: number): Record<string, string> {
  return {
    BUN_JSC_forceRAMSize: String(Math.floor(limitBytes / 4)),
    MIMALLOC_PURGE_DELAY: "100",
    MIMALLOC_PURGE_HOLES_MIN_INTERVAL: "100",
  };
}

/**
 * The optimizing compilers' code takes 60 MiB in a node that uses all features, which a limit of 256 MiB cannot spare.
 * Without them small requests cost almost twice the CPU time (ADR 0016).
 */
const NO_OPTIMIZING = { BUN_JSC_useDFGJIT: "0" };

/** Restarts the process with the engine's options. An option that is set already keeps its value. */
export function withEngineOptions(program: Program, memoryLimitBytes: number): void {
  const options = {
    ...ENGINE_OPTIONS,
    ...(memoryLimitBytes < TIGHT_BYTES ? tightOptions(memoryLimitBytes) : {}),
    ...(memoryLimitBytes < OPTIMIZING_BYTES ? NO_OPTIMIZING : {}),
  };
  const unset = Object.entries(options).filter(([name]) => program.env[name] === undefined);
  if (unset.length > 0) replaceProcess(program, { ...program.env, ...Object.fromEntries(unset) });
}

/** Replaces the process by a new run. Returns if the platform does not support that. */
function replaceProcess({ argv, execArgv }: Program, env: Program["env"]): void {
  const isCompiled = import.meta.url.includes("/$bunfs/");
  const given = Object.entries(env).filter((entry): entry is [string, string] => entry[1] !== undefined);
  const args = [EXECUTABLE_PATH, ...execArgv, ...argv.slice(isCompiled ? 2 : 1)];

  try {
    process.execve?.(EXECUTABLE_PATH, args, Object.fromEntries(given));
  } catch (error) {
    // Under an emulator such as qemu, the kernel cannot execute this file by itself.
    if ((error as NodeJS.ErrnoException).code !== "ENOEXEC") throw error;
  }
}
