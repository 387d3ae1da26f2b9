/**
 * Log writes one line per event: text for a terminal, JSON otherwise. Callers must not pass secrets, so they log names
 * and numbers, never headers. `--quiet` suppresses the level "info".
 */
import { excerptOf } from "#base/core/formats/excerpt.ts";
import type { Clock } from "#base/sys/clock.ts";

type LogLevel = "debug" | "info" | "warn" | "error";
export type LogFields = Readonly<Record<string, string | number | boolean | null | undefined>>;

export interface Log {
  /** Logs an event if the server runs with `--debug`. */
  debug(event: string, fields?: LogFields): void;
  info(event: string, fields?: LogFields): void;
  warn(event: string, fields?: LogFields): void;
  error(event: string, fields?: LogFields): void;
}

export interface LogOptions {
  readonly json: boolean;
  readonly quiet: boolean;
  readonly debug?: boolean;
  /** Whether WARN and ERROR are coloured. */
  readonly hasColours?: boolean;
  /** Added to every line. */
  readonly fields?: LogFields | undefined;
  readonly clock: Clock;
  readonly write: (line: string) => void;
}

/** Returns a Log that passes each formatted line, with its newline, to `options.write`. */
export function createLog(options: LogOptions): Log {
  const marks = options.hasColours === true ? COLOURED : PLAIN;
  const emit = (level: LogLevel, event: string, given: LogFields): void => {
    if ((options.quiet && level === "info") || (level === "debug" && options.debug !== true)) return;

    const fields = withExcerpts({ ...options.fields, ...given });
    const time = new Date(options.clock.nowMs()).toISOString();
    const line = options.json
      ? onOneLine(JSON.stringify({ time, level, event, ...fields }))
      : human(time, marks[level], event, fields);
    options.write(`${line}\n`);
  };

  return {
    debug: (event, fields = {}) => emit("debug", event, fields),
    info: (event, fields = {}) => emit("info", event, fields),
    warn: (event, fields = {}) => emit("warn", event, fields),
    error: (event, fields = {}) => emit("error", event, fields),
  };
}

/** Shortens long text fields, because a field may repeat what a client has sent. */
function withExcerpts(fields: LogFields): LogFields {
  const entries = Object.entries(fields);
  return Object.fromEntries(
    entries.map(([name, value]) => [name, typeof value === "string" ? excerptOf(value) : value]),
  );
}

const PLAIN = { debug: "DEBUG ", info: "", warn: "WARN ", error: "ERROR " };
const COLOURED = { debug: "DEBUG ", info: "", warn: "\u001b[33mWARN\u001b[0m ", error: "\u001b[31mERROR\u001b[0m " };

function human(time: string, mark: string, event: string, fields: LogFields): string {
  return `${time.slice(11, 19)} ${mark}${entryText(event, fields)}`;
}

/** Returns one line: `event name=value`, or `event: message (name=value)` if there is a field `message`. */
export function entryText(event: string, { message, ...fields }: LogFields): string {
  const given = Object.entries(fields).filter(([, value]) => value !== undefined);
  const pairs = given.map(([name, value]) => `${name}=${printable(String(value))}`).join(" ");

  if (message === undefined) return pairs === "" ? event : `${event} ${pairs}`;
  const sentence = `${event}: ${onOneLine(String(message))}`;
  return pairs === "" ? sentence : `${sentence} (${pairs})`;
}

/** Returns the text, in quotes if it has spaces or quotes. */
function printable(text: string): string {
  return /[\s"]/.test(text) ? onOneLine(JSON.stringify(text)) : onOneLine(text);
}

/** Escapes characters that end a line or control a terminal. Otherwise a client could forge log lines. */
export function onOneLine(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the expression finds control characters
  return text.replace(/[\u0000-\u001f\u007f-\u009f\u2028\u2029]/g, (c) =>
    c === "\n" ? "\\n" : `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
