/**
 * Opens identities and configuration when the server starts. Identities are read before the first request is served.
 * While they cannot be read, only root can sign in.
 */

import { mayDo } from "../admin/call.ts";
import type { Codec } from "../codec/native.ts";
import { messageOf } from "../core/message-of.ts";
import type { ChangeRegister } from "../erasure/pools/change-register.ts";
import type { Pools } from "../erasure/pools/pools.ts";
import { ConfigDocuments } from "../iam/config-documents.ts";
import { ConfigSeal } from "../iam/config-seal.ts";
import { IamStore } from "../iam/iam-store.ts";
import { ldapOptions } from "../iam/ldap.ts";
import { OpenIdProviders, openIdConfig } from "../iam/openid.ts";
import type { PasswordEnvelope } from "../iam/password-envelope.ts";
import { providerTest, type TestProvider } from "../iam/provider-test.ts";
import { followRootName } from "../iam/root-keys.ts";
import type { StsProviders } from "../iam/sts.ts";
import type { Kms } from "../kms/kms.ts";
import type { Log } from "../observe/log.ts";
import type { Loops } from "../observe/loops.ts";
import { ConfigStore } from "../settings/config-store.ts";
import { DEFAULT_TARGET } from "../settings/config-table.ts";
import type { Clock } from "../sys/clock.ts";
import { fetchJson } from "../sys/net/fetch-json.ts";
import { ldapDirectory } from "../sys/net/ldap-directory.ts";
import type { TrustStore } from "../sys/net/trust-store.ts";
import type { Rng } from "../sys/rng.ts";

const PROVIDER_LIMITS = { timeoutMs: 10_000, bytesMax: 1024 * 1024 };

export interface IdentitiesOptions {
  readonly pools: Pools;
  readonly register: ChangeRegister;
  readonly codec: Codec;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly log: Log;
  readonly loops: Loops;
  readonly kms: Kms | null;
  readonly envelope: PasswordEnvelope;
  readonly trust: TrustStore;
  readonly options: {
    readonly rootUser: string;
    readonly rootPassword: string;
    readonly identityEnvironment: ReadonlyMap<string, string>;
    readonly targetEnvironment?: ReadonlyMap<string, string>;
  };
}

export interface OpenedIdentities {
  readonly iam: IamStore;
  readonly providers: StsProviders;
  readonly testProvider: TestProvider;
  readonly config: ConfigStore;
  readonly envelope: PasswordEnvelope;
  /**
   * Resolves if the server started while a set was unavailable, and that set has come back with an identity provider
   * configuration. Applying it needs a restart.
   */
  readonly wantsRestart: Promise<"restart">;
  /** Returns the secret key of a user who may read the metrics. */
  metricsSecretOf(accessKey: string): string | undefined;
}

export async function openIdentities(parts: IdentitiesOptions): Promise<OpenedIdentities> {
  const { pools, register, codec, clock, rng, log, loops, kms, envelope } = parts;
  const { rootUser, rootPassword, identityEnvironment, targetEnvironment = [] } = parts.options;
  const seal = new ConfigSeal({ codec, rng, kms, envelope, rootUser, rootPassword });
  const documents = new ConfigDocuments(pools, seal);
  const config = new ConfigStore({
    documents,
    rng,
    register,
    environment: new Map([...identityEnvironment, ...targetEnvironment]),
    parityMax: Math.min(...pools.allSets.map((set) => set.drives.length >> 1)),
  });
  const root = { accessKey: rootUser, secretKey: rootPassword };
  const providers = await openProviders(config, parts);
  const iam = new IamStore({ documents, register, root, clock, rng, log, loops, roles: providers.openId.roles });
  await iam.start();
  await followRootName(iam);
  const wantsRestart = new Promise<"restart">((resolve, reject) => {
    const check = async (): Promise<void> => {
      if (hasNone(await openProviders(config, parts))) return;
      log.info("restarting to load identity providers");
      resolve("restart");
    };
    if (hasNone(providers)) iam.firstRead?.then(check).catch(reject);
  });
  return {
    iam,
    providers,
    testProvider: providerTest(fetchJson(PROVIDER_LIMITS, parts.trust), parts.trust, clock),
    config,
    envelope,
    wantsRestart,
    metricsSecretOf(accessKey) {
      const found = accessKey === rootUser || iam.isLoaded ? iam.find(accessKey) : null;
      if (found === null || found.sessionToken !== null) return undefined;
      const values = { get: () => undefined };
      return mayDo(found.principal, { action: "admin:Prometheus", resource: "", values }) ? found.secretKey : undefined;
    },
  };
}

function hasNone({ openId, ldap, certificates }: StsProviders): boolean {
  return openId.isEmpty && ldap === null && !certificates;
}

/** Opens the configured identity providers. If their configuration cannot be read, there are none until a restart. */
async function openProviders(config: ConfigStore, { clock, log, trust }: IdentitiesOptions): Promise<StsProviders> {
  const fetcher = fetchJson(PROVIDER_LIMITS, trust);
  try {
    const openId = [...(await config.effective("identity_openid"))].map(([name, values]) => openIdConfig(name, values));
    const configs = openId.filter((one) => one !== null);
    const ldap = ldapOptions((await config.effective("identity_ldap")).get(DEFAULT_TARGET) ?? new Map());
    const tls = (await config.effective("identity_tls")).get(DEFAULT_TARGET);
    return {
      openId: new OpenIdProviders(configs, fetcher, clock),
      ldap: ldap === null ? null : ldapDirectory(ldap, trust),
      certificates: tls?.get("enable") === "on",
    };
  } catch (error) {
    const message = messageOf(error);
    log.error("identity providers disabled until restart", { message });
    return { openId: new OpenIdProviders([], fetcher, clock), ldap: null, certificates: false };
  }
}
