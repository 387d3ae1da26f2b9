/** What this node has found wrong with its surroundings, for `sherd status`. */

import type { Finding } from "#base/observe/status/status-summary.ts";
import type { IamStore } from "#domain/iam/iam-store.ts";
import type { BuiltNode } from "../assembly/build-node.ts";

export function findingsOf(node: BuiltNode, iam: IamStore): Finding[] {
  return [
    ...readOnly(node),
    ...node.copyGuard.findings(),
    ...stuckKeys(node),
    ...unreadableKeys(node),
    ...doubtedClock(node),
    ...sealedIdentities(iam),
  ];
}

function readOnly({ options }: BuiltNode): Finding[] {
  if (!options.readOnly) return [];

  const text = "The server is read-only: nothing is written, healed, expired or replicated.";
  return [{ state: "no-write", headline: text, text, action: "To change the store, start it without --read-only." }];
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

function unreadableKeys({ store }: BuiltNode): Finding[] {
  const texts = store.drives().flatMap(({ unreadableText }) => unreadableText ?? []);
  return texts.map((text) => ({
    state: "degraded",
    headline: "The server has no permission to read some of its files.",
    text: `Drive ${text}.`,
    action: "Give the bucket's folders and files to the server's user with chown -R, and read that key again.",
  }));
}

function doubtedClock({ store, endpoint }: BuiltNode): Finding[] {
  const { time } = store.timeKeeper;
  const { clockMs, believedMs, isBelieved } = time.facts();
  if (isBelieved) return [];

  const minuteOf = (ms: number): string => `${new Date(ms).toISOString().slice(0, 16).replace("T", " ")} UTC`;
  const change = time.marginMs > 0 ? "was once set back, and says" : "has jumped to";
  return [
    {
      state: "safe",
      headline: "The clock is not believed, so expiry is delayed.",
      text: `The clock of ${endpoint} ${change} ${minuteOf(clockMs)}. The store goes by ${minuteOf(believedMs)}.`,
      action: "If the clock is wrong, correct it. If it is right, sherd clock shows what would expire, and accepts it.",
    },
  ];
}

function sealedIdentities({ sealFailure }: IamStore): Finding[] {
  if (sealFailure === null) return [];
  return [
    {
      state: "degraded",
      headline: "Only root can sign in, because the users cannot be decrypted.",
      text: `Only root can sign in: ${sealFailure}`,
      action:
        "Start with the right master key. If it is lost for good, start once with a new one and --accept-key-loss.",
    },
  ];
}
