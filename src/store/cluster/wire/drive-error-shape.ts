/** A DriveError in a refusal frame: its code is the frame's number, and its message and details are fields. */
import type { MsgpackReader, MsgpackWriter } from "#base/core/formats/msgpack.ts";
import { DriveError, type DriveErrorCode, type DriveState } from "#store/storage/drive/drive.ts";

/** Never reused. */
export const ERROR_NUMBERS: Readonly<Record<DriveErrorCode, number>> = {
  Io: 1,
  NoSpace: 2,
  ReadOnly: 3,
  Timeout: 4,
  Faulty: 5,
  NotFound: 6,
  Corrupt: 7,
  Exists: 8,
  NotEmpty: 9,
  Denied: 10,
  Unsupported: 11,
};
const CODES = new Map(Object.entries(ERROR_NUMBERS).map(([code, number]) => [number, code as DriveErrorCode]));
const WORDS_MAX = 2_000;

export function errorNumber(error: DriveError): number {
  return ERROR_NUMBERS[error.code];
}

/** Encodes a DriveError. Details other than strings, numbers and booleans are not sent. */
export function writeError(to: MsgpackWriter, { message, detail }: DriveError): void {
  to.str(message.slice(0, WORDS_MAX));

  const plain = Object.entries(detail).filter(([, value]) => ["string", "number", "boolean"].includes(typeof value));
  to.mapHeader(plain.length);
  for (const [name, value] of plain) {
    to.str(name);
    if (typeof value === "string") to.str(value.slice(0, WORDS_MAX));
    else if (typeof value === "boolean") to.bool(value);
    else to.float64(value as number);
  }
}

/** Decodes a refusal. `number`: the frame's number, which is the error code. Throws FormatError. */
export function readError(number: number, from: MsgpackReader): DriveError {
  const code = CODES.get(number);
  const message = from.str();
  if (code === undefined) return unknownOutcome(`error ${number}: ${message}`);

  const detail: [string, unknown][] = [];
  for (let left = from.mapHeader(); left > 0; left--) detail.push([from.str(), readDetail(from)]);
  return new DriveError(code, message, Object.fromEntries(detail));
}

/**
 * Returns the error for a response that only a later release understands. "Io" claims nothing: neither that something
 * is absent, nor that nothing changed.
 */
export function unknownOutcome(message: string): DriveError {
  return new DriveError("Io", message);
}

function readDetail(from: MsgpackReader): string | number | boolean {
  const tag = from.peek();
  if (tag === 0xc2 || tag === 0xc3) return from.bool();
  return tag === 0xcb ? from.float64() : from.str();
}

export const DRIVE_STATES: readonly DriveState[] = ["ok", "suspect", "faulty"];
