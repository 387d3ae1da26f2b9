/** Which build of the program this is. */
import type { Build } from "#base/core/build.ts";
import { LEVELS, WIRE_VERSIONS } from "#base/core/versions.ts";

/** scripts/compile.ts defines it. */
declare const BUILD_COMMIT: string | undefined;

export const VERSION = "1.0.0-rc.3";

export const BUILD: Build = {
  version: VERSION,
  commit: typeof BUILD_COMMIT === "string" ? BUILD_COMMIT : "source",
  wire: WIRE_VERSIONS,
  levels: LEVELS,
  driveFormat: 3,
};
