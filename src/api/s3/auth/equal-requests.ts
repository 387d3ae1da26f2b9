/** Gives the paths outside of the S3 API the verdicts of `Access` on their equal requests (ADR 0131). */
import type { Principal, RequestOrigin } from "#domain/iam/principal.ts";
import type { EqualRequest, UserRights } from "#domain/object/context/user-rights.ts";
import { Access, actionsOn, type WantedAccess } from "./access.ts";
import type { AccessFacts } from "./access-facts.ts";
import { RequestValues, type ServerFacts } from "./request-values.ts";

/** Stands for the id of every version. Conditions on the id do not see it. */
const ANY_ID = "*";
const TO_ADMINISTER: WantedAccess = { anyOf: ["admin:AttachUserOrGroupPolicy"], bucket: "", key: "" };

/** Returns the rights of the caller for whom `access` decides. Query and headers of its request do not count. */
export function rightsOf(access: Access): UserRights {
  return {
    mayEverything: access.mayEverything,
    isAdministrator: () => access.decide(TO_ADMINISTER, null, null) === "allow",
    inTurn: (work) => access.inTurn(work),
    verdictOn(request) {
      const { bucket, object } = request;
      const version = object?.kind === "version" ? object.version : null;
      return access.decide(wantedBy(request), typeof bucket === "string" ? null : bucket, version);
    },
  };
}

/** Returns the rights that a principal would have in a signed request from `origin`, sent now. */
export function rightsFrom(
  facts: AccessFacts,
  server: ServerFacts,
  principal: Principal,
  origin: RequestOrigin,
): UserRights {
  const headers = new Map(origin.userAgent === "" ? [] : [["user-agent", origin.userAgent]]);
  const values = new RequestValues({
    request: { remoteAddress: origin.address, isTls: origin.isTls, clientConnection: origin.connection, headers },
    query: new Map(),
    identity: { principal, authType: "REST-HEADER", signatureVersion: "AWS4-HMAC-SHA256", signedAtMs: server.nowMs() },
    server,
    parameter: () => undefined,
  });

  return rightsOf(new Access(facts, principal, values));
}

function wantedBy({ action, orElse, bucket, object, prefix, headers = {} }: EqualRequest): WantedAccess {
  const name = typeof bucket === "string" ? bucket : bucket.name;
  const versionId = object?.kind === "version" ? object.version.versionId : object && ANY_ID;
  const actions = actionsOn(action, versionId);

  return {
    ...actions,
    anyOf: orElse === undefined ? actions.anyOf : [...actions.anyOf, orElse],
    bucket: name,
    key: object?.key ?? "",
    versionId,
    reach: object?.kind === "version" ? undefined : object?.kind,
    prefix,
    headers,
  };
}
