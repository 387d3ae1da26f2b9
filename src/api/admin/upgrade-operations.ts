/** Admin API: the level of the store, as `sherd upgrade` uses it. Source: docs/operate/upgrade.md. */
import { UpgradeError } from "#store/erasure/level/store-level.ts";
import { type AdminCall, type AdminReply, jsonReply } from "./call.ts";
import { AdminError } from "./errors.ts";

export async function upgradeStatus(call: AdminCall): Promise<AdminReply> {
  const { level, server } = call.context;
  if (!call.may("ServerUpdate")) call.requireNow("ServerInfo");
  return jsonReply(await level.facts(server.endpoint));
}

export async function finishUpgrade(call: AdminCall): Promise<AdminReply> {
  const { level, server } = call.context;
  try {
    await level.finish(server.endpoint, () => call.confirm());
  } catch (error) {
    throw error instanceof UpgradeError ? new AdminError("InvalidRequest", error.message) : error;
  }
  return await upgradeStatus(call);
}
