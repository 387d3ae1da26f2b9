/** Reviews the keys of LDAP users on the node that holds the first set's lease: at its start, and then periodically. */

import type { Pools } from "../erasure/pools/pools.ts";
import type { MaintenanceJobs } from "../heal/maintenance-jobs.ts";
import { reviewLdapKeys } from "../iam/ldap-review.ts";
import type { JobKind } from "../jobs/runner.ts";
import type { Log } from "../observe/log.ts";
import type { OpenedIdentities } from "./open-identities.ts";

const REVIEW_MS = 10 * 60_000;
const LDAP_REVIEW: JobKind = { name: "ldap-review", scope: "leased", pollMs: 60_000, speed: null };

/** Does nothing if LDAP is not configured. */
export function addLdapReview(
  jobs: MaintenanceJobs,
  pools: Pools,
  { iam, providers }: OpenedIdentities,
  log: Log,
): void {
  const { ldap } = providers;
  if (ldap === null) return;
  let dueMs = Number.NEGATIVE_INFINITY;
  jobs.add(LDAP_REVIEW, ({ set }) => ({
    set,
    concurrency: 1,
    due: () => (pools.allSets[0] === set && set.clock.elapsedMs() >= dueMs ? "" : null),
    async begin({ signal }) {
      await reviewLdapKeys(iam, ldap, log, signal);
      dueMs = set.clock.elapsedMs() + REVIEW_MS;
    },
    entries: () => [],
    visit: () => Promise.resolve(),
  }));
}
