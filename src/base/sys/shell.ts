/** Shell is what a command-line client has of its process: streams, variables and signals. Tests pass their own. */
import { constants } from "node:os";
import { isatty } from "node:tty";
import { type Clock, realClock } from "./clock.ts";
import { homeFolder } from "./machine.ts";
import { type Rng, realRng } from "./rng.ts";
import { terminalOf } from "./terminal.ts";

export interface Shell {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly homeFolder: () => string;
  readonly clock: Clock;
  readonly rng: Rng;
  /** Width of the terminal on standard error, or null. */
  readonly columns: number | null;
  /** Whether standard output is a terminal that can be redrawn. */
  readonly canRedraw?: boolean;
  /** Reads a line from the terminal without showing it. Null if standard input is no terminal. */
  readonly ask: ((question: string) => Promise<string>) | null;
  readonly input: () => AsyncIterable<Uint8Array>;
  /** Resolves when standard output has taken the data. */
  readonly write: (data: string | Uint8Array) => Promise<void>;
  readonly writeError: (text: string) => void;
  /** Its reason is Interrupted, or the error of a write. */
  readonly signal: AbortSignal;
}

/** A signal has come, or the reader of the output has gone. The command cleans up, and ends without a message. */
export class Interrupted extends Error {
  /** As a shell reports a process that the signal has killed. */
  readonly exitCode: number;

  constructor(signal: "SIGINT" | "SIGTERM" | "SIGPIPE") {
    super(signal);
    this.exitCode = 128 + constants.signals[signal];
  }
}

/** Installs handlers for the first SIGINT and SIGTERM. A second one ends the process. `env`: the process's own. */
export function shellOfProcess(env: Record<string, string | undefined>): Shell {
  const controller = new AbortController();
  const { signal } = controller;
  for (const name of ["SIGINT", "SIGTERM"] as const) process.once(name, () => controller.abort(new Interrupted(name)));

  // The callback of the write gets the same error.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined);

  const write = (data: string | Uint8Array): Promise<void> =>
    new Promise((resolve, reject) => {
      const abort = (): void => reject(signal.reason as Error);
      signal.addEventListener("abort", abort);

      process.stdout.write(data, (error) => {
        signal.removeEventListener("abort", abort);
        if (!error) return resolve();

        controller.abort("code" in error && error.code === "EPIPE" ? new Interrupted("SIGPIPE") : error);
        abort();
      });
    });

  const { columns } = terminalOf(process);
  return {
    env,
    homeFolder,
    clock: realClock(),
    rng: realRng(),
    columns,
    canRedraw: columns !== null && process.stdout.isTTY,
    ask: isatty(0) ? askUnseen : null,
    input: () => Bun.stdin.stream().pipeThrough(new TransformStream<Uint8Array, Uint8Array>(), { signal }),
    write,
    writeError: (text) => process.stderr.write(text),
    signal,
  };
}

async function askUnseen(question: string): Promise<string> {
  const { createInterface } = await import("node:readline");
  const lines = createInterface({ input: process.stdin, terminal: true });
  process.stderr.write(question);

  try {
    for await (const line of lines) return line;
    throw new Interrupted("SIGINT"); // Ctrl-C and Ctrl-D end the lines
  } finally {
    lines.close();
    process.stderr.write("\n");
  }
}
