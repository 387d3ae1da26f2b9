/** Builds what decides rights on buckets and objects, for the S3 API and for all other paths (ADR 0131). */

import type { ServerOptions } from "../config/options.ts";
import type { Destinations } from "../core/formats/destinations.ts";
import type { Identities, Principal, RequestOrigin } from "../iam/principal.ts";
import type { ObjectContext } from "../object/context/context.ts";
import type { UserRights } from "../object/context/user-rights.ts";
import type { Log } from "../observe/log.ts";
import { AccessFacts } from "../s3/auth/access-facts.ts";
import { rightsFrom } from "../s3/auth/equal-requests.ts";
import type { SiteReplication } from "../sites/site-replication.ts";

export interface OpenedAccess {
  readonly facts: AccessFacts;
  readonly rightsOf: (principal: Principal, origin: RequestOrigin) => UserRights;
  /** The servers to which users may send requests through this one. */
  readonly destinations: Destinations;
}

export function openAccess(
  objects: ObjectContext,
  identities: Identities,
  sites: SiteReplication,
  { options, log }: { readonly options: ServerOptions; readonly log: Log },
): OpenedAccess {
  const facts = new AccessFacts(objects, identities, options, log, (key) => sites.isPeerKey(key));
  const server = { region: options.region, nowMs: () => objects.clock.nowMs() };
  return {
    facts,
    destinations: options.allowedDestinations,
    rightsOf: (principal, origin) => rightsFrom(facts, server, principal, origin),
  };
}
