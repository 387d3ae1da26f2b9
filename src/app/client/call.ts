/** Call is one run of a command: its operands and flags, and the way to report results and failures. */

import { UsageError } from "#app/config/usage-error.ts";
import { parseGoDuration } from "#base/core/formats/go-time.ts";
import { sizeOf } from "#base/core/formats/sizes.ts";
import { parseStrictJson, RepeatedNameError } from "#base/core/formats/strict-json.ts";
import { withEscapedControls, withVisibleControls } from "#base/core/formats/visible-name.ts";
import { Generations } from "#base/core/generations.ts";
import { messageOf } from "#base/core/message-of.ts";
import { Progress } from "#base/observe/progress.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { readSettingFile } from "#base/sys/setting-files.ts";
import type { Shell } from "#base/sys/shell.ts";
import { BrokenLink } from "#base/sys/user-files.ts";
import { type FlagName, type GivenFlags, isOn } from "./flags.ts";

const DAY_MS = 86_400_000;
const INPUT_BYTES_MAX = 1024 * 1024;
const REMEMBERED_WARNINGS = 10_000;
const SWITCH_VARIABLES: Partial<Record<FlagName, string>> = {
  json: "MC_JSON",
  quiet: "MC_QUIET",
  insecure: "MC_INSECURE",
};

/** A command cannot do what was asked. The message contains no secret. */
export class ClientError extends Error {}

export type Fields = Readonly<Record<string, unknown>>;

export class Call {
  readonly progress: Progress;
  private failures = 0;
  private readonly warnings = new Generations<true>(REMEMBERED_WARNINGS);

  constructor(
    /** "mc", "mcli", "sherd client", or "sherd" for a command such as `sherd status`. */
    readonly program: string,
    readonly shell: Shell,
    readonly operands: readonly string[],
    private readonly flags: GivenFlags,
  ) {
    this.progress = new Progress({ clock: shell.clock, columns: shell.columns, write: shell.writeError });
  }

  get hasFailed(): boolean {
    return this.failures > 0;
  }

  get failureCount(): number {
    return this.failures;
  }

  get showsProgress(): boolean {
    return this.shell.columns !== null && !this.has("quiet") && !this.has("json");
  }

  /** Returns an operand, or "" if an optional operand is missing. */
  operand(index: number): string {
    return this.operands[index] ?? "";
  }

  has(flag: FlagName): boolean {
    const variable = this.program === "sherd" ? undefined : SWITCH_VARIABLES[flag];
    return isOn(this.text(flag) ?? this.shell.env[variable ?? ""]);
  }

  /** The last value of the flag. */
  text(flag: FlagName): string | undefined {
    return this.texts(flag).at(-1);
  }

  texts(flag: FlagName): readonly string[] {
    return this.flags.get(flag) ?? [];
  }

  /** Returns the value of a required flag. Throws UsageError if the flag is missing. */
  required(flag: FlagName): string {
    const text = this.text(flag);
    if (!text) throw new UsageError(`this command needs --${flag}`);
    return text;
  }

  /** Reads a value such as `10MiB`. Throws UsageError. */
  bytes(flag: FlagName): number | undefined {
    const text = this.text(flag);
    const bytes = text === undefined ? undefined : sizeOf(text);
    if (bytes === null) throw new UsageError(`--${flag} needs a size such as 10MiB`);
    return bytes;
  }

  /** Returns the time of --rewind: an age, or a date. One without a zone is local. Throws UsageError. */
  rewindMs(): number | undefined {
    const text = this.text("rewind");
    if (text === undefined) return undefined;

    const [, year, month, day, time = "T00:00"] = /^(\d{4})[.-](\d\d)[.-](\d\d)(T.+)?$/.exec(text) ?? [];
    if (year === undefined) return this.shell.clock.nowMs() - (this.durationMs("rewind") ?? 0);

    const ms = Date.parse(`${year}-${month}-${day}${time}`);
    if (Number.isNaN(ms)) throw new UsageError("--rewind needs an age such as 7d, or a time such as 2030.01.02T15:04");
    return ms;
  }

  /** Reads a whole number that is not negative. Throws UsageError for any other value. */
  integer(flag: FlagName): number | undefined {
    const text = this.text(flag);
    if (text === undefined) return undefined;

    if (!/^\d{1,15}$/.test(text)) throw new UsageError(`--${flag} needs a whole number`);
    return Number(text);
  }

  /** Reads a value such as `7d12h`. Throws UsageError. */
  durationMs(flag: FlagName): number | undefined {
    const text = this.text(flag);
    if (text === undefined) return undefined;

    const [, days = "0", rest = ""] = /^(?:(\d+)d)?(.*)$/s.exec(text) ?? [];
    const restMs = parseGoDuration(rest || "0");
    if (restMs === null || text === "") throw new UsageError(`--${flag} needs a duration such as 7d or 1d12h30m`);
    return Number(days) * DAY_MS + restMs;
  }

  /** Returns the test of --older-than and --newer-than. It throws ClientError if the age is not known. */
  ageFilter(): (entry: { readonly modTimeMs: number }) => boolean {
    const nowMs = this.shell.clock.nowMs();
    const beforeMs = nowMs - (this.durationMs("older-than") ?? Number.NEGATIVE_INFINITY);
    const afterMs = nowMs - (this.durationMs("newer-than") ?? Number.POSITIVE_INFINITY);
    if (this.text("older-than") === undefined && this.text("newer-than") === undefined) return () => true;

    return ({ modTimeMs }) => {
      if (Number.isNaN(modTimeMs)) throw new ClientError("the server does not report the object's age");
      return modTimeMs <= beforeMs && modTimeMs > afterMs;
    };
  }

  /**
   * Reads a small document. `-` is standard input. Throws ClientError if the document is missing, unreadable or too
   * large.
   */
  async document(path: string): Promise<string> {
    if (path !== "-" && path !== "/dev/stdin") {
      const file = readSettingFile(path);
      if (file.kind === "text") return file.text;
      throw new ClientError(`${path} ${file.kind === "absent" ? "does not exist" : file.why}`);
    }

    let whole = Buffer.alloc(0);
    for await (const piece of this.shell.input()) {
      whole = Buffer.concat([whole, piece]);
      if (whole.length > INPUT_BYTES_MAX) throw new ClientError("the input has more than 1 MiB");
    }
    return whole.toString();
  }

  /** Prints a result: the lines, or with --json the fields. */
  async say(lines: string | readonly string[], fields: object): Promise<void> {
    if (this.has("json")) await this.print([JSON.stringify({ status: "success", ...fields })]);
    else await this.print([lines].flat().map(withVisibleControls));
  }

  async print(lines: readonly string[]): Promise<void> {
    if (lines.length === 0) return;

    this.progress.end();
    await this.shell.write(`${withEscapedControls(lines.join("\n"))}\n`);
  }

  warn(message: string): void {
    this.progress.end();
    this.shell.writeError(`${this.program}: ${withVisibleControls(message)}\n`);
  }

  /** Like `warn`, but does not repeat a recent warning. */
  warnOnce(message: string): void {
    if (this.warnings.peek(message)) return;

    this.warnings.set(message, true);
    this.warn(message);
  }

  /** Reports a failure, and makes the exit code 1. `subject` is what has failed, or empty. */
  async fail(subject: string, error: unknown): Promise<void> {
    this.failures++;
    const message = subject === "" ? messageOf(error) : `${subject}: ${messageOf(error)}`;
    if (!this.has("json")) return this.warn(`<ERROR> ${message}`);

    const cause = { message: messageOf(error), error: error instanceof RemoteError ? { Code: error.s3Code } : {} };
    await this.print([JSON.stringify({ status: "error", error: { message, cause, type: "error" } })]);
  }

  /**
   * Does one of several things. If it fails, that is reported and the command goes on. Throws if the command is
   * interrupted.
   */
  async attempt(subject: string, work: () => Promise<void>): Promise<void> {
    // Work on files does not watch the signal.
    this.shell.signal.throwIfAborted();

    try {
      await work();
    } catch (error) {
      this.shell.signal.throwIfAborted();
      await this.fail(subject, error);
    }
  }

  /**
   * Reports a file or folder that cannot be read. A broken link is no failure, as in `mc`, unless --remove is given: it
   * may lead to a disk that is not mounted.
   */
  async leaveOut(subject: string, problem: Error): Promise<void> {
    if (problem instanceof BrokenLink && !this.has("remove")) this.warnOnce(`${subject}: ${problem.message}`);
    else await this.fail(subject, problem);
  }

  async forEachOperand(work: (operand: string) => Promise<void>): Promise<void> {
    // A URL may contain a secret.
    for (const operand of this.operands)
      await this.attempt(operand.includes("://") ? "" : operand, () => work(operand));
  }
}

/**
 * Parses a JSON object. Throws ClientError for other text, without the parser's message, which could quote a secret.
 */
export function jsonIn(text: string, what: string): Fields {
  try {
    const value = parseStrictJson(text);
    if (typeof value === "object" && value !== null) return value as Fields;
  } catch (error) {
    throw new ClientError(error instanceof RepeatedNameError ? `${what}: ${error.message}` : `${what} is not JSON`);
  }
  throw new ClientError(`${what} is not a JSON object`);
}
