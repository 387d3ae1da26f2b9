/** Starts child processes: parts of this program, with JSON messages between the two, and other programs. */
import { existsSync, readlinkSync } from "node:fs";
import { EXECUTABLE_PATH } from "./process-life.ts";

export interface ChildProcess {
  readonly pid: number;
  /** Sends a message to the child, unless the child has ended. */
  send(message: unknown): void;
  /** Resolves with the exit code or the name of the signal. */
  readonly exited: Promise<string>;
  /** Asks the child to end, and kills it if it has not after a few seconds. */
  stop(): Promise<void>;
  kill(): void;
}

const STOP_MS = 5_000;
const OWN_EXECUTABLE = "/proc/self/exe";

/** Starts `sherd COMMAND` with an empty environment, so that it inherits no secret. */
export function spawnSelf(command: string, onMessage: (message: unknown) => void): ChildProcess {
  return spawn([command], { env: {}, stdio: [unusedStream(), unusedStream(), "inherit"] }, onMessage);
}

/** Starts `sherd ARGS` with this environment and output. It inherits `descriptors` as 3, 4 and so on. */
export function spawnWorker(
  args: readonly string[],
  descriptors: readonly number[],
  onMessage: (message: unknown) => void,
): ChildProcess {
  return spawn(args, { stdio: [unusedStream(), "inherit", "inherit", ...descriptors] }, onMessage);
}

export interface OtherProgram {
  /** Resolves with the exit code, which is 128 plus the number of a signal that ended the program. */
  readonly exited: Promise<number>;
  /** Sends SIGTERM. Does nothing if the program has ended. */
  stop(): void;
}

/** Starts another program with the output of this one. Throws if it cannot be started. */
export function spawnProgram(file: string, env: Readonly<Record<string, string | undefined>>): OtherProgram {
  const child = Bun.spawn([file], { env, stdio: [unusedStream(), "inherit", "inherit"] });
  return { exited: child.exited, stop: () => child.kill("SIGTERM") };
}

/** The last argument of every child, by which it notices a parent that has ended during its start. */
export function parentFlag(pid: number): string {
  return `--parent=${pid}`;
}

/**
 * Chooses the mode of a standard stream that the child does not use. Bun connects an ignored stream to /dev/null, and
 * cannot start the child in a root that has no /dev.
 */
function unusedStream(): "ignore" | "inherit" {
  return existsSync("/dev/null") ? "ignore" : "inherit";
}

function spawn(
  args: readonly string[],
  options: Pick<Bun.Spawn.BaseOptions<"ignore" | "inherit", "ignore" | "inherit", "inherit">, "env" | "stdio">,
  onMessage: (message: unknown) => void,
): ChildProcess {
  const isCompiled = import.meta.url.includes("/$bunfs/");
  // After an upgrade has replaced the file, only the link leads to this version. But it names the child "exe".
  const isReplaced = existsSync(OWN_EXECUTABLE) && readlinkSync(OWN_EXECUTABLE) !== EXECUTABLE_PATH;
  const executable = isReplaced ? OWN_EXECUTABLE : EXECUTABLE_PATH;
  const program = isCompiled ? [executable] : [executable, "--no-env-file", Bun.main];

  const child = Bun.spawn([...program, ...args, parentFlag(process.pid)], {
    ...options,
    argv0: EXECUTABLE_PATH,
    serialization: "json",
    ipc: onMessage,
  });
  const exited = child.exited.then((code) => String(child.signalCode ?? `exit code ${code}`));

  let isConnected = true;
  return {
    pid: child.pid,
    exited,
    kill: () => child.kill("SIGKILL"),
    send(message) {
      try {
        if (isConnected) child.send(message);
      } catch {
        isConnected = false; // `exited` reports why
      }
    },
    async stop() {
      const timer = setTimeout(() => child.kill("SIGKILL"), STOP_MS);
      child.disconnect();
      await exited;
      clearTimeout(timer);
    },
  };
}

export interface ParentProcess {
  send(message: unknown): void;
  /** Resolves when the parent has ended or asks this process to end. */
  readonly disconnected: Promise<void>;
}

/**
 * Connects a child process to its parent. Signals are ignored: a terminal or systemd sends them to both, and the parent
 * decides.
 */
export function connectToParent(onMessage: (message: unknown) => void): ParentProcess {
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => undefined);
  process.on("message", onMessage);
  return {
    send: (message) => process.connected && process.send?.(message),
    disconnected: new Promise((resolve) => process.on("disconnect", () => resolve())),
  };
}
