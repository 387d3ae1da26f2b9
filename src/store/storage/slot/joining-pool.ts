/**
 * Formats of pools whose drives cannot all be reached (ADR 0085). The nodes of a new pool learn of it one by one during
 * a rolling restart, so they cannot agree on random drive ids. They derive the ids instead, and each formats its own
 * drives. A pool that is offline is opened with the format that the layout has recorded.
 */
import { createHash } from "node:crypto";
import type { Root } from "./drive-root.ts";
import { classifyDrive, type DriveFormat, formatAt, freshFormats } from "./format.ts";
import { formatRefusal, prepareDrive } from "./fresh-pool.ts";
import { type ClassifiedPool, type OpenPoolOptions, StartError } from "./open-pool.ts";
import { installFormat, tmpFormat } from "./use-drive.ts";

/** The version digit of a UUID with a custom layout (RFC 9562 §5.8). Random ids have a 4 there. */
const DERIVED_VERSION = "8";
const VERSION_AT = 14;

export interface NewPoolName {
  readonly deploymentId: string;
  /** The command-line argument, verbatim. */
  readonly argument: string;
  /** How many earlier pools had this argument. */
  readonly generation: number;
}

/** The format of the pool's first drive. Every node computes the same one. */
export function derivedFormat(name: NewPoolName, setCount: number, setSize: number): DriveFormat {
  let position = 0;
  const nextId = (): string => {
    const input = JSON.stringify([name.deploymentId, name.argument, name.generation, setSize, position]);
    position++;

    const hex = createHash("sha256").update(input).digest("hex");
    const groups = [hex.slice(0, 8), hex.slice(8, 12), DERIVED_VERSION + hex.slice(13, 16), `a${hex.slice(17, 20)}`];
    return [...groups, hex.slice(20, 32)].join("-");
  };
  return freshFormats(name.deploymentId, setCount, setSize, nextId)[0] as DriveFormat;
}

/** True if the format came from `derivedFormat`, so that the pool was empty when it was added. */
export function isDerived({ driveId }: DriveFormat): boolean {
  return driveId[VERSION_AT] === DERIVED_VERSION;
}

/** The drives of this node that have no format. */
export function ownEmptyDrives(roots: readonly Root[]): readonly Root[] {
  return roots.filter(({ remote, reading }) => remote == null && reading.kind === "unformatted");
}

/**
 * Formats this node's empty drives without flagging a rebuild, so the pool must never have accepted a write. Throws
 * StartError if `formatRefusal` objects, or if a drive cannot be written.
 */
export async function formatOwnDrives(
  options: Omit<OpenPoolOptions, "deploymentId">,
  roots: readonly Root[],
  reference: DriveFormat,
): Promise<void> {
  const empty = ownEmptyDrives(roots);
  const refusal = await formatRefusal(options, empty, roots.length);
  if (refusal !== null) throw new StartError(refusal.code, refusal.message);

  for (const root of empty) {
    const tmp = tmpFormat(options.rng, root.path);
    const why = await prepareDrive(options, { root, format: formatAt(reference, roots.indexOf(root)), tmp });
    if (why === null && (await root.disk.run(installFormat(root.path, tmp))).error === 0) continue;
    throw new StartError("NoAccess", `${root.endpoint} cannot be formatted: ${why ?? "the rename has failed"}`);
  }
}

/** Classifies the drives by a format that is known without a quorum of them. */
export function classifiedBy(roots: readonly Root[], reference: DriveFormat): ClassifiedPool {
  const drives = roots.map(({ reading }, position) => classifyDrive(reading, reference, position));
  return { kind: "classified", roots, verdict: { kind: "ready", reference, drives } };
}
