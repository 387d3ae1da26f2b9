/** Admin API: the configuration as keys and values. Source: docs/reference/admin.md §3.2, §4. */
import { formatRfc3339 } from "#base/core/formats/go-time.ts";
import type { Confirm } from "#features/settings/config-store.ts";
import { COMMENT_KEY, DEFAULT_TARGET, SUB_SYSTEMS } from "#features/settings/config-table.ts";
import { subSystemNamed, variableOf } from "#features/settings/config-text.ts";
import { type AdminCall, type AdminReply, emptyReply, jsonReply } from "./call.ts";
import { AdminError } from "./errors.ts";
import { requireEverything } from "./rights.ts";

const HISTORY_MAX = 1000;
const TEXT = "text/plain; charset=utf-8";

/** Returns the check for a change that needs all permissions. */
export function needsEverything(call: AdminCall): Confirm {
  return () => {
    call.confirm();
    requireEverything(call);
  };
}

/**
 * Decrypts a configuration change. Configuring an identity provider can grant any permission to anyone, and so can
 * turning root on, which a reset of the whole sub-system `api` does too. These changes require all permissions.
 */
export async function openedChange(call: AdminCall): Promise<[text: string, confirm: Confirm]> {
  const text = Buffer.from(await call.opened()).toString("utf8");
  const confirm = controlsSignIn(text) ? needsEverything(call) : () => call.confirm();
  confirm();
  return [text, confirm];
}

function controlsSignIn(text: string): boolean {
  return /identity_|root_access/i.test(text) || text.split("\n").some((line) => /^api(?::_)?$/.test(line.trim()));
}

/** Makes the response to a change. Clients restart the server, or ask the user to, if the header is missing. */
function applied(isApplied: boolean): AdminReply {
  return emptyReply(200, isApplied ? [["x-minio-config-applied", "true"]] : []);
}

export async function getConfig(call: AdminCall): Promise<AdminReply> {
  return await call.sealedText(await call.context.config.text(call.parameter("key")));
}

export async function setConfig(call: AdminCall): Promise<AdminReply> {
  const [text, confirm] = await openedChange(call);
  const isApplied = await call.context.config.set(text, confirm);

  // A new audit target must get this request and all that follow it on this node.
  await call.node.observers.targets?.reloaded;
  return applied(isApplied);
}

export async function deleteConfig(call: AdminCall): Promise<AdminReply> {
  const [text, confirm] = await openedChange(call);
  return applied(await call.context.config.reset(text, confirm));
}

export async function exportConfig(call: AdminCall): Promise<AdminReply> {
  return await call.sealedText(await call.context.config.exported());
}

export async function importConfig(call: AdminCall): Promise<AdminReply> {
  const [text, confirm] = await openedChange(call);
  await call.context.config.import(text, confirm);
  return emptyReply();
}

export async function listConfigHistory(call: AdminCall): Promise<AdminReply<"GET list-config-history-kv">> {
  const count = Number(call.optional("count") || "10");
  if (!Number.isInteger(count) || count < 1 || count > HISTORY_MAX) {
    throw new AdminError("InvalidArgument", `count must be a number from 1 to ${HISTORY_MAX}.`);
  }

  const entries = await call.context.config.history(count);
  return await call.sealed(
    entries.map(({ restoreId, writtenNs, data }) => ({ restoreId, createTime: formatRfc3339(writtenNs), data })),
  );
}

export async function restoreConfigHistory(call: AdminCall): Promise<AdminReply> {
  requireEverything(call);
  await call.context.config.restore(call.parameter("restoreId"), needsEverything(call));
  return emptyReply();
}

export async function clearConfigHistory(call: AdminCall): Promise<AdminReply> {
  await call.context.config.clearHistory(call.parameter("restoreId"));
  return emptyReply();
}

export function helpConfig(call: AdminCall): Promise<AdminReply<"GET help-config-kv">> {
  const name = call.optional("subSys");
  if (name === "") {
    const keysHelp = [...SUB_SYSTEMS].map(([key, { description, hasTargets }]) => ({
      key,
      description,
      optional: true,
      type: "",
      multipleTargets: hasTargets,
    }));
    return Promise.resolve(jsonReply({ subSys: "", description: "", multipleTargets: false, keysHelp }, TEXT));
  }

  const { description, keys, hasTargets } = subSystemNamed(name);
  const wanted = call.optional("key");
  const names = [...Object.keys(keys), COMMENT_KEY].filter((key) => wanted === "" || key === wanted);
  if (names.length === 0) throw new AdminError("XMinioConfigError", `unknown key ${wanted} of sub-system ${name}`);

  const isEnv = call.all("env").length > 0;
  const keysHelp = names.map((key) => ({
    key: isEnv ? variableOf(name, key, DEFAULT_TARGET) : key,
    description: keys[key] === undefined || keys[key] === "" ? key : `${key}, by default ${keys[key]}`,
    optional: true,
    type: keys[key] === "on" || keys[key] === "off" ? "on|off" : "string",
    multipleTargets: false,
  }));
  return Promise.resolve(jsonReply({ subSys: name, description, multipleTargets: hasTargets, keysHelp }, TEXT));
}
