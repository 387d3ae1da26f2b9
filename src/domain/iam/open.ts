/**
 * Opens identities and their providers. Identities are read before the first request is served. While they cannot be
 * read, only root can sign in.
 */

import { messageOf } from "#base/core/message-of.ts";
import type { Peers } from "#base/core/peers.ts";
import type { Stops } from "#base/core/stops.ts";
import type { Log } from "#base/observe/log.ts";
import type { Loops } from "#base/observe/loops.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";
import type { Clock } from "#base/sys/clock.ts";
import { fetchJson } from "#base/sys/net/fetch-json.ts";
import { ldapDirectory } from "#base/sys/net/ldap-directory.ts";
import type { TrustStore } from "#base/sys/net/trust-store.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { ChangeRegister } from "#store/erasure/membership/change-register.ts";
import type { JobTable } from "#store/jobs/job-table.ts";
import type { ConfigDocuments } from "./config-documents.ts";
import type { SessionLimits } from "./iam-change.ts";
import { IamStore } from "./iam-store.ts";
import { ldapOptions } from "./ldap.ts";
import { addLdapReview } from "./ldap-review.ts";
import { addIdentityMetrics } from "./metrics.ts";
import { OpenIdProviders, openIdConfig } from "./openid.ts";
import { providerTest, type TestProvider } from "./provider-test.ts";
import { followRootName } from "./root-keys.ts";
import type { StsProviders } from "./sts.ts";

const PROVIDER_LIMITS = { timeoutMs: 10_000, bytesMax: 1024 * 1024 };

/** The part of `features/node.ts` that identities need. This layer lies below it. */
interface IamNode {
  readonly clock: Clock;
  readonly rng: Rng;
  readonly log: Log;
  readonly trust: TrustStore;
  readonly peers: Peers;
  readonly register: ChangeRegister;
  readonly documents: ConfigDocuments;
  readonly jobs: JobTable;
  readonly loops: Loops;
  readonly metrics: Metrics;
  readonly stops: Stops;
}

type Values = ReadonlyMap<string, string>;

export interface ProviderSettings {
  /** By the name of the provider. */
  readonly openId: ReadonlyMap<string, Values>;
  readonly ldap: Values;
  readonly tls: Values;
}

export interface OpenedIdentities {
  readonly iam: IamStore;
  readonly providers: StsProviders;
  readonly testProvider: TestProvider;
  /**
   * Resolves if the server started while a set was unavailable, and that set has come back with an identity provider
   * configuration. Applying it needs a restart.
   */
  readonly wantsRestart: Promise<"restart">;
}

export async function openIdentities(
  node: IamNode & { readonly objects: Pick<IamNode, "clock"> },
  options: SessionLimits & { readonly rootUser: string; readonly rootPassword: string; readonly readOnly: boolean },
  readSettings: () => Promise<ProviderSettings>,
  admitsRootKey: (accessKey: string) => boolean,
): Promise<OpenedIdentities> {
  const { documents, register, peers, clock, rng, log, loops, trust } = node;
  const providers = await openProviders(node, readSettings);

  const root = { accessKey: options.rootUser, secretKey: options.rootPassword };
  const { roles } = providers.openId;
  const iamOptions = {
    documents,
    register,
    peers,
    root,
    admitsRootKey,
    clock,
    rng,
    log,
    loops,
    roles,
    sessionLimits: options,
  };
  const iam = new IamStore(iamOptions, node.objects.clock);
  addIdentityMetrics(node.metrics, iam.reloads, clock);
  addLdapReview(node.jobs, iam, providers.ldap, log);
  node.stops.add("services", () => iam.stop());

  await iam.start();
  const renaming = await followRootName(iam);
  if (options.readOnly) renaming.cancel(); // no retry could write
  node.stops.add("services", () => renaming.stop());

  const wantsRestart = new Promise<"restart">((resolve, reject) => {
    const check = async (): Promise<void> => {
      if (hasNone(await openProviders(node, readSettings))) return;
      log.info("restarting to load identity providers");
      resolve("restart");
    };
    if (hasNone(providers)) iam.firstRead?.then(check).catch(reject);
  });

  const testProvider = providerTest(fetchJson(PROVIDER_LIMITS, trust), trust, clock);
  return { iam, providers, testProvider, wantsRestart };
}

function hasNone({ openId, ldap, certificates }: StsProviders): boolean {
  return openId.isEmpty && ldap === null && !certificates;
}

/**
 * Builds the identity providers from their settings. If the configuration of the providers cannot be read, there are
 * none until a restart.
 */
async function openProviders(
  { clock, log, trust }: IamNode,
  readSettings: () => Promise<ProviderSettings>,
): Promise<StsProviders> {
  const fetcher = fetchJson(PROVIDER_LIMITS, trust);
  try {
    const settings = await readSettings();
    const openId = [...settings.openId].flatMap(([name, values]) => openIdConfig(name, values) ?? []);
    const ldap = ldapOptions(settings.ldap);

    return {
      openId: new OpenIdProviders(openId, fetcher, clock),
      ldap: ldap === null ? null : ldapDirectory(ldap, trust),
      certificates: settings.tls.get("enable") === "on",
    };
  } catch (error) {
    log.error("identity providers disabled until restart", { message: messageOf(error) });
    return { openId: new OpenIdProviders([], fetcher, clock), ldap: null, certificates: false };
  }
}
