/** Bugs in the rules by which sites converge, for the simulator of several sites. MinIO has several of them. */
import type { Mutant } from "./mutants.ts";

const META = "src/domain/object/context/replication-meta.ts";
const RULES = "src/domain/object/context/replica-rules.ts";
const CHANGES = "src/domain/object/replica/replica-changes.ts";
const DISPLACE = "src/domain/object/displace-null.ts";
const LATE = "src/features/replication/late-versions.ts";
const SCAN = "src/features/replication/backfill-scan.ts";
const PENDING_STATUS = "src/features/replication/pending-status.ts";

function mutant(name: string, file: string, find: string, replace: string, test: string): Mutant {
  return { name: `sites: ${name}`, file, find, replace, by: "test/sim/sites/convergence.test.ts", test };
}

function nullMutant(...parts: Parameters<typeof mutant>): Mutant {
  return { ...mutant(...parts), by: "test/sim/sites/null-versions.slow.ts" };
}

function revocationMutant(name: string, file: string, find: string, replace: string): Mutant {
  return { ...mutant(name, file, find, replace, "revocation wins"), by: "test/sim/sites/revocation.test.ts" };
}

function lifecycleMutant(...parts: Parameters<typeof mutant>): Mutant {
  return { ...mutant(...parts), by: "test/sim/sites/lifecycle.slow.ts" };
}

/** A bug that users have met. The random runs over whole deployments must find it by themselves. */
function fieldMutant(name: string, file: string, find: string, replace: string): Mutant {
  return { ...mutant(name, file, find, replace, ""), by: "test/sim/sites/promises.slow.ts" };
}

function policyMutant(name: string, file: string, find: string, replace: string): Mutant {
  return { ...mutant(name, file, find, replace, "locks a user out"), by: "test/sim/sites/bucket-policy.slow.ts" };
}

export const SITE_MUTANTS: readonly Mutant[] = [
  policyMutant(
    "the later policy of a bucket wins",
    "src/domain/object/buckets.ts",
    'revokes ? ctx.rng.uuid() : ""',
    '""',
  ),
  policyMutant(
    "a concurrent change keeps a bucket's policy out",
    "src/features/sites/bucket-records.ts",
    "if (mustReset || revokes) return;",
    "if (mustReset) return;",
  ),
  revocationMutant(
    "the last writer wins over a revocation",
    "src/features/sites/records.ts",
    "if (revokedMsOf(one) !== revokedMsOf(other)) return revokedMsOf(one) > revokedMsOf(other);",
    "",
  ),
  revocationMutant(
    "a user's own change counts as a revocation",
    "src/domain/iam/iam-change.ts",
    'isOwnChange ? "none" : lossOf(before, after)',
    "lossOf(before, after)",
  ),
  revocationMutant(
    "a concurrent change keeps a revocation out",
    "src/features/sites/iam-records.ts",
    "!isOverridden && !areEqual",
    "!areEqual",
  ),
  mutant(
    "COMPLETED is recorded without comparing",
    "src/features/replication/delivery.ts",
    "if (!isStillDue(version, sentVersion, arn)) return;",
    "",
    "while its version is being sent",
  ),
  mutant(
    "a put that finds its version there loses the settings",
    "src/base/remote/replica-target.ts",
    "const result = await this.put(replica, content, options);",
    "const none = { tags: null, retention: null, legalHold: null };\n const result = await this.put({ ...replica, settings: none }, content, options);\n if (result) return result;",
    "a late put",
  ),
  mutant(
    "a new version may be older than a replica",
    "src/store/erasure/write/change-version.ts",
    "return modTimeNs !== undefined && modTimeNs > above ? modTimeNs : above;",
    "return above;",
    "is the latest",
  ),
  mutant(
    "times from the future are accepted",
    "src/api/s3/call/replica.ts",
    "aheadNs <= AHEAD_NS_MAX",
    "true",
    "far ahead",
  ),
  mutant(
    "a changed setting takes the clock's time",
    META,
    "nowNs > timeNs ? nowNs : timeNs + 1n",
    "nowNs",
    "tags replace those",
  ),
  mutant(
    "of equal times the last arrival wins",
    META,
    "if (text === otherText) return one.timeNs > other.timeNs;",
    "if (text !== undefined) return true;",
    "with the same time",
  ),
  mutant(
    "retention is ordered by time alone",
    META,
    'name === "retention" && mode === "COMPLIANCE"',
    "false",
    "shorter retention",
  ),
  mutant(
    "a tombstone has no grace period",
    "src/features/replication/queue-handlers.ts",
    "TOMBSTONE_GRACE_NS = 3_600_000_000_000n",
    "TOMBSTONE_GRACE_NS = 0n",
    "a late copy",
  ),
  mutant(
    "a received purge is not sent on",
    PENDING_STATUS,
    'origin === "replica" && isTombstone(change)',
    "false",
    "purge is forwarded",
  ),
  mutant(
    "a repeated purge is sent on again",
    CHANGES,
    "held?.isPurged === true && !isNew(id, held)",
    "false",
    "do not echo",
  ),
  mutant(
    "a purge does not say when the hold ended",
    PENDING_STATUS,
    "const holdTimeNs = timeOf(version.metaSys, SETTINGS.legalHold.timeKey);",
    "const holdTimeNs = null;",
    "lifting a hold",
  ),
  mutant(
    "a refused purge is never retried",
    "src/features/replication/status-edits.ts",
    "+ RETRY_FAILED_NS <= nowNs",
    "< 0n",
    "fails against",
  ),
  mutant(
    "a purge removes a newer null version",
    CHANGES,
    "versionId === NULL_VERSION && held.modTimeNs > modTimeNs",
    "false",
    "spares a newer",
  ),
  mutant(
    "received settings are sent on",
    PENDING_STATUS,
    'if (origin === "client") return rules;',
    'if (origin === "client" || change.kind === "patch") return rules;',
    "do not echo",
  ),
  mutant(
    "the last arrival of a setting wins",
    RULES,
    "if (!outranks(name, setting, settingOf(held, name))) continue;",
    "",
    "older tags",
  ),
  mutant(
    "the last arrival of a null version wins",
    RULES,
    "held.modTimeNs < modTimeNs",
    "held.modTimeNs !== modTimeNs",
    "two null versions",
  ),
  nullMutant(
    "a newer null version destroys the older one",
    DISPLACE,
    "throw new NotDisplaced(null);",
    "return;",
    "three sites",
  ),
  nullMutant("a copy misses later changes", DISPLACE, "catchUp(ctx, held, copy)", "null", "a tag between"),
  nullMutant(
    "a purge removes an older null version",
    CHANGES,
    "keepsNull && isNew(id, held)",
    "false",
    "spares the other",
  ),
  mutant("a marker that comes again is removed", CHANGES, "if (isRepeated)", "if (false)", "arrives twice"),
  fieldMutant("a scan queues lifecycle's markers", SCAN, "if (isExpiryMarker(version)) return false;", ""),
  fieldMutant("a lone marker is removed at once", LATE, "if (!isClientMarker(version)) return false;", "return false;"),
  fieldMutant(
    "a removal ignores the versions of other sites",
    "src/features/sites/bucket-removals.ts",
    'answer.kind === "answered" && answer.hasData',
    "false",
  ),
  fieldMutant(
    "a bucket is only its name",
    "src/features/sites/site-group.ts",
    "return generationAfter(await this.recordsOf(BUCKET_PREFIX + name));",
    "return 0;",
  ),
  fieldMutant(
    "a revocation is a change like any other",
    "src/features/sites/records.ts",
    "revokedMsOf(one) !== revokedMsOf(other)",
    "false",
  ),
  lifecycleMutant(
    "MinIO's markers all count as a client's",
    SCAN,
    "bucket.lifecycle.length === 0",
    "true",
    "MinIO made",
  ),
  lifecycleMutant(
    "the purge of lifecycle's marker is sent",
    PENDING_STATUS,
    " || isExpiryMarker(version)",
    "",
    "an edit",
  ),
  lifecycleMutant(
    "an expiry hides a newer version",
    "src/domain/object/lift-expiry.ts",
    "hasHadLifecycle &&",
    "false &&",
    "newer",
  ),
  lifecycleMutant(
    "the backlog of peers is ignored",
    LATE,
    "ruleCache.receivedUntilMs(bucket)",
    "Infinity",
    "is kept as",
  ),
  lifecycleMutant("no marker is sent ahead", LATE, "isNext ? null : marker", "null", "sent ahead"),
  lifecycleMutant("a late marker is not sent on", LATE, "!isFresh(markerNs, nowNs)", "false", "sent after"),
  mutant("a purge ignores locks", RULES, "return isProtected(locks, nowMs, true);", "return false;", "fails against"),
  mutant(
    "a received purge leaves no tombstone",
    CHANGES,
    'if (bucket.versioning.status === "") return held',
    "if (bucket) return held",
    "a late copy",
  ),
];
