/**
 * ServerProcess: a real server process on real folders and a free port of loopback, for tests that kill it. It ends the
 * process, but does not remove the folders.
 */
import { existsSync, readFileSync } from "node:fs";
import { ENGINE_OPTIONS } from "#base/sys/process-life.ts";
import { PROGRAM } from "./program.ts";
import { S3Client } from "./s3-client.ts";

export const USER = "cluster-admin";
export const SECRET = "cluster-admin-secret";
/** A timeout far above what any machine needs. */
const SILENT_MS = 300_000;
/** Chosen here, so that a server does not start twice to choose it (sys/process-life.ts). */
const ENGINE = { ...ENGINE_OPTIONS, BUN_JSC_heapGrowthMaxIncrease: "0.5" };

/** A console could take a port that another test is about to use. */
const NO_CONSOLE = { MINIO_BROWSER: "off" };

export interface LogLine {
  readonly event: string;
  readonly level?: string;
  readonly [field: string]: unknown;
}

export interface StartOptions {
  /** Where the process runs: relative endpoints are folders of it. */
  readonly cwd: string;
  readonly endpoints?: readonly string[];
  readonly flags?: readonly string[];
  /** undefined = without this one. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** The command line before the word "server". The default is PROGRAM. */
  readonly program?: readonly string[] | undefined;
  /** A command that the server is started through, and that becomes the server: `nsenter …`. */
  readonly through?: readonly string[];
}

/** False also for a process that has ended, and that nobody has waited for. */
export function isRunning(pid: number): boolean {
  try {
    return !/\) [ZX] /.test(readFileSync(`/proc/${pid}/stat`, "latin1"));
  } catch {
    return false;
  }
}

export class ServerProcess implements AsyncDisposable {
  readonly lines: string[] = [];
  private readonly waiting = new Set<() => void>();
  private ended = false;
  private errorsRead: Promise<unknown> = Promise.resolve();

  private constructor(
    private readonly child: Bun.Subprocess<"ignore", "pipe", "pipe">,
    readonly errorText: { value: string },
  ) {}

  /** Resolves when it listens; rejects with its output when it ends before. */
  static async start(options: StartOptions): Promise<ServerProcess> {
    const server = ServerProcess.spawn(options);
    const listening = await server.until((line) => line.event === "listening");
    if (listening === null) {
      await server.kill();
      throw new Error(`the server did not listen:\n${server.lines.join("\n")}\n${server.errorText.value}`);
    }
    return server;
  }

  static spawn(options: StartOptions): ServerProcess {
    const program = [...(options.through ?? []), ...(options.program ?? PROGRAM)];
    const endpoints = options.endpoints ?? ["./d{1...4}"];
    const flags = ["--json", "--address", "127.0.0.1:0", ...(options.flags ?? [])];

    return ServerProcess.spawnExactly([...program, "server", ...flags, ...endpoints], options.cwd, {
      SHERD_PROCESSES: "1", // whatever the cores of the machine, unless the run asks for more
      ...process.env,
      CI: "", // it would allow drives on the root file system
      ...ENGINE,
      ...NO_CONSOLE,
      SHERD_ROOT_USER: USER,
      SHERD_ROOT_PASSWORD: SECRET,
      ...options.env,
    });
  }

  /**
   * Starts a server with exactly this command line and environment, without the defaults of `spawn`.
   * `url`, `client` and the methods that parse the log work only for a sherd server that was given `--json`.
   */
  static spawnExactly(command: readonly string[], cwd: string, env: NonNullable<StartOptions["env"]>): ServerProcess {
    const child = Bun.spawn([...command], { cwd, env, stdin: "ignore", stdout: "pipe", stderr: "pipe" });
    const errorText = { value: "" };
    const server = new ServerProcess(child, errorText);
    server.collect();
    return server;
  }

  get pid(): number {
    return this.child.pid;
  }
  get exitCode(): number | null {
    return this.child.exitCode;
  }
  /** True also if a signal has ended the process, in which case `exitCode` stays null. */
  get hasExited(): boolean {
    return this.child.exitCode !== null || this.child.signalCode !== null;
  }
  get url(): string {
    return String(this.log().find((line) => line.event === "listening")?.["address"] ?? "");
  }
  get client(): S3Client {
    return new S3Client(this.url, USER, SECRET);
  }

  log(): LogLine[] {
    return this.lines.flatMap((line) => (line.startsWith("{") ? [JSON.parse(line) as LogLine] : []));
  }

  /** The lines of the levels "warn" and "error". */
  warnings(): LogLine[] {
    return this.log().filter(({ level }) => level === "warn" || level === "error");
  }

  /** Returns the first matching log line, past or future; null = the process exited or the wait timed out. */
  until(matches: (line: LogLine) => boolean, timeoutMs = SILENT_MS): Promise<LogLine | null> {
    return this.untilFound(() => this.log().find(matches), timeoutMs);
  }

  /** Calls `find` whenever there is more output, and returns what it finds. Null: as for `until`. */
  async untilFound<T>(find: () => T | undefined, timeoutMs = SILENT_MS): Promise<T | null> {
    const { promise: late, resolve: giveUp } = Promise.withResolvers<"late">();
    const timer = setTimeout(() => giveUp("late"), timeoutMs);
    try {
      for (;;) {
        const found = find();
        if (found !== undefined) return found;
        if (this.ended) return null;
        const { promise: more, resolve } = Promise.withResolvers<"more">();
        const wake = (): void => resolve("more");
        this.waiting.add(wake);
        const what = await Promise.race([more, late]);
        this.waiting.delete(wake);
        if (what === "late") return null;
      }
    } finally {
      clearTimeout(timer);
    }
  }

  /** The process ids of its children. */
  children(): number[] {
    const path = `/proc/${this.pid}/task/${this.pid}/children`;
    return existsSync(path) ? readFileSync(path, "latin1").split(" ").filter(Boolean).map(Number) : [];
  }

  /** Signals that stand for a fault of the machine go to its workers too. */
  signal(name: NodeJS.Signals): void {
    if (["SIGSTOP", "SIGCONT", "SIGUSR2"].includes(name)) for (const pid of this.children()) process.kill(pid, name);
    this.child.kill(name);
  }

  /** SIGTERM; the exit code. */
  async stop(): Promise<number> {
    this.child.kill("SIGTERM");
    return await this.child.exited;
  }

  async kill(): Promise<void> {
    this.child.kill("SIGKILL");
    await this.child.exited;
  }

  /** SIGTERM; all warnings and errors of its life. */
  async stopForWarnings(): Promise<LogLine[]> {
    await this.stop();
    await this.until(() => false);
    return this.warnings();
  }

  /** Returns the exit code, once `errorText` is complete. */
  async exited(): Promise<number> {
    await this.errorsRead;
    return await this.child.exited;
  }

  /** VmRSS, VmHWM and RssAnon in bytes. A cgroup cannot reclaim the anonymous memory. */
  memory(): { readonly resident: number; readonly peak: number; readonly anonymous: number } {
    const status = readFileSync(`/proc/${this.pid}/status`, "utf8");
    const bytes = (name: string): number =>
      Number(new RegExp(`^${name}:\\s+(\\d+) kB`, "m").exec(status)?.[1] ?? 0) * 1024;
    return { resident: bytes("VmRSS"), peak: bytes("VmHWM"), anonymous: bytes("RssAnon") };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.hasExited) await this.kill();
  }

  private collect(): void {
    const notify = (): void => {
      for (const wake of this.waiting) wake();
    };
    const read = async (): Promise<void> => {
      let rest = "";
      const decoder = new TextDecoder();
      for await (const chunk of this.child.stdout) {
        rest += decoder.decode(chunk, { stream: true });
        const parts = rest.split("\n");
        rest = parts.pop() ?? "";
        this.lines.push(...parts);
        notify();
      }
      await this.exited();
      this.ended = true;
      notify();
    };
    const readErrors = async (): Promise<void> => {
      for await (const chunk of this.child.stderr) this.errorText.value += Buffer.from(chunk).toString();
    };
    read().catch((error: unknown) => this.lines.push(String(error)));
    this.errorsRead = readErrors().catch((error: unknown) => this.lines.push(String(error)));
  }
}
