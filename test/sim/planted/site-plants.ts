/** Bugs in the rules by which sites converge, for the simulator of several sites. MinIO has several of them. */
import type { Plant } from "./plants.ts";

const META = "src/domain/object/context/replication-meta.ts";
const RULES = "src/domain/object/context/replica-rules.ts";
const CHANGES = "src/domain/object/replica/replica-changes.ts";
const DISPLACE = "src/domain/object/displace-null.ts";
const LATE = "src/features/replication/late-versions.ts";
const SCAN = "src/features/replication/backfill-scan.ts";
const PENDING_STATUS = "src/features/replication/pending-status.ts";

function plant(name: string, file: string, find: string, replace: string, test: string): Plant {
  return { name: `sites: ${name}`, file, find, replace, by: "test/sim/sites/convergence.test.ts", test };
}

function nullPlant(...parts: Parameters<typeof plant>): Plant {
  return { ...plant(...parts), by: "test/sim/sites/null-versions.test.ts" };
}

function revocationPlant(name: string, file: string, find: string, replace: string): Plant {
  return { ...plant(name, file, find, replace, "revocation wins"), by: "test/sim/sites/revocation.test.ts" };
}

function lifecyclePlant(...parts: Parameters<typeof plant>): Plant {
  return { ...plant(...parts), by: "test/sim/sites/lifecycle.test.ts" };
}

/** A bug that users have met. The random runs over whole deployments must find it by themselves. */
function fieldPlant(name: string, file: string, find: string, replace: string): Plant {
  return { ...plant(name, file, find, replace, ""), by: "test/sim/sites/promises.test.ts" };
}

function policyPlant(name: string, file: string, find: string, replace: string): Plant {
  return { ...plant(name, file, find, replace, "locks a user out"), by: "test/sim/sites/bucket-policy.test.ts" };
}

export const SITE_PLANTS: readonly Plant[] = [
  policyPlant(
    "the later policy of a bucket wins",
    "src/domain/object/buckets.ts",
    'revokes ? ctx.rng.uuid() : ""',
    '""',
  ),
  policyPlant(
    "a concurrent change keeps a bucket's policy out",
    "src/features/sites/bucket-records.ts",
    "bucket !== null && overrides !== undefined",
    "false",
  ),
  revocationPlant(
    "the last writer wins over a revocation",
    "src/features/sites/records.ts",
    "if (revokedMsOf(one) !== revokedMsOf(other)) return revokedMsOf(one) > revokedMsOf(other);",
    "",
  ),
  revocationPlant(
    "a user's own change counts as a revocation",
    "src/domain/iam/iam-change.ts",
    'isOwnChange ? "none" : lossOf(before, after)',
    "lossOf(before, after)",
  ),
  revocationPlant(
    "a concurrent change keeps a revocation out",
    "src/features/sites/iam-records.ts",
    "!isOverridden && !areEqual",
    "!areEqual",
  ),
  plant(
    "COMPLETED is recorded without comparing",
    "src/features/replication/delivery.ts",
    "if (!isStillDue(version, sentVersion, arn)) return;",
    "",
    "while its version is being sent",
  ),
  plant(
    "a put that finds its version there loses the settings",
    "src/base/remote/replica-target.ts",
    "const result = await this.put(replica, content, options);",
    "const none = { tags: null, retention: null, legalHold: null };\n const result = await this.put({ ...replica, settings: none }, content, options);\n if (result) return result;",
    "a late put",
  ),
  plant(
    "a new version may be older than a replica",
    "src/store/erasure/write/change-version.ts",
    "return modTimeNs !== undefined && modTimeNs > above ? modTimeNs : above;",
    "return above;",
    "is the latest",
  ),
  plant(
    "times from the future are accepted",
    "src/api/s3/call/replica.ts",
    "aheadNs <= AHEAD_NS_MAX",
    "true",
    "far ahead",
  ),
  plant(
    "a changed setting takes the clock's time",
    META,
    "nowNs > timeNs ? nowNs : timeNs + 1n",
    "nowNs",
    "tags replace those",
  ),
  plant(
    "of equal times the last arrival wins",
    META,
    "if (text === otherText) return one.timeNs > other.timeNs;",
    "if (text !== undefined) return true;",
    "with the same time",
  ),
  plant(
    "retention is ordered by time alone",
    META,
    'name === "retention" && mode === "COMPLIANCE"',
    "false",
    "shorter retention",
  ),
  plant(
    "a tombstone has no grace period",
    "src/features/replication/queue-handlers.ts",
    "TOMBSTONE_GRACE_NS = 3_600_000_000_000n",
    "TOMBSTONE_GRACE_NS = 0n",
    "a late copy",
  ),
  plant(
    "a received purge is not sent on",
    PENDING_STATUS,
    'origin === "replica" && isTombstone(change)',
    "false",
    "purge is forwarded",
  ),
  plant(
    "a repeated purge is sent on again",
    CHANGES,
    "held?.isPurged === true && !isNew(id, held)",
    "false",
    "do not echo",
  ),
  plant(
    "a purge does not say when the hold ended",
    PENDING_STATUS,
    "const holdTimeNs = timeOf(version.metaSys, SETTINGS.legalHold.timeKey);",
    "const holdTimeNs = null;",
    "lifting a hold",
  ),
  plant(
    "a refused purge is never retried",
    "src/features/replication/status-edits.ts",
    "+ RETRY_FAILED_NS <= nowNs",
    "< 0n",
    "fails against",
  ),
  plant(
    "a purge removes a newer null version",
    CHANGES,
    "versionId === NULL_VERSION && held.modTimeNs > modTimeNs",
    "false",
    "spares a newer",
  ),
  plant(
    "received settings are sent on",
    PENDING_STATUS,
    'if (origin === "client") return rules;',
    'if (origin === "client" || change.kind === "patch") return rules;',
    "do not echo",
  ),
  plant(
    "the last arrival of a setting wins",
    RULES,
    "if (!outranks(name, setting, settingOf(held, name))) continue;",
    "",
    "older tags",
  ),
  plant(
    "the last arrival of a null version wins",
    RULES,
    "held.modTimeNs < modTimeNs",
    "held.modTimeNs !== modTimeNs",
    "two null versions",
  ),
  nullPlant(
    "a newer null version destroys the older one",
    DISPLACE,
    "throw new NotDisplaced(null);",
    "return;",
    "three sites",
  ),
  nullPlant("a copy misses later changes", DISPLACE, "catchUp(ctx, held, copy)", "null", "a tag between"),
  nullPlant(
    "a purge removes an older null version",
    CHANGES,
    "keepsNull && isNew(id, held)",
    "false",
    "spares the other",
  ),
  plant("a marker that comes again is removed", CHANGES, "if (isRepeated)", "if (false)", "arrives twice"),
  fieldPlant("a scan queues lifecycle's markers", SCAN, "if (isExpiryMarker(version)) return false;", ""),
  fieldPlant("a lone marker is removed at once", LATE, "if (!isClientMarker(version)) return false;", "return false;"),
  fieldPlant(
    "a removal ignores the versions of other sites",
    "src/features/sites/bucket-removals.ts",
    'answer.kind === "answered" && answer.hasData',
    "false",
  ),
  fieldPlant(
    "a bucket is only its name",
    "src/features/sites/site-group.ts",
    "return generationAfter(await this.recordsOf(BUCKET_PREFIX + name));",
    "return 0;",
  ),
  fieldPlant(
    "a revocation is a change like any other",
    "src/features/sites/records.ts",
    "revokedMsOf(one) !== revokedMsOf(other)",
    "false",
  ),
  lifecyclePlant(
    "MinIO's markers all count as a client's",
    SCAN,
    "bucket.lifecycle.length === 0",
    "true",
    "MinIO made",
  ),
  lifecyclePlant(
    "the purge of lifecycle's marker is sent",
    PENDING_STATUS,
    " || isExpiryMarker(version)",
    "",
    "an edit",
  ),
  lifecyclePlant(
    "an expiry hides a newer version",
    "src/domain/object/lift-expiry.ts",
    "hasHadLifecycle &&",
    "false &&",
    "newer",
  ),
  lifecyclePlant(
    "the backlog of peers is ignored",
    LATE,
    "ruleCache.receivedUntilMs(bucket)",
    "Infinity",
    "is kept as",
  ),
  lifecyclePlant("no marker is sent ahead", LATE, "isNext ? null : marker", "null", "sent ahead"),
  lifecyclePlant("a late marker is not sent on", LATE, "!isFresh(markerNs, nowNs)", "false", "sent after"),
  plant("a purge ignores locks", RULES, "return isProtected(locks, nowMs, true);", "return false;", "fails against"),
  plant(
    "a received purge leaves no tombstone",
    CHANGES,
    'if (bucket.versioning.status === "") return held',
    "if (bucket) return held",
    "a late copy",
  ),
];
