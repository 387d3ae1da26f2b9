/** Admin API: restart and stop of all nodes. Source: docs/admin.md §3.1. */
import { JsonTopic } from "../core/json-topic.ts";
import { PEER_TOPIC, type Peers } from "../core/peers.ts";
import type { Clock } from "../sys/clock.ts";
import { type AdminCall, type AdminReply, emptyReply, jsonReply } from "./call.ts";
import type { AdminContext } from "./context.ts";
import { AdminError } from "./errors.ts";

const ACTIONS = { restart: "ServiceRestart", stop: "ServiceStop" } as const;
/** A stop closes the connections at once, so it waits so many ms for the answer to leave. */
const ANSWER_MS = 100;
const SERVICE = new JsonTopic(PEER_TOPIC.service, { request: { action: "", dryRun: false }, answer: {} });

/** Lets this node restart or stop when an administrator has asked another one. */
export function answerService(peers: Peers, clock: Clock, control: AdminContext["control"]): void {
  SERVICE.answer(peers, ({ action, dryRun }) => {
    if (action !== "restart" && action !== "stop") throw new Error(`there is no service action ${action}`);
    if (!dryRun) clock.after(ANSWER_MS, () => control(action));
    return {};
  });
}

export async function service(call: AdminCall): Promise<AdminReply> {
  const action = call.optional("action");
  if (action === "freeze" || action === "unfreeze")
    throw new AdminError("NotImplemented", "Freezing the server is not implemented.");
  if (action !== "restart" && action !== "stop")
    throw new AdminError("MalformedPOSTRequest", `Unrecognized service action ${action} requested`);
  call.demand(ACTIONS[action]);
  const dryRun = call.optional("dry-run") === "true";
  const { peers, control, server } = call.context;
  const answers = await Promise.all(peers.others.map((peer) => SERVICE.ask(peer, { action, dryRun })));
  if (!dryRun) control(action);
  if (call.optional("type") !== "2") return emptyReply();
  const others = peers.others.map(({ name }, i) =>
    answers[i] === null ? { host: name, err: "the node has not confirmed it" } : { host: name },
  );
  return jsonReply({ action, dryRun, results: [{ host: server.endpoint }, ...others] });
}
