/** Opens the stored server configuration. */

import type { ProviderSettings } from "#domain/iam/open.ts";
import type { Node } from "#features/node.ts";
import { ConfigStore } from "./config-store.ts";
import { DEFAULT_TARGET } from "./config-table.ts";

/** The variables that override stored values. */
export interface SettingVariables {
  readonly identityEnvironment: ReadonlyMap<string, string>;
  readonly targetEnvironment: ReadonlyMap<string, string>;
  readonly givenAs: ReadonlyMap<string, string>;
}

export function openSettings(
  { documents, register, pools, rng, destinations }: Node,
  variables: SettingVariables,
): ConfigStore {
  return new ConfigStore({
    documents,
    rng,
    register,
    destinations,
    environment: new Map([...variables.identityEnvironment, ...variables.targetEnvironment]),
    givenAs: variables.givenAs,
    parityMax: Math.max(...pools.activeSets.map((set) => set.drives.length >> 1)),
  });
}

/** Returns the effective settings of the identity providers. Throws if the configuration cannot be read. */
export async function providerSettingsOf(config: ConfigStore): Promise<ProviderSettings> {
  const openId = await config.effective("identity_openid");
  const ldap = await config.effective("identity_ldap");
  const tls = await config.effective("identity_tls");

  return { openId, ldap: ldap.get(DEFAULT_TARGET) ?? new Map(), tls: tls.get(DEFAULT_TARGET) ?? new Map() };
}
