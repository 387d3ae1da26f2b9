/** Admin API: restart and stop of all nodes. Source: docs/reference/admin.md §3.1. */
import { z } from "zod";
import { onOtherNodes, PEER_TOPIC, type Peers } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type AdminCall, type AdminReply, emptyReply, jsonReply } from "./call.ts";
import type { AdminContext } from "./context.ts";
import { AdminError } from "./errors.ts";

const ACTIONS = { restart: "ServiceRestart", stop: "ServiceStop" } as const;
/** A stop closes connections immediately, so wait this many ms for the RPC response to be sent. */
const RESPONSE_MS = 100;
const SERVICE = new RpcTopic(PEER_TOPIC.service, {
  request: z.object({ action: z.enum(["restart", "stop"]), dryRun: z.boolean() }),
  response: z.object({}),
});

/** Registers the RPC handler that restarts or stops this node when an administrator has requested that on a peer. */
export function handleServiceRequests(peers: Peers, clock: Clock, control: AdminContext["control"]): void {
  SERVICE.handle(peers, ({ action, dryRun }) => {
    if (!dryRun) clock.after(RESPONSE_MS, () => control(action));
    return {};
  });
}

export async function service(call: AdminCall): Promise<AdminReply<"POST service">> {
  const action = call.optional("action");
  if (action === "freeze" || action === "unfreeze") {
    throw new AdminError("NotImplemented", "The server cannot be frozen. Stop it, or block its port.");
  }
  if (action !== "restart" && action !== "stop") {
    throw new AdminError("MalformedPOSTRequest", `Unrecognized service action ${action} requested`);
  }
  call.requireNow(ACTIONS[action]);

  const dryRun = call.optional("dry-run") === "true";
  const { peers } = call.node;
  const { control, server } = call.context;

  // Each process passes the request on to the supervisor of its node, so one confirmation for a node is enough.
  const nodes = Map.groupBy(onOtherNodes(peers), ({ name }) => name);
  const requests = Array.from(nodes, async ([host, processes]) => {
    const responses = await Promise.all(processes.map((peer) => SERVICE.call(peer, { action, dryRun })));
    return responses.some((response) => response !== null) ? { host } : { host, err: "the node did not confirm" };
  });
  const others = await Promise.all(requests);

  if (!dryRun) control(action);
  if (call.optional("type") !== "2") return emptyReply();
  return jsonReply({ action, dryRun, results: [{ host: server.endpoint }, ...others] });
}

/** Responds when all that was acknowledged before the call is in the drives' folders. */
export async function flushLogs(call: AdminCall): Promise<AdminReply<"POST sherd/flush">> {
  return jsonReply({ failures: await call.context.flushLogs() });
}
