/**
 * What clients did to one key and were told, and whether that can be: the key is a list of versions, newest first. An
 * operation whose outcome is unknown may take effect once, at any time after its start, or never; one that failed never
 * does.
 */
import { hasOrder } from "../linearizable.ts";

/** Number of a content; 0 = nothing there, or a delete marker. */
export type Content = number;
/** Bytes that nobody wrote. */
export const NOBODYS: Content = -1;

export interface Seen {
  readonly content: Content;
  readonly tag: number;
}
export const NOTHING: Seen = { content: 0, tag: 0 };

export type Action =
  /** Of the latest version, or of one. */
  | { readonly kind: "get"; readonly id: string | null }
  /** `over`: only over that content (If-Match, appends; 0 = If-None-Match). null = whatever is there. */
  | { readonly kind: "put"; readonly id: string; readonly content: Content; readonly over: Content | null }
  /** Metadata of the latest version. */
  | { readonly kind: "tag"; readonly tag: number }
  | { readonly kind: "mark"; readonly id: string }
  | { readonly kind: "remove"; readonly id: string };

export interface KeyOperation {
  readonly node: number;
  readonly action: Action;
  readonly start: number;
  end: number;
  /** "refused": its condition did not hold, or there was nothing to do it to. */
  outcome: "ok" | "refused" | "failed" | "unknown";
  seen: Seen | null;
  /** For who reads the history. */
  words: string;
}

interface Version extends Seen {
  readonly id: string;
}

/** A state as text: versions, newest first. */
type State = string;

function after({ action, outcome, seen }: KeyOperation, state: State): State | null {
  const versions = JSON.parse(state) as Version[];
  const latest = versions[0] ?? NOTHING;
  const isOk = outcome !== "refused";
  const becomes = (next: readonly Version[]): State | null => (isOk ? JSON.stringify(next) : null);
  switch (action.kind) {
    case "get": {
      const found = action.id === null ? latest : (versions.find(({ id }) => id === action.id) ?? NOTHING);
      return found.content === seen?.content && found.tag === seen.tag ? state : null;
    }
    case "put": {
      const { id, content, over } = action;
      if (over !== null && (latest.content === over) !== isOk) return null;
      if (!isOk) return state;
      return becomes([{ id, content, tag: 0 }, ...versions.filter((version) => version.id !== id)]);
    }
    case "tag":
      if ((latest.content !== 0) !== isOk) return null;
      return isOk ? becomes([{ ...(versions[0] as Version), tag: action.tag }, ...versions.slice(1)]) : state;
    case "mark":
      return becomes([{ id: action.id, content: 0, tag: 0 }, ...versions]);
    case "remove": {
      const left = versions.filter(({ id }) => id !== action.id);
      // S3 answers a removal alike, whether the version was there or not.
      if (isOk) return becomes(left);
      return left.length < versions.length ? null : state;
    }
  }
}

export function canBe(history: readonly KeyOperation[]): boolean {
  const told = history.filter(
    ({ outcome, action }) => outcome !== "failed" && !(action.kind === "get" && outcome === "unknown"),
  );
  return hasOrder<KeyOperation, State>(told, "[]", after);
}

export function describe(history: readonly KeyOperation[]): string {
  return [...history]
    .sort((a, b) => a.start - b.start)
    .map(({ node, start, end, action, outcome, seen, words }) => {
      const { kind, ...rest } = action;
      const what = JSON.stringify(rest).replaceAll('"', "");
      const saw = seen === null ? "" : ` saw ${seen.content}${seen.tag === 0 ? "" : ` tag ${seen.tag}`}`;
      return `${start.toFixed(1)}-${end.toFixed(1)} ms node ${node}: ${kind} ${what} ${outcome}${saw}${words}`;
    })
    .join("\n");
}
