/** Builds the batch jobs of a server. */
import { mayDo } from "../admin/call.ts";
import { type BatchDeps, BatchJobs } from "../batch/batch-jobs.ts";
import type { IamStore } from "../iam/iam-store.ts";
import type { Principal } from "../iam/principal.ts";
import { fetchTransport } from "../sys/net/transport.ts";
import type { TrustStore } from "../sys/net/trust-store.ts";

export interface BatchOptions extends Pick<BatchDeps, "objects" | "pools" | "register" | "jobs" | "log"> {
  readonly iam: IamStore;
  readonly trust: TrustStore;
  /** The URL of this node, once it listens. */
  readonly origin: () => string;
}

export function openBatch({ iam, trust, origin, ...parts }: BatchOptions): BatchJobs {
  return new BatchJobs({
    ...parts,
    documents: iam.options.documents,
    transport: fetchTransport(trust),
    own: { origin, transport: fetchTransport("own port") },
    findOwner: (accessKey) => iam.find(accessKey ?? iam.options.root.accessKey),
    isAllowed: (principal, action, resource) =>
      mayDo(principal, { action, resource, values: { get: (key) => valuesOf(principal, key) } }),
  });
}

/** A job has no request, so only the condition keys of its owner have values. */
function valuesOf({ userName, parentUser, groups, claims }: Principal, key: string): readonly string[] | undefined {
  if (key === "aws:username" || key === "aws:userid") return [parentUser || userName];
  const claim = key === "aws:groups" ? groups : claims.get(key);
  return typeof claim === "string" ? [claim] : claim;
}
