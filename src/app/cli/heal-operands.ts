/** Decides whether the operands of `sherd heal` name a running server or stopped drives. */
import type { ReadSettingFile } from "#app/config/environment-files.ts";
import { UsageError } from "#app/config/usage-error.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";

const PATH_OR_PATTERN = /^[./~]|\{.*\.\.\..*\}/;
/** A URL, HOST:PORT or :PORT. With an `@` the operand may contain a secret, and is refused as an address. */
const ADDRESS = /^https?:\/\/|^[^/]*(?::\d+(?:\/|$)|@)/;

/**
 * Returns true for a server. An operand such as `data` or `data/photos` can be an alias or a relative path, so the
 * function looks which of the two exists. Throws UsageError if both do, or neither.
 */
export function namesServer(
  operands: readonly string[],
  isAlias: (name: string) => boolean,
  read: ReadSettingFile,
): boolean {
  const [operand, ...others] = operands;
  if (operand === undefined || operand.trim() === "" || others.length > 0) return false;
  if (PATH_OR_PATTERN.test(operand)) return false;
  if (ADDRESS.test(operand)) return true;

  const [name = ""] = operand.split("/");
  const isServer = isAlias(name);
  const isDrive = read(`${operand}/${SYSTEM_BUCKET}/format.json`).kind === "text";
  if (isServer !== isDrive) return isServer;

  if (isServer) {
    throw new UsageError(
      `"${operand}" is both an alias and a drive: write ./${operand} for the drive, ` +
        "or run the command in another directory for the server",
    );
  }
  throw new UsageError(
    `"${name}" is not an alias, and ./${operand} is not a drive that this user can read: ` +
      'run "sherd client alias set", or give HOST:PORT, a URL or the paths of the drives',
  );
}
