/** Finds and runs the programs that the comparisons need, and describes the machine. */
import { readFileSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";
import { resolve } from "node:path";

const TIMEOUT_MS = 120_000;
const SETTING = /^(AWS|MINIO|RCLONE|S3|SHERD|WARP)_|_PROXY$/i;

/** This process's environment, without the variables that would change the defaults of a server or client. */
export function defaultEnvironment(): Record<string, string | undefined> {
  return Object.fromEntries(Object.entries(Bun.env).filter(([name]) => !SETTING.test(name)));
}

/** The absolute path of a program, given by its name on the PATH or by a path. Throws if there is no such program. */
export function findProgram(name: string): string {
  const path = Bun.which(name.includes("/") ? resolve(name) : name);
  if (path === null) throw new Error(`the benchmark needs the program ${name}`);
  return path;
}

/** Runs a command and returns its standard output. Throws with the end of its output if it fails or times out. */
export async function run(
  command: readonly string[],
  options: { readonly environment?: Readonly<Record<string, string>>; readonly timeoutMs?: number } = {},
): Promise<string> {
  const child = Bun.spawn([...command], {
    env: { ...defaultEnvironment(), ...options.environment },
    stdout: "pipe",
    stderr: "pipe",
    timeout: options.timeoutMs ?? TIMEOUT_MS,
    killSignal: "SIGKILL",
  });
  const kill = (): void => child.kill("SIGKILL");
  process.once("exit", kill);

  const [output, errors] = await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text()]);
  const code = await child.exited;
  process.off("exit", kill);
  if (code === 0) return output;

  const reason = child.signalCode === "SIGKILL" ? "timed out or was killed" : `exited with ${code}`;
  throw new Error(`${command[0]} ${reason}: ${(output + errors).slice(-600)}`);
}

/** The version that a program reports, for example "1.3.1" or "RELEASE.2025-01-20". */
export async function versionOf(program: string): Promise<string> {
  const output = await run([program, program === "s5cmd" ? "version" : "--version"]);
  const version = /RELEASE\.[\d-]{10}|\d+\.\d+\.\d+(-rc\.\d+)?/.exec(output)?.[0];
  // Some packages are built without their version number.
  return version === undefined || version === "0.0.0" ? "(unknown version)" : version;
}

function hasShaInstructions(): boolean {
  return /\b(sha_ni|sha2)\b/.test(readFileSync("/proc/cpuinfo", "utf8"));
}

/** For example "2 cores (AMD EPYC, with SHA instructions)". */
export function describeMachine(): string {
  const model = cpus()[0]
    ?.model.replaceAll(/\((R|TM)\)/g, "")
    .trim();
  return `${availableParallelism()} cores (${model}, ${hasShaInstructions() ? "with" : "without"} SHA instructions)`;
}

/** Prints a line of progress, with the minutes and seconds since the benchmark began. */
export function progress(text: string): void {
  const seconds = Math.floor(performance.now() / 1000);
  console.error(`[${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}] ${text}`);
}

/** Runs `work` and then `cleanUp`. On SIGINT or SIGTERM, runs `cleanUp` at once and exits. */
export async function withCleanUp(work: () => Promise<void>, cleanUp: () => Promise<void>): Promise<void> {
  const interrupted = (): void => void cleanUp().finally(() => process.exit(130));
  process.once("SIGINT", interrupted).once("SIGTERM", interrupted);
  try {
    await work();
  } finally {
    process.off("SIGINT", interrupted).off("SIGTERM", interrupted);
    await cleanUp();
  }
}
