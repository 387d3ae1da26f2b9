/**
 * Opens the drives of a pool from its endpoints. Reads every format.json, formats a new pool, restores a replaced
 * drive's format, and refuses drives that do not belong. Every error message includes a remedy. A refused start leaves
 * all drives unchanged. Source: docs/internals/format.md §1.1, §1.4.
 */
import { present } from "#base/core/assert.ts";
import { OperatingError } from "#base/core/errors.ts";
import type { SharedDisk } from "#base/sys/disk.ts";
import { openDrivesText } from "#base/sys/open-folders.ts";
import { boxed } from "../files/group-syncs.ts";
import { whileResponsive } from "../files/while-responsive.ts";
import type { LocalDrive } from "../local/local-drive.ts";
import type { DriveRecord } from "./drive-identity.ts";
import { explainErrno, inspectRoot, type Root, type SlotFolder, unreadable } from "./drive-root.ts";
import { type Fault, faultText } from "./empty-slot.ts";
import {
  classifyFormats,
  type DriveFormat,
  type DriveVerdict,
  type FormatReading,
  type PoolVerdict,
} from "./format.ts";
import { type FreshDrive, finishFormats, formatRefusal, lostFormatRefusal, prepareFormats } from "./fresh-pool.ts";
import {
  canRebuild,
  type DriveDeps,
  type DriveOpenResult,
  installFormat,
  openFormattedDrive,
  refusalText,
  UNRESPONSIVE,
  unused,
  useDrive,
} from "./use-drive.ts";

/** A reason why the store cannot start. The message is written for the operator. */
export class StartError extends OperatingError<
  "SameDriveTwice" | "WrongDrive" | "NoQuorum" | "BadFormat" | "NoAccess" | "NotMounted" | "PoolAway" | "WrongLevel"
> {}

export interface OpenPoolOptions extends DriveDeps {
  /** The endpoints as the operator wrote them, and their absolute paths, in the same order. */
  readonly endpoints: readonly string[];
  readonly paths: readonly string[];
  readonly setSize: number;
  /** Takes the set size from the drives' formats, with `setSize` only as a fallback. Default: false. */
  readonly hasAnySetSize?: boolean;
  /** Never formats the pool. If all drives are empty, the pool counts as offline. Default: false. */
  readonly mustExist?: boolean;
  /** The deployment id of the first pool; null = this is the first. */
  readonly deploymentId: string | null;
  readonly disk: SharedDisk;
}

/** A drive's location and what was found there. */
export interface OpenedSlot extends SlotFolder {
  /** Null = the drive cannot be used now. */
  readonly drive: LocalDrive | null;
  /** The device number of its file system; -1 = unknown. */
  readonly device: number;
  /** Why the drive is not used; null = it is. */
  readonly fault: Fault | null;
  /** The drive's mount and hardware, or null if unknown. */
  readonly record: DriveRecord | null;
  /** Set if opening timed out but may still complete. A drive that opens late is closed again before this resolves. */
  readonly opening: Promise<void> | null;
}

export interface OpenedPool {
  readonly format: DriveFormat;
  /** Drives by position; null = the drive cannot be used now. */
  readonly drives: readonly (LocalDrive | null)[];
  readonly places: readonly OpenedSlot[];
  /** Positions of replaced drives whose rebuild has not finished. */
  readonly replaced: readonly number[];
}

/** A pool whose drives are all empty ("fresh"), or sufficiently agree on a format ("ready"). */
export interface ClassifiedPool {
  readonly kind: "classified";
  readonly roots: readonly Root[];
  readonly verdict: Extract<PoolVerdict, { readonly kind: "fresh" | "ready" }>;
}

/**
 * Reads and validates the drives of a pool. In a cluster, waits until enough of them are online. Throws StartError if
 * they do not form a pool.
 */
export async function inspectPool(options: Omit<OpenPoolOptions, "deploymentId">): Promise<ClassifiedPool> {
  for (;;) {
    const seen = await inspectOnce(options);
    if (seen.kind === "classified") return seen;
    if (options.others === undefined) {
      throw new StartError(
        "NoQuorum",
        `${seen.why}; bring more of the drives back and start again. Sets that are whole can be read with --read-only`,
      );
    }
    await options.others.wait(seen.why);
  }
}

/** A pool of which too few drives show a format. `why` tells the operator what is missing. */
export interface UnclassifiedPool {
  readonly kind: "unclassified";
  readonly roots: readonly Root[];
  readonly why: string;
}

export type PoolInspection = ClassifiedPool | UnclassifiedPool;

/**
 * Reads and classifies the drives of a pool, without waiting for more drives. The only write is to finish a format that
 * has already begun. Throws StartError if a drive is named twice, the formats contradict the arguments, or an empty
 * pool is unsafe to format.
 */
export async function inspectOnce(options: Omit<OpenPoolOptions, "deploymentId">): Promise<PoolInspection> {
  const roots = await inspectRoots(options);
  refuseDuplicateDrives(roots);
  if (await finishFormats(roots)) return await inspectOnce(options);

  const readings = roots.map((root) => root.reading);
  const verdict = classifyFormats(readings, setSizeOf(options, readings), options.isReadOnly);
  if (verdict.kind === "fatal") {
    throw new StartError(
      "BadFormat",
      `${options.endpoints[0]}…: ${verdict.reason}: pass the deployment's original arguments, with the drives in the same order`,
    );
  }

  if (verdict.kind === "fresh" && options.mustExist === true) {
    const why = `none of the drives ${options.endpoints[0]}… is formatted${problemsOf(roots)}`;
    return { kind: "unclassified", roots, why };
  }
  if (verdict.kind === "wait") return { kind: "unclassified", roots, why: `${verdict.reason}${problemsOf(roots)}` };

  if (verdict.kind === "fresh") await refuseUnsafeFormat(options, roots);
  return { kind: "classified", roots, verdict };
}

function setSizeOf(options: Omit<OpenPoolOptions, "deploymentId">, readings: readonly FormatReading[]): number {
  if (options.hasAnySetSize !== true) return options.setSize;

  const formats = readings.flatMap((reading) => (reading.kind === "format" ? [reading.format] : []));
  return formats.find(({ sets }) => sets.flat().length === readings.length)?.sets[0]?.length ?? options.setSize;
}

async function inspectRoots(options: Omit<OpenPoolOptions, "deploymentId">): Promise<readonly Root[]> {
  const placeAt = (i: number, known?: DriveFormat): SlotFolder => {
    const endpoint = options.endpoints[i] as string;
    const remote = options.others?.remote(endpoint, known) ?? null;
    return { endpoint, path: options.paths[i] as string, disk: options.disk.lane(), remote };
  };

  const own = await Promise.all(
    options.paths.map(async (path, i) => {
      const place = placeAt(i);
      if (place.remote !== null) return null;

      const isUnresponsive = options.owners?.isUnresponsive(path) === true;
      const inspected = isUnresponsive ? null : whileResponsive(place.disk, options.clock, inspectRoot(place));
      return (await inspected) ?? unreadable(place, { isUnresponsive: true });
    }),
  );

  // Remote drives are read last, so that peers need not send the parts of the format that this node already knows.
  const [known] = own.flatMap((root) => (root?.reading.kind === "format" ? [root.reading.format] : []));
  return await Promise.all(own.map((root, i) => root ?? inspectRoot(placeAt(i, known))));
}

/**
 * Opens the local drives of a pool, after formatting the pool if all drives are empty. Pass `seen` to reuse the result
 * of an inspection.
 *
 * An unusable drive of an existing pool is reported in the slot's `fault`. Throws StartError if the pool belongs to
 * another deployment or cannot be formatted, and as `inspectPool` does.
 */
export async function openPool(options: OpenPoolOptions, seen?: ClassifiedPool): Promise<OpenedPool> {
  let { roots, verdict } = seen ?? (await inspectPool(options));
  while (verdict.kind === "fresh") {
    const result = await formatPool(options, roots);
    if (result.kind === "formatted") return result.pool;
    if (options.others === undefined) throw new StartError("NoAccess", result.why);
    await options.others.wait(result.why);
    ({ roots, verdict } = await inspectPool(options));
  }

  const reference = verdict.reference;
  if (options.deploymentId !== null && options.deploymentId !== reference.deploymentId) {
    throw new StartError(
      "WrongDrive",
      `the drives ${options.endpoints[0]}… belong to deployment ${reference.deploymentId}, the first pool to ${options.deploymentId}: check the order and the paths of the arguments`,
    );
  }

  const used = await openDrives(options, roots, verdict.drives, roots.length / reference.sets.length);
  return toOpenedPool(options, reference, roots, used);
}

/**
 * Opens the drives of a formatted pool. Empty drives come last, because only the opened drives of their set show
 * whether the set can rebuild them.
 */
async function openDrives(
  options: OpenPoolOptions,
  roots: readonly Root[],
  verdicts: readonly DriveVerdict[],
  setSize: number,
): Promise<readonly OpenAttempt[]> {
  const used = new Array<OpenAttempt>(roots.length);
  const intactBySet = new Array<number>(roots.length / setSize).fill(0);
  const inOrder = [...verdicts.entries()].sort(([, a], [, b]) => Number(a.kind === "heal") - Number(b.kind === "heal"));

  for (const [position, verdict] of inOrder) {
    const root = present(roots[position], "a root for each verdict");
    const set = Math.floor(position / setSize);
    const intact = present(intactBySet[set], "the drive's set");

    const attempt = await openUnlessHung(options, root, verdict, canRebuild(intact, setSize));
    used[position] = attempt;
    if (verdict.kind === "accepted" && isIntact(root, attempt)) intactBySet[set] = intact + 1;
  }
  return used;
}

/** Returns whether a formatted drive can be a source for the rebuild of another drive. */
function isIntact({ remote, reading }: Root, { drive, isReplaced }: OpenAttempt): boolean {
  if (remote != null) return reading.kind === "format" && reading.isRebuilding !== true;
  return drive !== null && !isReplaced && !drive.hasDamagedLog;
}

interface OpenAttempt extends DriveOpenResult {
  readonly opening: Promise<void> | null;
}

function toOpenedPool(
  { warn }: Pick<DriveDeps, "warn">,
  format: DriveFormat,
  roots: readonly Root[],
  used: readonly OpenAttempt[],
): OpenedPool {
  const exposed = roots.filter((_, i) => used[i]?.hasOpenBuckets === true);
  if (exposed.length > 0) warn(openDrivesText(exposed.map(({ path }) => path)));

  const places = roots.map(({ endpoint, path, disk, remote = null }, i): OpenedSlot => {
    const { drive, device, fault, record, opening } = used[i] as OpenAttempt;
    return { endpoint, path, disk, remote, drive, device, fault, record, opening };
  });
  const replaced = [...used.keys()].filter((i) => used[i]?.drive !== null && used[i]?.isReplaced === true);
  return { format, drives: places.map(({ drive }) => drive), places, replaced };
}

/** Opens one drive. If it hangs, the pool starts without it, and a late success is closed again. */
async function openUnlessHung(
  options: OpenPoolOptions,
  root: Root,
  verdict: DriveVerdict,
  isRebuildable: boolean,
): Promise<OpenAttempt> {
  if (root.remote != null) {
    // The drive's own node logs this too. Log it here with both positions: the operator may have swapped the hosts.
    if (verdict.kind === "refused") {
      options.warn(`${root.endpoint} is not used: ${refusalText(root, verdict, options)}`);
    }
    return { ...unused(null), opening: null };
  }

  const opening = root.isUnresponsive
    ? null
    : useDrive(options, root, verdict, { endpoints: options.endpoints, isStarting: true, canRebuild: isRebuildable });
  const used = opening === null ? null : await whileResponsive(root.disk, options.clock, opening);

  const fault = used === null ? UNRESPONSIVE : used.fault;
  if (fault !== null) options.warn(faultText(root.endpoint, fault));
  if (used !== null) return { ...used, opening: null };

  const end = opening?.then(({ drive }) => drive?.close()) ?? null;
  return { ...unused(UNRESPONSIVE), opening: end };
}

/** Lists why drives could not be read, for the end of a message. */
function problemsOf(roots: readonly Root[]): string {
  const reasons = roots.flatMap((root) => {
    const why = problemOf(root);
    return why === null ? [] : [`${root.endpoint}: ${why}`];
  });
  return reasons.length === 0 ? "" : `; ${reasons.join("; ")}`;
}

function problemOf({ isUnresponsive, problem, reading, mount, directory, remote }: Root): string | null {
  if (reading.kind === "corrupt") return reading.reason;
  if (isUnresponsive) return "it is not responding";
  if (problem !== null) return problem;
  if (remote != null) return null; // only its own node knows its directory
  if (directory.kind === "missing") return "the directory does not exist: is the drive mounted?";
  return mount === "root" ? "it is empty and on the root file system: is the drive mounted?" : null;
}

/** Checks that no two endpoints lead to the same directory, and throws StartError otherwise. */
function refuseDuplicateDrives(roots: readonly Root[]): void {
  const seen = new Map<string, string>();
  for (const root of roots) {
    if (root.directory.kind !== "present") continue;

    const name = `${root.directory.device}:${root.directory.inode}`;
    const other = seen.get(name);
    if (other !== undefined) {
      const explanation = `${root.endpoint} and ${other} are the same directory: name each drive once`;
      throw new StartError("SameDriveTwice", explanation);
    }
    seen.set(name, root.endpoint);
  }
}

// ---- a fresh pool

/** Runs the checks of `fresh-pool.ts` on unformatted drives, and throws StartError if a check fails. */
async function refuseUnsafeFormat(
  deps: DriveDeps & { readonly setSize: number },
  roots: readonly Root[],
): Promise<void> {
  const refusal = await formatRefusal(deps, roots, roots.length);
  if (refusal !== null) throw new StartError(refusal.code, refusal.message);

  const why = await lostFormatRefusal(roots, deps.setSize);
  if (why !== null) throw new StartError("WrongDrive", why);
}

type FormatResult =
  { readonly kind: "formatted"; readonly pool: OpenedPool } | { readonly kind: "not-formatted"; readonly why: string };

/**
 * Formats and opens a new pool. The result is "not-formatted" if the first phase fails, or if another node owns the
 * first drive and so must format the pool. Throws StartError if the second phase fails.
 */
async function formatPool(options: OpenPoolOptions, roots: readonly Root[]): Promise<FormatResult> {
  const first = present(roots[0], "a first drive");
  if (first.remote != null) {
    return { kind: "not-formatted", why: `all drives are empty, and the node of ${first.endpoint} formats them` };
  }

  const prepared = await prepareFormats(options, roots);
  if (prepared.kind === "failed") return { kind: "not-formatted", why: prepared.why };

  const used: OpenAttempt[] = [];
  for (const one of prepared.drives) used.push(await openFresh(options, one));

  const { format } = present(prepared.drives[0], "a first drive");
  return { kind: "formatted", pool: toOpenedPool(options, format, roots, used) };
}

/** Renames a prepared format into place, and opens the drive. Throws StartError if either step fails. */
async function openFresh(options: OpenPoolOptions, { root, format, tmp }: FreshDrive): Promise<OpenAttempt> {
  if (root.remote != null) return { ...unused(null), opening: null }; // its own node renames the format into place

  const finish = async (): Promise<DriveOpenResult> => {
    const { error } = await root.disk.run(installFormat(root.path, tmp));
    if (error !== 0) return unused(await explainErrno(root, error));

    const current = root.directory.kind === "present" ? root : await inspectRoot(root);
    if (current.directory.kind !== "present") return unused(current.problem ?? "it is gone");
    return await openFormattedDrive(options, current, format, false);
  };

  const opened = await whileResponsive(root.disk, options.clock, finish().then(boxed));
  const why = opened === null ? "it is not responding" : (opened.value.fault?.reason ?? null);
  if (opened === null || why !== null) throw new StartError("NoAccess", `${root.endpoint} cannot be formatted: ${why}`);
  return { ...opened.value, opening: null };
}
