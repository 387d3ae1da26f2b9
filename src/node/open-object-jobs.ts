/** Builds the background jobs that change objects: tiers, lifecycle and batch jobs. */
import { mayDo } from "../admin/call.ts";
import { Lifecycle } from "../background/lifecycle/lifecycle.ts";
import { BatchJobs } from "../batch/batch-jobs.ts";
import type { IamStore } from "../iam/iam-store.ts";
import type { Principal } from "../iam/principal.ts";
import type { ObjectContext } from "../object/context/context.ts";
import type { Log } from "../observe/log.ts";
import { fetchTransport } from "../sys/net/transport.ts";
import type { TrustStore } from "../sys/net/trust-store.ts";
import { Tiers } from "../tiers/tiers.ts";
import type { Maintenance } from "./maintenance.ts";
import type { OpenedStore } from "./open-store.ts";

export interface ObjectJobsOptions {
  readonly store: OpenedStore;
  readonly objects: ObjectContext;
  readonly maintenance: Maintenance;
  readonly identities: { readonly iam: IamStore };
  readonly log: Log;
  readonly trust: TrustStore;
  /** The URL of this node, once it listens. */
  readonly origin: () => string;
}

/** The jobs start with the maintenance. */
export function openObjectJobs({ store, objects, maintenance, identities, log, trust, origin }: ObjectJobsOptions) {
  const { iam } = identities;
  const { pools, register } = store;
  const shared = { objects, pools, register, jobs: maintenance.jobs, log, transport: fetchTransport(trust) };
  const tiers = new Tiers(shared);
  const lifecycle = new Lifecycle({ ...shared, store });
  const batch = new BatchJobs({
    ...shared,
    documents: iam.options.documents,
    own: { origin, transport: fetchTransport("own port") },
    findOwner: (accessKey) => iam.find(accessKey ?? iam.options.root.accessKey),
    isAllowed: (principal, action, resource) =>
      mayDo(principal, { action, resource, values: { get: (key) => valuesOf(principal, key) } }),
  });
  return { tiers, lifecycle, batch };
}

/** A job has no request, so only the condition keys of its owner have values. */
function valuesOf({ userName, parentUser, groups, claims }: Principal, key: string): readonly string[] | undefined {
  if (key === "aws:username" || key === "aws:userid") return [parentUser || userName];
  const claim = key === "aws:groups" ? groups : claims.get(key);
  return typeof claim === "string" ? [claim] : claim;
}
