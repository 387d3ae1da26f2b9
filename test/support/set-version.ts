/** Builds an xl.meta from decoded versions. The server only ever adds versions that are already encoded. */

import type { SetVersionResult, XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { headerOf } from "#store/storage/xl-meta/xl-meta-header.ts";
import { type AnyVersion, encodeVersion } from "#store/storage/xl-meta/xl-meta-version.ts";

/** Adds a version, or replaces the version with the same id. Without `inline`, the version has no inline data. */
export function setVersion(meta: XlMeta, version: AnyVersion, inline?: Uint8Array): SetVersionResult {
  return meta.putBody(encodeVersion(version), inline, headerOf(version));
}
