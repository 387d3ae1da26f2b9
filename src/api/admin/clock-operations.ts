/** Admin API: the time that expiry goes by, as `sherd clock` uses it. Source: docs/features/lifecycle.md. */
import { type AdminCall, type AdminReply, jsonReply } from "./call.ts";

export function clockStatus(call: AdminCall): Promise<AdminReply> {
  return Promise.resolve(jsonReply(call.context.timeKeeper.time.facts()));
}

export async function acceptClock(call: AdminCall): Promise<AdminReply> {
  await call.context.timeKeeper.accept();
  return await clockStatus(call);
}
