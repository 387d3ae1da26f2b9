/** Opens what decides rights on buckets and objects, for the S3 API and for all other paths (ADR 0131). */

import type { Identities, Principal, RequestOrigin } from "#domain/iam/principal.ts";
import type { UserRights } from "#domain/object/context/user-rights.ts";
import type { Node } from "#features/node.ts";
import { AccessFacts, type AccessOptions } from "./access-facts.ts";
import { rightsFrom } from "./equal-requests.ts";

export interface OpenedAccess {
  readonly facts: AccessFacts;
  readonly rightsOf: (principal: Principal, origin: RequestOrigin) => UserRights;
}

/** Builds the node's access control. `isPeerKey` tells whether another site signs its requests with an access key. */
export function openAccess(
  { objects, log }: Node,
  identities: Identities,
  options: AccessOptions,
  isPeerKey: (accessKey: string) => boolean,
): OpenedAccess {
  const facts = new AccessFacts(objects, identities, options, log, isPeerKey);
  const server = { region: objects.region, nowMs: () => objects.clock.nowMs(), onUnknownValue: facts.onUnknownValue };
  return { facts, rightsOf: (principal, origin) => rightsFrom(facts, server, principal, origin) };
}
