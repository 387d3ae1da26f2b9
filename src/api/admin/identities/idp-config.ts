/** Admin API: identity providers, which are sub-systems of the configuration. Source: docs/reference/admin.md §3.5. */

import { redactUrls } from "#base/core/formats/url-secrets.ts";
import { DEFAULT_TARGET } from "#features/settings/config-table.ts";
import { variableOf } from "#features/settings/config-text.ts";
import { type AdminCall, type AdminReply, emptyReply, jsonReply } from "../call.ts";
import { needsEverything } from "../config-operations.ts";
import { AdminError } from "../errors.ts";
import { requireEverything } from "../rights.ts";

const TYPES: Readonly<Record<string, string>> = { openid: "identity_openid", ldap: "identity_ldap" };
/** The key whose value indicates that a provider is configured. */
const MAIN_KEY: Readonly<Record<string, string>> = { openid: "config_url", ldap: "server_addr" };
const SECRET = /password|secret|token/;

function providerOf(call: AdminCall): { readonly type: string; readonly subSystem: string; readonly name: string } {
  const [type = "", name = DEFAULT_TARGET] = call.names;
  const subSystem = TYPES[type];
  if (subSystem === undefined || !Object.hasOwn(TYPES, type)) {
    throw new AdminError("XMinioAdminConfigInvalidIDPType", "The type of provider is openid or ldap.");
  }
  if (type === "ldap" && name !== DEFAULT_TARGET) {
    throw new AdminError("XMinioAdminConfigIDPCfgNameDoesNotExist", "There is one LDAP configuration, without a name.");
  }
  return { type, subSystem, name };
}

type Values = ReadonlyMap<string, string>;

function isConfigured(type: string, values: Values | undefined): values is Values {
  return (values?.get(MAIN_KEY[type] as string) ?? "") !== "";
}

function notConfigured(): AdminError {
  return new AdminError("XMinioAdminConfigIDPCfgNameDoesNotExist", "No such provider is configured.");
}

export async function listIdpConfigs(call: AdminCall): Promise<AdminReply> {
  const { type, subSystem } = providerOf(call);
  const targets = await call.context.config.effective(subSystem);
  return await call.sealed(
    [...targets].map(([name, values]) => ({
      type,
      name,
      enabled: isConfigured(type, values) && values.get("enable") !== "off",
    })),
  );
}

export async function getIdpConfig(call: AdminCall): Promise<AdminReply> {
  const { type, subSystem, name } = providerOf(call);
  const values = (await call.context.config.effective(subSystem)).get(name);
  if (!isConfigured(type, values)) throw notConfigured();

  const info = [...values]
    .filter(([, value]) => value !== "")
    .map(([key, value]) => {
      const isEnv = call.context.config.isFixed(variableOf(subSystem, key, name));
      return { key, value: SECRET.test(key) ? "REDACTED" : redactUrls(value), isCfg: !isEnv, isEnv };
    });
  return await call.sealed({ type, ...(name === DEFAULT_TARGET ? {} : { name }), info });
}

export function setIdpConfig(how: "add" | "update"): (call: AdminCall) => Promise<AdminReply> {
  return async (call) => {
    requireEverything(call);

    const { type, subSystem, name } = providerOf(call);
    const values = (await call.context.config.effective(subSystem)).get(name);
    if (how === "update" && !isConfigured(type, values)) throw notConfigured();

    const target = name === DEFAULT_TARGET ? subSystem : `${subSystem}:${name}`;
    const body = await call.opened();
    const text = Buffer.from(body)
      .toString("utf8")
      .replace(/[\r\n]+/g, " ");
    await call.context.config.set(`${target} ${text}`, needsEverything(call));
    return emptyReply();
  };
}

export async function deleteIdpConfig(call: AdminCall): Promise<AdminReply> {
  requireEverything(call);
  const { subSystem, name } = providerOf(call);
  await call.context.config.reset(name === DEFAULT_TARGET ? subSystem : `${subSystem}:${name}`, needsEverything(call));
  return emptyReply();
}

/** Contacts a provider as it is stored, which may be before the restart that puts it into effect. */
export async function testIdpConfig(call: AdminCall): Promise<AdminReply> {
  requireEverything(call);

  const { type, subSystem, name } = providerOf(call);
  const values = (await call.context.config.effective(subSystem)).get(name);
  if (!isConfigured(type, values)) throw notConfigured();

  return jsonReply(await call.context.testProvider(type, values, call.optional("user")));
}
