/** `sherd inspect`: shows what each drive has of a key. */

import type { Call } from "#app/client/call.ts";
import type { RemotePath } from "#app/client/places.ts";
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { counted } from "#base/core/formats/counted.ts";
import {
  type DriveCopy,
  KEY_REPORT,
  type SetReport,
  type VersionReport,
} from "#base/observe/status/key-report-shape.ts";
import { setName } from "#base/observe/status/status-verdict.ts";
import type { Print } from "./operands.ts";

const COPY_TEXT: Readonly<Record<DriveCopy["state"], string>> = {
  ok: "ok",
  outdated: "outdated metadata",
  offline: "OFFLINE",
  "no-metadata": "MISSING",
  "missing-shard": "SHARD MISSING",
  "corrupt-shard": "SHARD CORRUPT",
};

/** Returns the exit code: 0 if the key exists and every drive has all of it, otherwise 1. */
export async function inspect({ server, bucket, key }: RemotePath, call: Call, print: Print): Promise<number> {
  const query = { bucket, key, deep: String(call.has("deep")), versionId: call.text("version-id") ?? "" };
  const report = KEY_REPORT.parse(await server.json({ method: "GET", path: "/minio/admin/v3/sherd/inspect", query }));

  const versions = report.sets.flatMap((set) => set.versions);
  const isIntact =
    versions.length > 0 &&
    report.sets.every(({ hasQuorum }) => hasQuorum) &&
    versions.every(({ verdict, copies }) => verdict === "committed" && copies.every(({ state }) => state === "ok"));

  // The path is quoted, because a key may have control characters.
  const lines = [`${JSON.stringify(report.path)} on each drive`, ...report.sets.flatMap(setLines)];
  if (isIntact && !call.has("deep"))
    lines.push("", "Shard files were checked by size. --deep verifies their checksums.");
  print(`${call.has("json") ? JSON.stringify(report) : lines.join("\n")}\n`);
  return isIntact ? 0 : 1;
}

function setLines(set: SetReport): string[] {
  const { drives, versions, versionCount } = set;
  const notes = drives.flatMap(({ endpoint, meta, error, isInDoubt }) => [
    ...(meta === "offline" ? [`${endpoint} cannot be read: ${error}`] : []),
    ...(meta === "unreadable" ? [`${endpoint} has a corrupt xl.meta`] : []),
    ...(isInDoubt ? [`${endpoint} has an in-doubt write`] : []),
  ]);
  const more = versionCount - versions.length;

  return [
    "",
    `${setName(set)}: ${counted(versionCount, "version")}${set.hasQuorum ? "" : ", NO READ QUORUM"}`,
    ...notes.map((note) => `  ${note}`),
    ...versions.flatMap((version) => versionLines(version, drives)),
    ...(more === 0 ? [] : ["", `  ${counted(more, "older version")} not shown: select one with --version-id`]),
  ];
}

function versionLines(version: VersionReport, drives: SetReport["drives"]): string[] {
  const { versionId, modTime, verdict, dataShards, copies } = version;
  const width = Math.max(...drives.map(({ endpoint }) => endpoint.length));
  const shardText = (shard: number | null): string =>
    shard === null || version.data === "none" ? "" : `shard ${shard} (${shard <= dataShards ? "data" : "parity"})`;

  return [
    "",
    `  version ${versionId}, written ${modTime}, ${verdict}`,
    `  ${contentText(version)}`,
    ...copies.map(
      ({ state, shard }, i) =>
        `    ${drives[i]?.endpoint.padEnd(width)}  ${shardText(shard).padEnd(17)}  ${COPY_TEXT[state]}`,
    ),
  ];
}

function contentText(version: VersionReport): string {
  const { kind, data, sizeBytes, parts, dataShards, parityShards, dataDir, copies } = version;
  if (kind === "delete-marker") return "delete marker";
  if (data === "none") return `${bytesText(sizeBytes)}, no shards on these drives`;

  const intact = copies.filter(({ state }) => state === "ok" || state === "outdated").length;
  const where = data === "inline" ? "inside xl.meta" : `in ${counted(parts, "part")} under ${dataDir}`;
  return `${bytesText(sizeBytes)} ${where}; ${intact} of ${dataShards + parityShards} shards intact, ${dataShards} needed`;
}
