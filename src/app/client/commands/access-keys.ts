/** The commands `admin accesskey …`, also as `idp ldap accesskey …` and the older `admin user svcacct …`. */

import { UsageError } from "#app/config/usage-error.ts";
import { isRefusal } from "#base/remote/errors.ts";
import type { KeysOfUser } from "#base/responses/identities.ts";
import { AdminApi } from "../admin-api.ts";
import { type Call, jsonIn } from "../call.ts";
import type { Provider } from "./policies.ts";

const PATHS = { builtin: "", ldap: "idp/ldap/" } as const;
const NEVER = "1970-01-01T00:00:00Z";

/**
 * Creates an access key. The client makes the keys, so that a request that is repeated cannot leave a second one
 * behind.
 */
export async function addKey(call: Call, provider: Provider = "builtin"): Promise<void> {
  const random = (bytes: number): Buffer => Buffer.from(call.shell.rng.fill(new Uint8Array(bytes)));
  const accessKey = call.text("access-key") || random(10).toString("hex").toUpperCase();
  const secretKey = call.text("secret-key") || random(20).toString("hex");

  const { policy, name, description, expiration } = await settingsOf(call);
  const request = { targetUser: call.operand(1), accessKey, secretKey, policy, name, description, expiration };
  await new AdminApi(call).sendSealed("PUT", `${PATHS[provider]}add-service-account`, {}, request);

  const lines = [`Access Key: ${accessKey}`, `Secret Key: ${secretKey}`, `Expiration: ${expiryText(expiration)}`];
  const fields = { accessKey, secretKey, accountStatus: "enabled", name, description, expiration: expiration ?? NEVER };
  await call.say(lines, fields);
}

export async function editKey(call: Call): Promise<void> {
  const accessKey = call.operand(1);
  const { policy, name, description, expiration } = await settingsOf(call);

  await new AdminApi(call).sendSealed(
    "POST",
    "update-service-account",
    { accessKey },
    {
      newSecretKey: call.text("secret-key"),
      newPolicy: policy,
      newName: name,
      newDescription: description,
      newExpiration: expiration,
    },
  );
  await call.say(`Changed the access key \`${accessKey}\`.`, { accessKey });
}

async function settingsOf(call: Call) {
  const file = call.text("policy");
  const policy = file === undefined ? undefined : jsonIn(await call.document(file), file);
  return { policy, name: call.text("name"), description: call.text("description"), expiration: expirationOf(call) };
}

function expirationOf(call: Call): string | undefined {
  const durationMs = call.durationMs("expiry-duration");
  const text = call.text("expiry");
  if (text === undefined) {
    return durationMs === undefined ? undefined : new Date(call.shell.clock.nowMs() + durationMs).toISOString();
  }

  if (durationMs !== undefined) throw new UsageError("give either --expiry or --expiry-duration");
  if (!/^\d{4}-/.test(text) || Number.isNaN(Date.parse(text)))
    throw new UsageError("--expiry needs a date: 2030-01-02");
  return new Date(text).toISOString();
}

function expiryText(expiration: string | undefined): string {
  return Date.parse(expiration ?? "") > 0 ? `${expiration}` : "no-expiry";
}

export async function setKey(call: Call, newStatus: "on" | "off"): Promise<void> {
  const accessKey = call.operand(1);
  await new AdminApi(call).sendSealed("POST", "update-service-account", { accessKey }, { newStatus });
  await call.say(`The access key \`${accessKey}\` is ${newStatus === "on" ? "enabled" : "disabled"}.`, { accessKey });
}

export async function removeKey(call: Call): Promise<void> {
  const accessKey = call.operand(1);
  await new AdminApi(call).send("DELETE", "delete-service-account", { accessKey });
  await call.say(`Removed the access key \`${accessKey}\`.`, { accessKey });
}

export async function keyInfo(call: Call): Promise<void> {
  for (const accessKey of call.operands.slice(1)) {
    const info = await new AdminApi(call).getSealed("info-service-account", { accessKey });
    const lines = [
      `AccessKey: ${accessKey}`,
      `ParentUser: ${info.parentUser}`,
      `Status: ${info.accountStatus}`,
      `Name: ${info.name ?? ""}`,
      `Description: ${info.description ?? ""}`,
      `Policy: ${info.impliedPolicy ? "implied" : "embedded"}`,
      `Expiration: ${expiryText(info.expiration)}`,
    ];
    await call.say(lines, { accessKey, ...info, policy: jsonIn(info.policy || "{}", "the key's policy") });
  }
}

export async function listKeysOfUser(call: Call): Promise<void> {
  const query = { user: call.operand(1) };
  const found = await new AdminApi(call).getSealed("list-service-accounts", query);

  for (const { accessKey, expiration } of found.accounts ?? []) {
    await call.say(`${accessKey.padEnd(20)} | ${expiryText(expiration)}`, { accessKey, expiration });
  }
}

export async function listKeysOfUsers(call: Call, provider: Provider = "builtin"): Promise<void> {
  for (const [user, { serviceAccounts, stsKeys }] of await keysOfUsers(call, provider)) {
    const keys = [...(serviceAccounts ?? []), ...(stsKeys ?? [])];
    const lines = keys.map(({ accessKey, expiration }) => `  ${accessKey}, expires: ${expiryText(expiration)}`);
    await call.say([`User: ${user}`, ...lines], { user, stsKeys, svcaccs: serviceAccounts });
  }
}

/**
 * Fetches the keys of the named users. Without names it fetches the keys of all users, or only the caller's keys if the
 * caller may not see others.
 */
async function keysOfUsers(call: Call, provider: Provider): Promise<[string, KeysOfUser][]> {
  const api = new AdminApi(call);
  const path = `${PATHS[provider]}list-access-keys-bulk` as const;
  const ask = async (query: Readonly<Record<string, string | string[]>>) =>
    Object.entries(await api.getSealed(path, { listType: "all", ...query }));

  const names = call.operands.slice(1);
  if (names.length > 0) return await ask({ [provider === "ldap" ? "userDNs" : "users"]: names });

  try {
    return await ask({ all: "true" });
  } catch (error) {
    if (call.has("all") || !isRefusal(error, 403)) throw error;
    return await ask({});
  }
}
