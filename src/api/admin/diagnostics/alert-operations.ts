/** Admin API: the receivers of alerts. They are set as configuration. Source: docs/reference/admin.md §3.11. */
import type { Receiver } from "#features/alerts/receivers.ts";
import { isSecret } from "#features/settings/config-table.ts";
import { variableOf } from "#features/settings/config-text.ts";
import { type AdminCall, type AdminReply, emptyReply, jsonReply } from "../call.ts";
import type { AdminContext } from "../context.ts";
import { AdminError } from "../errors.ts";

export async function listAlertReceivers({ context }: AdminCall): Promise<AdminReply<"GET sherd/alerts">> {
  const receivers = await context.alerts.receivers();
  return jsonReply(receivers.map((receiver) => described(context, receiver)));
}

function described({ alerts, config }: AdminContext, { name, subSystem, target, values, isEnabled }: Receiver) {
  const { pending, failure, sentMs } = alerts.ledger.of(name);
  const shown = [...values].filter(([key, value]) => !isSecret(key, value, subSystem));
  const variables = [...values.keys()].map((key) => [key, variableOf(subSystem, key, target)] as const);

  return {
    name,
    isEnabled,
    address: values.get("to") ?? URL.parse(values.get("endpoint") ?? "")?.origin ?? "",
    values: Object.fromEntries(shown),
    variables: Object.fromEntries(variables.filter(([, variable]) => config.isFixed(variable))),
    pending: pending.length,
    failure,
    sentMs: sentMs === 0 ? null : sentMs,
  };
}

/** Sends a test to the receiver with the parameter `name`, and waits for the outcome. */
export async function testAlertReceiver(call: AdminCall): Promise<AdminReply> {
  const { alerts } = call.context;
  const name = call.parameter("name");
  const receiver = (await alerts.receivers()).find((one) => one.name === name);
  if (receiver?.isEnabled !== true) {
    throw new AdminError("XMinioAdminNoSuchConfigTarget", "No enabled receiver has this name.");
  }

  const failure = await alerts.test(receiver);
  if (failure !== null) throw new AdminError("XMinioConfigError", `The test was not delivered: ${failure}`);
  return emptyReply(204);
}
