/** Reads configuration files that the operator names. Failures are returned as text. */
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { describeOwnerOf } from "./file-errors.ts";

export type FoundSettingFile =
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "absent" }
  | { readonly kind: "unreadable"; readonly why: string };

const BYTES_MAX = 1024 * 1024;

/**
 * Reads a UTF-8 file of at most 1 MiB and removes a byte order mark. `why` continues a sentence that begins with the
 * file's name.
 */
export function readSettingFile(path: string): FoundSettingFile {
  let descriptor: number | null = null;
  try {
    descriptor = openSync(path, "r");
    if (fstatSync(descriptor).isDirectory()) {
      return unreadable("is a directory; container engines create one if the file to be mounted does not exist");
    }

    const bytes = Buffer.alloc(BYTES_MAX + 1);
    let length = 0;
    while (length < bytes.length) {
      const more = readSync(descriptor, bytes, length, bytes.length - length, null);
      if (more === 0) break;
      length += more;
    }
    if (length > BYTES_MAX) return unreadable("has more than 1 MiB, which is too much for a configuration file");

    return { kind: "text", text: new TextDecoder("utf-8", { fatal: true }).decode(bytes.subarray(0, length)) };
  } catch (error) {
    const { code } = error as { readonly code?: string };
    if (code === "ENOENT") return { kind: "absent" };
    if (code === "EACCES" || code === "EPERM") {
      return unreadable(`is not readable by this user; ${describeOwnerOf(path)}`);
    }
    if (code === "ERR_ENCODING_INVALID_ENCODED_DATA") return unreadable("is not in UTF-8");
    return unreadable(`cannot be read: ${code ?? String(error)}`);
  } finally {
    if (descriptor !== null) closeSync(descriptor);
  }
}

function unreadable(why: string): FoundSettingFile {
  return { kind: "unreadable", why };
}
