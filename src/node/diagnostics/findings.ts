/** What this node has found wrong with its surroundings, for `sherd status`. */
import type { Finding } from "../../observe/status/status-summary.ts";
import type { BuiltNode } from "../build-node.ts";

export function findingsOf(node: BuiltNode): Finding[] {
  return [...stuckKeys(node)];
}

function stuckKeys({ store }: BuiltNode): Finding[] {
  const texts = store.drives().flatMap(({ stuckText }) => stuckText ?? []);
  return texts.map((text) => ({
    state: "degraded",
    headline: "All data is readable, but some of it cannot leave the commit log.",
    text: `Drive ${text}.`,
    action:
      "Mend the owner of that path or remove what is in its way, or delete the key. It stays readable, and is retried.",
  }));
}
