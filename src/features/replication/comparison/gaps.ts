/** Finds what a target lacks of one key, from the two listings and the target's lifecycle rules. It is pure. */
import type { LifecycleRule } from "#domain/bucket/lifecycle.ts";
import { type PlannedVersion, planKey } from "#domain/bucket/lifecycle-plan.ts";
import type { ListedKey, ListedVersion } from "#store/erasure/store.ts";
import { identityOf, type RangeRow, tagsDigest } from "./key-range.ts";

/** Bounds the plans that are made for a key with thousands of versions. */
const EARLIER_STATES_MAX = 8;

export interface Gap {
  readonly key: string;
  readonly version: ListedVersion;
  /** "expired": the target lacks the version, and its lifecycle rules remove it. "tags": it has it with other tags. */
  readonly kind: "missing" | "expired" | "tags";
}

export interface TargetRules {
  readonly lifecycle: readonly LifecycleRule[];
  /** By the target's clock, in ms since 1970. */
  readonly nowMs: number;
}

/**
 * Returns the versions of a key that the target lacks or has with other tags. `rows` are the target's versions. A
 * version that only the target has is not a gap.
 */
export function gapsOf({ key, versions }: ListedKey, rows: readonly RangeRow[], rules: TargetRules): Gap[] {
  // The target's rules would expire a placeholder because of its date, and so hide that the key is unreadable.
  const [latest] = versions;
  if (latest?.isPlaceholder === true) return [{ key, version: latest, kind: "missing" }];

  const theirs = new Map(rows.map((row) => [row.id, row]));

  // A folder has one version, which a later write on any site replaces.
  const isReplaced = ({ versionId, modTimeMs }: ListedVersion): boolean =>
    key.endsWith("/") && versionId === "null" && rows.some((row) => row.modTimeMs > modTimeMs);
  const absent = versions.filter((version) => !theirs.has(identityOf(version)) && !isReplaced(version));
  const expired = removedByRules(key, historyOf(versions, rows), new Set(absent), rules);

  const retagged = versions.filter((version) => {
    const row = theirs.get(identityOf(version));
    return row !== undefined && row.tags !== tagsDigest(version.tagging);
  });

  return [
    ...absent.map((version): Gap => ({ key, version, kind: expired.has(version) ? "expired" : "missing" })),
    ...retagged.map((version): Gap => ({ key, version, kind: "tags" })),
  ];
}

/** The versions that the target would have if it had removed none, newest first. */
function historyOf(versions: readonly ListedVersion[], rows: readonly RangeRow[]): PlannedVersion[] {
  const ours = new Set(versions.map(identityOf));
  const onlyTheirs = rows.filter(({ id }) => !ours.has(id)).map((row) => ({ ...row, versionId: row.id, tagging: "" }));
  return [...versions, ...onlyTheirs].sort((a, b) => b.modTimeMs - a.modTimeMs);
}

/**
 * Returns the versions that the target's lifecycle rules may have removed. The rules may have removed a version before
 * a newer one was written, which hides why it was due. So they are also applied to the key as it was when the newest of
 * a run of absent versions was current.
 */
function removedByRules(
  key: string,
  history: readonly PlannedVersion[],
  absent: ReadonlySet<PlannedVersion>,
  rules: TargetRules,
): Set<PlannedVersion> {
  if (absent.size === 0 || rules.lifecycle.length === 0) return new Set();

  const isAbsent = history.map((version) => absent.has(version));
  const runStarts = [...history.keys()].filter((at) => at > 0 && isAbsent[at] && !isAbsent[at - 1]);
  const states = [0, ...runStarts.slice(0, EARLIER_STATES_MAX)].map((from) => history.slice(from));
  return new Set(states.flatMap((state) => removalsIn(key, state, rules)));
}

function removalsIn(key: string, versions: readonly PlannedVersion[], rules: TargetRules): PlannedVersion[] {
  const { steps } = planKey(rules.lifecycle, key, versions, rules.nowMs);
  const expiry = steps.find(({ action }) => action === "expire");
  if (expiry === undefined || key.endsWith("/")) return steps.map(({ version }) => version);

  // An expiry only adds a delete marker, which may be gone as well. What was removed below it depends on other rules.
  const marker = { ...expiry.version, versionId: "", isDeleteMarker: true };
  return removalsIn(key, [marker, ...versions], rules);
}
