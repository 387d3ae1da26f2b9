/**
 * Validated names in drive calls: whatever a peer sends, it names something inside the drive, in the expected
 * directory.
 */
import { FormatError } from "#base/core/format-error.ts";
import type { ObjectPath, ShardFile } from "#store/storage/drive/drive.ts";
import { SYSTEM_BUCKET, SYSTEM_PATHS } from "#store/storage/drive/paths.ts";
import { isUuidText } from "#store/storage/xl-meta/uuid.ts";
import { type Shape, shape } from "./shape.ts";

const NAME_MAX = 255;
const PATH_MAX = 16 * 1024;
/** The files in sherd's directory that belong to the drive's owning process. Losing them would end that process. */
const OF_THE_OWNER = /^(?:owner|log|index\.db[^/]*)(?:\/|$)/;

function checked(test: (value: string) => boolean, what: string): Shape<string> {
  return shape(
    (to, value) => to.str(value),
    (from) => {
      const value = from.str();
      if (!test(value)) throw new FormatError(`${what} is expected: ${JSON.stringify(value.slice(0, NAME_MAX))}`);
      return value;
    },
  );
}

function isName(value: string): boolean {
  return (
    value.length > 0 &&
    value.length <= NAME_MAX &&
    value !== "." &&
    value !== ".." &&
    !value.includes("/") &&
    !value.includes("\0")
  );
}

/** True for a relative path without `..`. */
function isBelow(value: string): boolean {
  if (value.length > PATH_MAX || value.includes("\0") || value.startsWith("/")) return false;
  return !value.includes("..") || !value.split("/").includes("..");
}

/** One folder or file: a bucket, an operation, a data directory. */
export const name: Shape<string> = checked(isName, "a name");
export const nameOrNone: Shape<string> = checked((value) => value === "" || isName(value), "a name");

/** A path below the directory that the call refers to; "" = that directory itself. */
export const pathOrNone: Shape<string> = checked(isBelow, "a path");
export const path: Shape<string> = checked((value) => value !== "" && isBelow(value), "a path");

/** Below the system bucket. */
export const uploadPath: Shape<string> = checked(
  (value) => value.startsWith(`${SYSTEM_PATHS.multipart}/`) && isBelow(value),
  "the path of an upload",
);

/** The path of a small state file ("note") to write, below sherd's directory. */
export const notePath: Shape<string> = checked(
  (value) => value.length <= PATH_MAX && value.split("/").every(isName) && !OF_THE_OWNER.test(value),
  "the path of a state file",
);

export const versionId: Shape<string> = checked(
  (value) => value === "null" || value === "" || isUuidText(value),
  "a version id",
);

export const objectPath: Shape<ObjectPath> = shape(
  (to, key) => {
    to.str(key.bucket);
    to.str(key.path);
  },
  (from) => {
    const bucket = name.read(from);
    const below = path.read(from);
    return { bucket, path: below, name: `${bucket}/${below}` };
  },
);

/** A key whose files a call changes. sherd's own folder has no keys. */
export const changedKey: Shape<ObjectPath> = shape(objectPath.write, (from) => {
  const key = objectPath.read(from);
  if (key.bucket === SYSTEM_BUCKET && key.path.split("/", 1)[0] === SYSTEM_PATHS.sherd) {
    throw new FormatError("a key in sherd's reserved directory");
  }
  return key;
});

export const shardFile: Shape<ShardFile> = shape(
  (to, file) => {
    objectPath.write(to, file);
    to.str(file.dataDir);
    to.uint(file.part);
  },
  (from) => ({ ...objectPath.read(from), dataDir: name.read(from), part: from.uint() }),
);
