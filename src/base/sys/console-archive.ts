/** Reads the console's browser application, which `scripts/console.sh` builds and the executable embeds. */
import path from "../../../build/console.zip" with { type: "file" };

/** Returns the bytes of the archive. */
export function readConsoleArchive(): Promise<Uint8Array> {
  return Bun.file(path).bytes();
}
