/**
 * Quarantine: versions with too few shards to be read, preserved on each drive that has a piece of one.
 * `.minio.sys/sherd/quarantine/<id>/` holds `version.json`, `xl.meta` and the data directory. The data files are hard
 * links, so nothing is copied and the data survives the key's removal. Only an operator's command removes a version
 * from here.
 */
import { z } from "zod";
import { bad, good } from "#base/core/fan-out.ts";
import { documentType } from "#base/core/formats/document-type.ts";
import { Errno, Ignore, step } from "#base/sys/disk.ts";
import { DriveError, type DriveOutcome, type QuarantinedVersion } from "../drive/drive.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import { DriveNotes } from "./drive-notes.ts";

/** Lists the quarantine of the drive at `files`. It only reads, so it works while a server uses the drive. */
export function readQuarantine(files: DriveFiles): Promise<DriveOutcome<readonly QuarantinedVersion[]>> {
  return new Quarantine(files, new DriveNotes(files)).list();
}

export const QUARANTINE_FOLDER = "quarantine";
const LINKS_AT_ONCE = 64;

/** Only the key is required, so that as much as possible can be restored. Times are decimal ns since 1970. */
const VERSION = z.object({
  bucket: z.string().min(1),
  path: z.string().min(1),
  versionId: z.string().catch(""),
  dataDir: z.string().catch(""),
  modTimeNs: z
    .string()
    .regex(/^\d{1,20}$/)
    .catch("0"),
  movedNs: z
    .string()
    .regex(/^\d{1,20}$/)
    .catch("0"),
});
export const DOCUMENT = documentType({
  name: "sherd/quarantine/<id>/version.json",
  version: 1,
  schema: VERSION,
  ifDamaged: "empty",
});

export class Quarantine {
  constructor(
    private readonly files: DriveFiles,
    private readonly notes: DriveNotes,
  ) {}

  /** Quarantines a version. `version.json` is the commit point, and is written once everything else is durable. */
  async keep(version: QuarantinedVersion): Promise<DriveOutcome<void>> {
    const folder = `${QUARANTINE_FOLDER}/${version.id}`;
    const stored = await this.notes.read(`${folder}/version.json`);
    if (!stored.ok) return stored;
    if (DOCUMENT.isNewer(stored.value)) return bad(newerError(version.id));

    const meta = await this.notes.write(`${folder}/xl.meta`, version.meta, false);
    if (!meta.ok) return meta;

    const from = `${this.files.objectDirectory(version)}/${version.dataDir}`;
    const linked =
      version.dataDir === "" ? good(undefined) : await this.link(from, `${this.notes.pathOf(folder)}/data`);
    if (!linked.ok) return linked;

    const synced = await this.files.syncRemaining([this.notes.pathOf(folder), this.notes.pathOf(`${folder}/data`)]);
    if (synced !== 0) return bad(this.files.error("sync", synced));
    return await this.notes.write(`${folder}/version.json`, textOf(version), true);
  }

  async list(): Promise<DriveOutcome<readonly QuarantinedVersion[]>> {
    const ids = await this.notes.names(QUARANTINE_FOLDER);
    if (!ids.ok) return ids;

    const found: QuarantinedVersion[] = [];
    for (const id of ids.value) {
      const version = await readQuarantined((name) => this.notes.read(name), id);
      if (!version.ok) return version;
      if (version.value !== null) found.push(version.value);
    }
    return good(found);
  }

  /** Stages the data as links, so that a restore that fails loses nothing. */
  async stage(version: QuarantinedVersion, op: string): Promise<DriveOutcome<void>> {
    if (version.dataDir === "") return good(undefined);
    const from = `${this.notes.pathOf(`${QUARANTINE_FOLDER}/${version.id}`)}/data`;
    return await this.link(from, this.files.stageDirectory(op, version.dataDir));
  }

  async drop(id: string): Promise<DriveOutcome<void>> {
    const trash = this.files.trash();
    const { error } = await this.files.disk.run([
      step.rename(this.notes.pathOf(`${QUARANTINE_FOLDER}/${id}`), trash, Ignore.enoent),
      step.removeTree(trash, Ignore.any),
    ]);
    return error === 0 ? good(undefined) : bad(this.files.error("drop from quarantine", error));
  }

  /** Makes a directory with links to the files of another. If that does not exist, nothing is made. */
  private async link(from: string, to: string): Promise<DriveOutcome<void>> {
    const entries = await this.files.readDirectory(from);
    if (!entries.ok) return entries.error.code === "NotFound" ? good(undefined) : entries;

    const made = await this.files.disk.run([step.mkdir(to, Ignore.eexist)]);
    if (made.error !== 0) return bad(this.files.error("create a quarantine directory", made.error));

    const names = entries.value.filter((entry) => !entry.isDirectory).map(({ name }) => name);
    for (let at = 0; at < names.length; at += LINKS_AT_ONCE) {
      const steps = names
        .slice(at, at + LINKS_AT_ONCE)
        .map((name) => step.link(`${from}/${name}`, `${to}/${name}`, Ignore.eexist));
      const { error } = await this.files.disk.run(steps);
      if (error !== 0 && error !== Errno.EEXIST) return bad(this.files.error("link into quarantine", error));
    }
    return good(undefined);
  }
}

function textOf(version: QuarantinedVersion): Uint8Array {
  const { bucket, path, versionId, dataDir } = version;
  const times = { modTimeNs: version.modTimeNs.toString(), movedNs: version.movedNs.toString() };
  return DOCUMENT.encode({ bucket, path, versionId, dataDir, ...times });
}

/** Reads one version from the notes of a drive. Null: the drive does not have it, or sherd did not write it. */
export async function readQuarantined(
  readNote: (name: string) => Promise<DriveOutcome<Uint8Array | null>>,
  id: string,
): Promise<DriveOutcome<QuarantinedVersion | null>> {
  const folder = `${QUARANTINE_FOLDER}/${id}`;
  const [text, meta] = await Promise.all([readNote(`${folder}/version.json`), readNote(`${folder}/xl.meta`)]);
  if (!text.ok) return text;
  if (!meta.ok) return meta;
  if (DOCUMENT.isNewer(text.value)) return bad(newerError(id));

  const stored = text.value === null ? null : DOCUMENT.decode(text.value);
  if (stored === null || meta.value === null) return good(null);

  const times = { modTimeNs: BigInt(stored.modTimeNs), movedNs: BigInt(stored.movedNs) };
  return good({ id, ...stored, ...times, meta: meta.value });
}

function newerError(id: string): DriveError {
  return new DriveError("Denied", `${id} was put into quarantine by a newer release of sherd`);
}
