/**
 * What Prometheus scrapes in three hours from stores for which an alert must fire, and from stores for which none may.
 * Time begins at 0, so an earlier timestamp is negative.
 */

/**
 * Lines of the form `NAME{LABELS}@NODE VALUES`, where labels and node are optional. There is one value a minute, in
 * promtool's notation: `7+1x2` is `7 8 9`, `_x3` three failed scrapes, and `stale` the end of a series.
 */
export type AlertCase = readonly string[];

type Cases = Readonly<Record<string, AlertCase>>;

const DAY = 86_400;
const always = (value: number): string => `${value}+0x180`;
/** `value` for so many minutes, and then `later`. */
const briefly = (value: number, minutes: number, later = 0): string => `${value}+0x${minutes - 1} ${later}+0x180`;
const onTwoNodes = (series: string, values: string): AlertCase => [`${series}@a ${values}`, `${series}@b ${values}`];

const CAPACITY = onTwoNodes("minio_cluster_capacity_usable_total_bytes", always(100));
const OLD_HINT = 'sherd_drive_hint_oldest_seconds{drive="/d1"} 7200+60x180';
const STUCK_LOOP = 'sherd_loop_stuck{loop="scrub"}';
const LAST_PASS = 'sherd_lifecycle_last_pass_timestamp_seconds{bucket="b"}';
const SCRUB_START = 'sherd_scrub_round_started_seconds{pool="0",set="0"}';
const scrubPeriod = (days: number): AlertCase => onTwoNodes("sherd_scrub_period_seconds", always(days * DAY));
const START = 'sherd_certificate_start_timestamp_seconds{folder="/certs"}';
const EXPIRY = 'sherd_certificate_expiry_timestamp_seconds{folder="/certs"}';
const certificate = (lifeDays: number, leftDays: number): AlertCase => [
  `${START} ${always((leftDays - lifeDays) * DAY)}`,
  `${EXPIRY} ${always(leftDays * DAY)}`,
];

export const ALERT_CASES: Readonly<Record<string, { readonly fires: Cases; readonly quiet: Cases }>> = {
  SherdUnavailable: {
    fires: { "a node is down": [`up ${always(0)}`], "no quorum": [`minio_cluster_health_status ${always(0)}`] },
    quiet: { "a restart": [`up ${briefly(0, 1, 1)}`] },
  },
  SherdDriveOffline: {
    fires: { "two nodes report it": onTwoNodes("minio_cluster_drive_offline_total", always(1)) },
    quiet: { "a restart": [`minio_cluster_drive_offline_total ${briefly(4, 3)}`] },
  },
  SherdObjectsAtRisk: {
    fires: { "two nodes report it": onTwoNodes("sherd_objects_below_full_redundancy", always(7)) },
    quiet: { "they are healed": [`sherd_objects_below_full_redundancy ${briefly(7, 50)}`] },
  },
  SherdObjectsLost: {
    fires: {
      lost: onTwoNodes("sherd_lost_versions", always(1)),
      quarantined: onTwoNodes("sherd_quarantine_versions", always(1)),
    },
    quiet: { none: [`sherd_lost_versions ${always(0)}`, `sherd_quarantine_versions ${always(0)}`] },
  },
  SherdFull: {
    fires: { "9 %": [...CAPACITY, ...onTwoNodes("minio_cluster_capacity_usable_free_bytes", always(9))] },
    quiet: { "11 %": [...CAPACITY, ...onTwoNodes("minio_cluster_capacity_usable_free_bytes", always(11))] },
  },
  SherdReplicationLagging: {
    fires: { "the target is down": onTwoNodes('sherd_replication_lag_seconds{bucket="b"}', "0+60x180") },
    quiet: { "a steady backlog": [`sherd_replication_lag_seconds{bucket="b"} ${always(600)}`] },
  },
  SherdReplicationFailed: {
    fires: { refused: onTwoNodes('sherd_replication_failed_versions{bucket="b"}', always(1)) },
    quiet: { "a retry succeeds": [`sherd_replication_failed_versions{bucket="b"} ${briefly(1, 10)}`] },
  },
  SherdReplicationDiffers: {
    fires: { "it stays": onTwoNodes('sherd_replication_differences{bucket="b"}', always(1)) },
    quiet: { "it is mended": [`sherd_replication_differences{bucket="b"} ${briefly(1, 50)}`] },
  },
  SherdQueueStuck: {
    fires: { "the target is down": [`sherd_queue_stuck{queue="audit",target="siem"} ${always(1)}`] },
    quiet: { "the target restarts": [`sherd_queue_stuck{queue="events",target="hook"} ${briefly(1, 10)}`] },
  },
  SherdHintsStuck: {
    fires: {
      "nothing is replayed": [
        OLD_HINT,
        `sherd_hints_replayed_total ${always(5)}`,
        `minio_cluster_drive_offline_total ${always(0)}`,
      ],
    },
    quiet: {
      "a long replay": [OLD_HINT, "sherd_hints_replayed_total 0+100x180"],
      "a replay after a restart": [OLD_HINT, "sherd_hints_replayed_total 500 stale _x3 0+0x5 1+100x180"],
      // It returns too often for SherdDriveOffline.
      "the drive is offline": [OLD_HINT, `minio_cluster_drive_offline_total ${"1 1 1 0 ".repeat(45)}1`],
    },
  },
  SherdLoopStuck: {
    fires: { "the scrub is suspended": [`${STUCK_LOOP} ${always(1)}`, `minio_cluster_health_status ${always(1)}`] },
    quiet: {
      "it recovers": [`${STUCK_LOOP} ${briefly(1, 10)}`],
      // It returns too often for SherdUnavailable.
      "no quorum": [`${STUCK_LOOP} ${always(1)}`, `minio_cluster_health_status ${"0 1 ".repeat(90)}0`],
    },
  },
  SherdResizeStuck: {
    fires: { "it waits": onTwoNodes('sherd_resize_state{state="waiting"}', always(1)) },
    quiet: { "it moves": [`sherd_resize_state{state="moving"} ${always(1)}`] },
  },
  SherdLifecycleFailing: {
    fires: {
      "keys fail, also on the next holder of the job": [
        'sherd_lifecycle_failed_keys{bucket="b"}@a 3+0x89 stale',
        'sherd_lifecycle_failed_keys{bucket="b"}@b _x90 3+0x90',
      ],
      "a pass fails": [`sherd_job_failed_keys{name="lifecycle",pool="0",set="0"} ${always(1)}`],
    },
    quiet: {
      "a retry succeeds": [`sherd_lifecycle_failed_keys{bucket="b"} ${briefly(3, 70)}`],
      "no rules": [`sherd_job_failed_keys{name="lifecycle",pool="0",set="0"} ${always(0)}`],
      "another job fails": [`sherd_job_failed_keys{name="scan",pool="0",set="0"} ${always(1)}`],
    },
  },
  SherdLifecycleOverdue: {
    fires: { "three days": [`${LAST_PASS} ${always(-3 * DAY)}`] },
    quiet: {
      yesterday: [`${LAST_PASS} ${always(-DAY)}`],
      "a start after a week": [`${LAST_PASS} ${briefly(-7 * DAY, 30, 1800)}`],
      "another node has the job now": [`${LAST_PASS}@a ${always(-3 * DAY)}`, `${LAST_PASS}@b ${always(0)}`],
    },
  },
  SherdScrubOverdue: {
    fires: {
      "40 of 30 days": [...scrubPeriod(30), `${SCRUB_START} ${always(-40 * DAY)}`],
      "another pool is drained": [
        ...scrubPeriod(30),
        `${SCRUB_START} ${always(-40 * DAY)}`,
        `sherd_pool_state{pool="1",state="drained"} ${always(1)}`,
      ],
    },
    quiet: {
      "31 of 30 days": [...scrubPeriod(30), `${SCRUB_START} ${always(-31 * DAY)}`],
      "40 of 90 days": [...scrubPeriod(90), `${SCRUB_START} ${always(-40 * DAY)}`],
      "no pass yet": scrubPeriod(30),
      "another node has the job": [...scrubPeriod(30), `${SCRUB_START}@b ${always(0)}`],
      "a start after months": [...scrubPeriod(30), `${SCRUB_START} ${briefly(-90 * DAY, 5, 300)}`],
      "the pool is drained": [
        ...scrubPeriod(30),
        `${SCRUB_START} ${always(-40 * DAY)}`,
        `sherd_pool_state{pool="0",state="drained"} ${always(1)}`,
      ],
    },
  },
  SherdScrubFoundDamage: {
    fires: { "one object": [`sherd_scrub_damaged_total ${briefly(0, 10, 1)}`] },
    quiet: { "a restart after old damage": [`sherd_scrub_damaged_total ${briefly(4, 10)}`] },
  },
  SherdKmsOffline: {
    fires: { "it is down": [`minio_cluster_kms_online ${always(0)}`] },
    quiet: {
      "it starts later than the node": [`minio_cluster_kms_online ${briefly(0, 3, 1)}`],
      "no KMS": [`up ${always(1)}`],
    },
  },
  SherdCertificateExpiring: {
    fires: {
      "13 of 90 days are left": certificate(90, 13),
      "1 of 6 days is left": certificate(6, 1),
      expired: certificate(90, -1),
    },
    quiet: {
      "30 of 365 days are left": certificate(365, 30),
      "2 of 6 days are left": certificate(6, 2),
      "it is renewed": [`${START} ${briefly(-89 * DAY, 10)}`, `${EXPIRY} ${briefly(DAY, 10, 90 * DAY)}`],
    },
  },
};
