/** The order of events of one run, for a person to read. */
import { describe, type KeyOperation } from "../../sim/cluster/key-history.ts";
import type { Call } from "./node.ts";
import { formatTurn, type Turn } from "./script.ts";
import { describeState } from "./views.ts";
import type { World } from "./world.ts";

/** The node of a ghost's reads in a history. */
export const GHOST = -1;

const STAMP = /\d{18,}/g;

export class Trace {
  private readonly lines: string[] = [];
  private lastStates = "";

  turn(turn: Turn): void {
    this.lines.push(formatTurn(turn));
  }

  /** The drives' states are shown if they have changed. */
  round(node: number, calls: readonly Call[], letters: readonly string[], { drives }: World): void {
    if (calls.length === 0) return;

    const rounds = [...new Set(calls.map(({ kind }) => kind))].map((kind) => {
      const letterOf = (drive: number): string =>
        letters[calls.findIndex((call) => call.kind === kind && call.drive === drive)] ?? "-";
      return `${kind} ${[...drives.keys()].map(letterOf).join("")}`;
    });

    const states = drives.map(({ state }) => `${describeState(state)} p${state.promised}`).join(" | ");
    const line = `  node ${node}: ${rounds.join(", ").padEnd(20)} ${states === this.lastStates ? "" : states}`;
    this.lines.push(line.trimEnd());
    this.lastStates = states;
  }

  response(node: number, outcomes: readonly string[]): void {
    this.lines.push(`  node ${node} responds: ${outcomes.join(", ")}`);
  }

  /** Adds the history, without the ghosts that saw the same as the one before. */
  end(history: readonly KeyOperation[]): void {
    const lastSeen = new Map<string, string>();
    const news = history.filter(({ node, action, seen }) => {
      const query = JSON.stringify(action);
      const response = `${seen?.content} ${seen?.tag} ${seen?.note}`;
      const isNews = node !== GHOST || lastSeen.get(query) !== response;
      if (node === GHOST) lastSeen.set(query, response);
      return isNews;
    });
    this.lines.push("", describe(news).replaceAll(`node ${GHOST}`, "ghost"));
  }

  /** Each stamp is replaced by its rank. */
  toString(): string {
    const text = this.lines.join("\n");
    const stamps = [...new Set(text.match(STAMP))].sort();
    return text.replaceAll(STAMP, (stamp) => String(stamps.indexOf(stamp) + 1));
  }
}
