/** Finds what keeps a resize from ending, on this node's drives and without a server. Writes nothing. */

import { driveFiles } from "#base/sys/drive-facts.ts";
import { SYSTEM_BUCKET, SYSTEM_PATHS } from "#store/storage/drive/paths.ts";
import { QUARANTINE_FOLDER, DOCUMENT as QUARANTINED } from "#store/storage/local/quarantine.ts";

export interface HoldUps {
  /** The number of open multipart uploads. One that has just begun may still be in the commit log only. */
  readonly uploads: number;
  /** The bucket and key of each version in quarantine. */
  readonly quarantined: readonly string[];
}

export function holdUpsOn(sets: readonly (readonly { readonly path: string }[])[]): HoldUps {
  const uploads = new Set<string>();
  const quarantined = new Map<string, string>();

  for (const { path } of sets.flat()) {
    const multipart = `${path}/${SYSTEM_BUCKET}/${SYSTEM_PATHS.multipart}`;
    for (const parent of driveFiles.names(multipart)) {
      for (const upload of driveFiles.names(`${multipart}/${parent}`)) uploads.add(upload);
    }

    const quarantine = `${path}/${SYSTEM_BUCKET}/${SYSTEM_PATHS.sherd}/${QUARANTINE_FOLDER}`;
    for (const id of driveFiles.names(quarantine)) {
      const stored = driveFiles.read(`${quarantine}/${id}/version.json`);
      const version = stored === null ? null : QUARANTINED.decode(stored);
      if (version !== null) quarantined.set(id, `${version.bucket}/${version.path}`);
    }
  }
  return { uploads: uploads.size, quarantined: [...quarantined.values()] };
}
