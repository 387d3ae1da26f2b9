/**
 * The history of one key, and the check that it is linearizable. The key is a list of versions, newest first. An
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
  /** Two entries of the metadata. Each can be changed without the other. */
  readonly tag: number;
  readonly note: number;
}
export const NOTHING: Seen = { content: 0, tag: 0, note: 0 };

/** A version that is given a past time sorts below all versions without one. The greater `age` is the older time. */
export interface Aged {
  readonly age?: number | undefined;
}

export type Action =
  /** Of the latest version, or of one. */
  | { readonly kind: "get"; readonly id: string | null }
  /** `over`: only over that content (If-Match, appends; 0 = If-None-Match). null = whatever is there. */
  | ({ readonly kind: "put"; readonly id: string; readonly content: Content; readonly over: Content | null } & Aged)
  /** Metadata of the latest version, or of all of `ids` in one step, and only if all are there. */
  | { readonly kind: "tag"; readonly name: "tag" | "note"; readonly value: number; readonly ids?: readonly string[] }
  | ({ readonly kind: "mark"; readonly id: string } & Aged)
  /**
   * `over`: only if the version has that content. `isPlain`: a DELETE without conditions in a bucket without versions.
   * S3 responds the same whether the version was there or not. Every other removal reports that it removed the version.
   * `also`: further versions that go in the same step, and only if all are there. `whileLatest`: only if that id
   * is the latest version's.
   */
  | {
      readonly kind: "remove";
      readonly id: string;
      readonly also?: readonly string[];
      readonly over: Content | null;
      readonly whileLatest?: string;
      readonly isPlain: boolean;
    };

export interface KeyOperation {
  readonly node: number;
  readonly action: Action;
  readonly start: number;
  end: number;
  /** "refused": its condition did not hold, or its target did not exist. */
  outcome: "ok" | "refused" | "failed" | "unknown";
  seen: Seen | null;
  /** A description for the trace. */
  words: string;
}

interface Version extends Seen, Aged {
  readonly id: string;
}

/** Adds a version, or replaces the one with its id. */
function withVersion(versions: readonly Version[], added: Version): readonly Version[] {
  const others = versions.filter(({ id }) => id !== added.id);
  return [added, ...others].sort((a, b) => (a.age ?? 0) - (b.age ?? 0));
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
      return found.content === seen?.content && found.tag === seen.tag && found.note === seen.note ? state : null;
    }
    case "put": {
      const { id, content, over, age } = action;
      if (over !== null && (latest.content === over) !== isOk) return null;
      if (!isOk) return state;
      return becomes(withVersion(versions, { ...NOTHING, id, content, age }));
    }
    case "tag": {
      const named = action.ids?.map((id) => versions.find((version) => version.id === id) ?? NOTHING) ?? [latest];
      if (named.every(({ content }) => content !== 0) !== isOk) return null;
      if (!isOk) return state;
      return becomes(versions.map((one) => (named.includes(one) ? { ...one, [action.name]: action.value } : one)));
    }
    case "mark":
      return becomes(withVersion(versions, { ...NOTHING, id: action.id, age: action.age }));
    case "remove": {
      const found = versions.find(({ id }) => id === action.id);
      const { also = [] } = action;
      const isNamed = ({ id }: Version): boolean => id === action.id || also.includes(id);
      // Each version is an entry of its own to the client, so an unanswered request may remove those that concurrent
      // requests left.
      if (outcome === "unknown" && also.length > 0) return becomes(versions.filter((version) => !isNamed(version)));
      const areAllThere = also.every((id) => versions.some((version) => version.id === id));
      const isDue = action.whileLatest === undefined || action.whileLatest === versions[0]?.id;
      const isThere = areAllThere && isDue && found !== undefined && found.content === (action.over ?? found.content);
      if (isThere !== isOk && !(isOk && action.isPlain)) return null;
      return isOk ? becomes(versions.filter((version) => !isNamed(version))) : state;
    }
  }
}

export function canBe(history: readonly KeyOperation[]): boolean {
  const reported = history.filter(
    ({ outcome, action }) => outcome !== "failed" && !(action.kind === "get" && outcome === "unknown"),
  );
  // The search is quicker if it tries operations with an unknown outcome last.
  reported.sort((a, b) => (a.end === b.end ? 0 : a.end - b.end));
  return hasOrder<KeyOperation, State>(reported, "[]", after);
}

export function describe(history: readonly KeyOperation[]): string {
  return [...history]
    .sort((a, b) => a.start - b.start)
    .map(({ node, start, end, action, outcome, seen, words }) => {
      const { kind, ...rest } = action;
      const what = JSON.stringify(rest).replaceAll('"', "");
      const labels = seen === null || seen.tag + seen.note === 0 ? "" : ` tag ${seen.tag} note ${seen.note}`;
      const saw = seen === null ? "" : ` saw ${seen.content}${labels}`;
      return `${start.toFixed(1)}-${end.toFixed(1)} ms node ${node}: ${kind} ${what} ${outcome}${saw}${words}`;
    })
    .join("\n");
}
