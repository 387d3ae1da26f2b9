/**
 * The batch job `expire` removes versions permanently. The key index only suggests keys: each commit matches the rules
 * again under the key's lock, so a key that was written, tagged or locked meanwhile is evaluated as it is now.
 */

import { assert } from "#base/core/assert.ts";
import { isProtected } from "#domain/bucket/object-lock.ts";
import { actualSize, modTimeMs } from "#domain/object/context/version-info.ts";
import { isPlaceholder, type StoredVersion } from "#store/erasure/store.ts";
import type { ExpireDefinition, ExpireRule } from "./definition.ts";
import { isInTime } from "./selection.ts";
import type { Task, TaskContext, VersionCounter } from "./task.ts";

/** Bounds the record in the commit log, which names the data directory of each version. */
const VERSIONS_A_COMMIT_MAX = 1000;

interface Latest {
  readonly isDeleteMarker: boolean;
  readonly modTimeMs: number;
  readonly sizeBytes: number;
}

/** Returns the task of an expire job. */
export function expireTask(context: TaskContext, { prefix, rules }: ExpireDefinition): Task {
  context.owner.requireListing(prefix);

  return async function* (cursor) {
    for await (const entry of context.owner.keys(prefix, cursor)) {
      const { key, versions } = entry;
      const mayMatch = (rule: ExpireRule): boolean =>
        versions.length > rule.purge.retainVersions && matchesListed(context, rule, key, versions[0] as Latest);
      const mayBeDue = !isPlaceholder(entry) && rules.some(mayMatch);
      yield { key, visit: mayBeDue ? (outcome) => expire(context, rules, key, outcome) : null };
    }
  };
}

/** Checks the conditions that the key index can answer. */
function matchesListed({ record }: TaskContext, rule: ExpireRule, key: string, latest: Latest): boolean {
  if (latest.isDeleteMarker !== (rule.type === "deleted") || !rule.name.matches(key)) return false;

  const { lessThan, greaterThan } = rule.size;
  if (lessThan && latest.sizeBytes >= lessThan) return false;
  if (greaterThan && latest.sizeBytes <= greaterThan) return false;
  return latest.modTimeMs <= record.startedMs && isInTime(rule, record, latest.modTimeMs);
}

/** The versions that the first matching rule removes, oldest first. */
function dueVersions(context: TaskContext, rules: readonly ExpireRule[], key: string, all: readonly StoredVersion[]) {
  const versions = all.filter(({ isPurged }) => !isPurged);
  const [latest] = versions;
  if (latest === undefined) return [];

  const listed = { isDeleteMarker: latest.isDeleteMarker, modTimeMs: modTimeMs(latest), sizeBytes: actualSize(latest) };
  const rule = rules.find(
    (one) => matchesListed(context, one, key, listed) && context.owner.hasLabels(one, "every", key, latest),
  );
  return rule === undefined ? [] : versions.slice(rule.purge.retainVersions).reverse();
}

/**
 * Removes the due versions of a key. The latest version goes last and alone, and stays if an older one does. So no
 * older version is ever uncovered.
 */
async function expire(
  context: TaskContext,
  rules: readonly ExpireRule[],
  key: string,
  outcome: VersionCounter,
): Promise<void> {
  const isLocked = ({ metaUsr }: StoredVersion): boolean => isProtected(metaUsr, context.objects.time.nowMs(), false);

  for (;;) {
    let due: readonly StoredVersion[] = [];
    const removedIds = await context.owner.remove(key, (all, mayDelete) => {
      due = dueVersions(context, rules, key, all);
      const candidates = due.length === 1 ? due : due.filter(({ isLatest }) => !isLatest);
      const free = candidates.values().filter((version) => !isLocked(version) && mayDelete(version));

      const chosen = free.take(VERSIONS_A_COMMIT_MAX).toArray();
      assert(chosen.length === 1 || !chosen.some(({ isLatest }) => isLatest), "the latest version is removed alone");
      return chosen;
    });

    if (removedIds.length === 0) {
      const reason = due.some(isLocked)
        ? "a version is under retention or legal hold"
        : "the job's owner is not allowed to delete a version";
      for (const { versionId, isDeleteMarker } of due) outcome.failed(versionId, { isDeleteMarker }, reason);
      return;
    }

    const removed = new Set(removedIds);
    for (const { versionId, isDeleteMarker } of due) {
      if (removed.has(versionId)) outcome.done(versionId, { isDeleteMarker });
    }
    if (removed.size === due.length) return;
  }
}
