/** Runs a part of this program in a child process, and carries JSON messages between the two. */

export interface ChildProcess {
  /** Does nothing if the child has ended. */
  send(message: unknown): void;
  /** Resolves with the exit code or the name of the signal. */
  readonly exited: Promise<string>;
  /** Asks the child to end, and kills it if it has not after a few seconds. */
  stop(): Promise<void>;
}

const STOP_MS = 5_000;

/** Starts `sherd COMMAND` with an empty environment, so that it inherits no secret. */
export function spawnSelf(command: string, onMessage: (message: unknown) => void): ChildProcess {
  const isCompiled = import.meta.url.includes("/$bunfs/");
  const child = Bun.spawn([process.execPath, ...(isCompiled ? [] : ["--no-env-file", Bun.main]), command], {
    env: {},
    stdio: ["ignore", "ignore", "inherit"],
    serialization: "json",
    ipc: onMessage,
  });
  const exited = child.exited.then((code) => String(child.signalCode ?? `exit code ${code}`));
  let isConnected = true;
  return {
    exited,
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

/** In a child of `spawnSelf`. Signals are ignored: a terminal or systemd sends them to both, and the parent decides. */
export function connectToParent(onMessage: (message: unknown) => void): ParentProcess {
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => undefined);
  process.on("message", onMessage);
  return {
    send: (message) => process.connected && process.send?.(message),
    disconnected: new Promise((resolve) => process.on("disconnect", () => resolve())),
  };
}
