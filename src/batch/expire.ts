/**
 * The batch job `expire` removes versions permanently. The key index only suggests keys: each commit matches the rules
 * again under the key's lock, so a key that was written, tagged or locked meanwhile is evaluated as it is now.
 */
import { isProtected } from "../bucket/object-lock.ts";
import type { StoredVersion } from "../erasure/store.ts";
import { bucketOf } from "../object/context/context.ts";
import { actualSize, modTimeMs, TAGGING_KEY } from "../object/context/version-info.ts";
import { VersionWrite } from "../object/write-version.ts";
import type { ExpireDefinition, ExpireRule } from "./definition.ts";
import { hasLabels, isInTime, localKeys, type Outcome, type Task, type TaskContext } from "./task.ts";

/** Bounds the record in the commit log, which names the data directory of each version. */
const VERSIONS_A_COMMIT_MAX = 1000;

interface Latest {
  readonly isDeleteMarker: boolean;
  readonly modTimeMs: number;
  readonly sizeBytes: number;
}

/** Returns the task of an expire job. */
export function expireTask(context: TaskContext, { prefix, rules }: ExpireDefinition): Task {
  return async function* (cursor) {
    for await (const { key, versions } of localKeys(context, prefix, cursor)) {
      const mayMatch = (rule: ExpireRule): boolean =>
        versions.length > rule.purge.retainVersions && matchesListed(context, rule, key, versions[0] as Latest);
      yield { key, visit: rules.some(mayMatch) ? (outcome) => expire(context, rules, key, outcome) : null };
    }
  };
}

/** Checks the conditions that the key index can answer. */
function matchesListed({ record }: TaskContext, rule: ExpireRule, key: string, latest: Latest): boolean {
  const { lessThan, greaterThan } = rule.size;
  if (latest.isDeleteMarker !== (rule.type === "deleted") || !rule.name.matches(key)) return false;
  if ((lessThan && latest.sizeBytes >= lessThan) || (greaterThan && latest.sizeBytes <= greaterThan)) return false;
  return isInTime(rule, record, latest.modTimeMs);
}

/** The versions that the first matching rule removes, oldest first. */
function dueVersions(context: TaskContext, rules: readonly ExpireRule[], key: string, all: readonly StoredVersion[]) {
  const versions = all.filter(({ isPurged }) => !isPurged);
  const [latest] = versions;
  if (latest === undefined) return [];
  const listed = { isDeleteMarker: latest.isDeleteMarker, modTimeMs: modTimeMs(latest), sizeBytes: actualSize(latest) };
  const labels = { tagging: latest.metaUsr.get(TAGGING_KEY) ?? "", metadata: latest.metaUsr };
  const rule = rules.find((one) => matchesListed(context, one, key, listed) && hasLabels(one, "every", labels));
  return rule === undefined ? [] : versions.slice(rule.purge.retainVersions).reverse();
}

/** The latest version goes last and alone, and stays if an older one does. So no older version is ever uncovered. */
async function expire(
  context: TaskContext,
  rules: readonly ExpireRule[],
  key: string,
  outcome: Outcome,
): Promise<void> {
  const { objects, record } = context;
  for (;;) {
    const target = { bucket: record.bucket, key, by: context.callerFor("s3:DeleteObjectVersion", key) };
    const write = new VersionWrite(objects, await bucketOf(objects, record.bucket), target);
    let due: readonly StoredVersion[] = [];
    const change = await write.commit("latest", (_, versionOf) => {
      due = dueVersions(context, rules, key, versionOf.all());
      const free = due.filter(({ metaUsr }) => !isProtected(metaUsr, objects.time.nowMs(), false));
      const older = free.filter(({ isLatest }) => !isLatest).map(({ versionId }) => versionId);
      if (older.length > 0) return { kind: "delete-versions", versionIds: older.slice(0, VERSIONS_A_COMMIT_MAX) };
      return due.length === 1 && free[0] !== undefined
        ? { kind: "delete-version", versionId: free[0].versionId }
        : null;
    });
    if (change === null) {
      for (const { versionId, isDeleteMarker } of due)
        outcome.failed(versionId, { isDeleteMarker }, "a version is under retention or legal hold");
      return;
    }
    const removed = new Set(change.after.removed ?? [change.after.versionId]);
    for (const { versionId, isDeleteMarker } of due)
      if (removed.has(versionId)) outcome.done(versionId, { isDeleteMarker });
    if (removed.size === due.length) return;
  }
}
