/**
 * The last part of `sherd plan`: who owns the drives, what startup would do with them, and whether a MinIO deployment
 * can be taken over. Writes nothing.
 */
import type { Codec } from "#base/codec/native.ts";
import type { FoundDrive } from "#base/sys/drive-facts.ts";
import { processOwner } from "#base/sys/file-errors.ts";
import type { TrustStore } from "#base/sys/net/trust-store.ts";
import { openDrivesText, shortPaths } from "#base/sys/open-folders.ts";
import type { Rng } from "#base/sys/rng.ts";
import { ConfigSeal } from "#domain/iam/config-seal.ts";
import { PasswordEnvelope } from "#domain/iam/password-envelope.ts";
import { type KmsOptions, openKms } from "#domain/kms/open-kms.ts";
import type { ReadOnlyFiles } from "#store/erasure/read/peek-document.ts";
import { peekFormats } from "#store/erasure/read/peek-formats.ts";
import type { PlannedSettings } from "./plan-settings.ts";
import { type Advice, adviseTakeover } from "./takeover-advice.ts";

export interface PlannedPool {
  /** The argument of the command line. */
  readonly argument: string;
  /** Absolute paths in the order of the endpoints. */
  readonly drives: readonly string[];
  readonly setSize: number;
}

export interface PlanDeps {
  readonly codec: Codec;
  readonly rng: Rng;
  readonly trust: TrustStore;
  readonly files: ReadOnlyFiles;
  readonly inspect: (path: string) => FoundDrive;
  /** Returns why startup would not format these unformatted drives, or null if it would. */
  readonly whyNotFormatted: (drives: readonly string[]) => Promise<string | null>;
  readonly settings: PlannedSettings;
  readonly onProgress?: (done: number, total: number) => void;
  readonly options: KmsOptions & {
    readonly rootUser: string;
    readonly rootPassword: string;
    readonly acceptLoss: boolean;
  };
}

export interface PlanAdvice {
  readonly text: string;
  readonly isPossible: boolean;
}

export async function planAdvice(pools: readonly PlannedPool[], deps: PlanDeps): Promise<PlanAdvice> {
  const found = pools.flatMap(({ drives }) => drives).map((path) => ({ path, ...deps.inspect(path) }));
  const notes = [...ownersOf(found), ...openOf(found)];
  const obstacles = problemsOf(found);
  if (obstacles.length > 0) return advice(notes, obstacles, false);

  const assessed = pools.map(({ drives, setSize }) =>
    peekFormats(deps.files, drives, setSize, deps.options.acceptLoss),
  );
  for (const { notes: more, obstacle } of assessed) {
    notes.push(...more);
    if (obstacle !== null) obstacles.push(obstacle);
  }
  const deployments = new Set(assessed.flatMap(({ deploymentId }) => (deploymentId === null ? [] : [deploymentId])));
  if (deployments.size > 1) obstacles.push("the pools belong to different deployments");

  const isNew = assessed.every((pool) => pool.isNew);
  const refused = isNew ? await deps.whyNotFormatted(found.map(({ path }) => path)) : null;
  if (refused !== null) obstacles.push(refused);

  const ofNewPools = pools.flatMap(({ drives }, i) => (assessed[i]?.isNew === true ? drives : []));
  if (obstacles.length === 0) notes.push(...onRootOf(found.filter(({ path }) => ofNewPools.includes(path))));
  if (obstacles.length > 0 || isNew) return advice(notes, obstacles, isNew);

  const takeover = await adviseOnDeployment(pools, deps);
  return advice([...notes, ...takeover.notes], takeover.obstacles, false);
}

/** Opens the keys that the settings name, and reads the deployment with them. */
async function adviseOnDeployment(pools: readonly PlannedPool[], deps: PlanDeps): Promise<Advice> {
  const { codec, rng, trust, files, options, settings, onProgress = () => undefined } = deps;
  const { rootUser, rootPassword } = options;
  const kms = await openKms(options, { codec, rng, trust });
  const seal = new ConfigSeal({ codec, rng, kms, envelope: new PasswordEnvelope(codec, rng), rootUser, rootPassword });

  const sets = pools.flatMap(({ drives, setSize }) =>
    Array.from({ length: drives.length / setSize }, (_, i) => drives.slice(i * setSize, (i + 1) * setSize)),
  );
  const poolArguments = pools.map(({ argument }) => argument);
  return await adviseTakeover({ codec, files, sets, kms, seal, rootUser, settings, poolArguments, onProgress });
}

/** Returns a note on the drives that startup would create on the root file system, where a mount may be missing. */
export function onRootOf(drives: readonly (FoundDrive & { readonly path: string })[]): string[] {
  const paths = drives.filter(({ state, isOnRoot }) => state === "not there" && isOnRoot).map(({ path }) => path);
  if (paths.length === 0) return [];
  return [`${shortPaths(paths)} would be created on the root file system: to use disks, mount them there first`];
}

/** Returns one line per problem, listing the drives that have it. */
function problemsOf(drives: readonly (FoundDrive & { readonly path: string })[]): string[] {
  const problems = new Set(drives.flatMap(({ problem }) => (problem === null ? [] : [problem])));
  return [...problems].map((problem) => {
    const paths = drives.filter((drive) => drive.problem === problem).map(({ path }) => path);
    return `${shortPaths(paths)}: ${problem}`;
  });
}

function ownersOf(drives: readonly FoundDrive[]): string[] {
  const owners = [...new Set(drives.flatMap(({ owner }) => (owner === null ? [] : [owner])))];
  if (owners.length === 0) return [];
  const us = processOwner();
  const userOf = (owner: string): string | undefined => owner.split(":")[0];
  const other = owners.map(userOf).includes(userOf(us)) ? "" : `: run the server as this user, and not as ${us}`;
  return [`the drives belong to ${owners.join(" and ")} (user:group)${other}`];
}

/** Returns what other users of the machine can read on the drives. */
function openOf(drives: readonly (FoundDrive & { readonly path: string })[]): string[] {
  const keys = drives.filter(({ hasOpenKeys }) => hasOpenKeys).map(({ path }) => path);
  const buckets = drives.filter((drive) => drive.hasOpenBuckets).map(({ path }) => path);
  const closed =
    `other users of this machine can read keys and passwords in .minio.sys on ${shortPaths(keys)}: ` +
    "startup will restrict access. New objects will be private too, so run file backups as the server's user or as root";
  return [...(keys.length > 0 ? [closed] : []), ...(buckets.length > 0 ? [openDrivesText(buckets)] : [])];
}

function advice(notes: readonly string[], obstacles: readonly string[], isNew: boolean): PlanAdvice {
  const isPossible = obstacles.length === 0;
  const approval = isNew ? "new drives: they will be formatted at startup" : "can be taken over";
  const refusal = isNew ? "startup would reject these drives:" : "cannot be taken over as it is:";
  const last = isPossible ? [approval] : [refusal, ...obstacles.map((why) => `  ${why}`)];
  return { text: `${[...notes, ...last].join("\n")}\n`, isPossible };
}
