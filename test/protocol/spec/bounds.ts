/** The bounds of a check, and their text: `2+2 F=3 fences=3 late=1 slow=fence`. README.md explains each. */
import { readFileSync } from "node:fs";

const KINDS = ["put", "put-if", "patch", "remove-if", "remove"];
const SLOW = ["none", "fence", "read"];
const PROMPT = ["first", "second", "none"];
const FENCES_MAX = 4;
const NUMBERS = ["F", "fences", "idle", "late", "forgets", "crashes", "replaces", "rebuilding", "hints", "slot"];
const WORDS = ["first", "second", "prompt", "slow", "without", "form"];

/** The rules that a run can take out, by name. */
export const RULES: ReadonlyMap<string, number> = new Map(
  [...readFileSync(`${import.meta.dir}/rules.pml`, "utf8").matchAll(/^#define (\w+) (\d+)/gm)].map(
    ([, name, number]) => [name as string, Number(number)],
  ),
);

/** One execution of the checker: one pair of writes, and one place of the second's stamp among the fences. */
export interface Run {
  /** Bounds that select only this run. */
  readonly text: string;
  /** The numbers that main.pml reads. */
  readonly numbers: readonly number[];
}

export interface Bounds {
  readonly k: number;
  readonly m: number;
  /** The file of the rare path, without its ending. */
  readonly form: string;
  readonly runs: readonly Run[];
}

/** Throws for what it does not understand. */
export function parseBounds(text: string): Bounds {
  const [layout = "", ...words] = text.trim().split(/\s+/);
  const [k, m] = layout.split("+").map(Number);
  if (!k || !m || k < m || k + m > 6) throw new Error(`"${layout}" is no layout of up to six drives, such as 2+2`);

  const given = new Map(words.map((word) => word.split("=") as [string, string]));
  const unknown = [...given.keys()].find((name) => !NUMBERS.includes(name) && !WORDS.includes(name));
  if (unknown !== undefined) throw new Error(`there is no bound "${unknown}"`);

  return { k, m, form: given.get("form") ?? "shipped", runs: runsOf(text, given, k, m) };
}

function runsOf(text: string, given: ReadonlyMap<string, string>, k: number, m: number): Run[] {
  const fastQuorum = Number(given.get("F") ?? (k === m ? k + 1 : k));
  const fences = Number(given.get("fences") ?? 1);
  if (fences > FENCES_MAX) throw new Error(`a run has at most ${FENCES_MAX} fences`);

  const without = given.get("without");
  if (without !== undefined && !RULES.has(without)) throw new Error(`there is no rule "${without}"`);

  const shared = [
    fences,
    Number(given.get("idle") ?? 0),
    Number(given.get("late") ?? k + m),
    indexIn(PROMPT, given.get("prompt") ?? "none"),
    indexIn(SLOW, given.get("slow") ?? "none"),
    Number(given.get("forgets") ?? 0),
    Number(given.get("crashes") ?? 0),
    Number(given.get("replaces") ?? 0),
    Number(given.get("rebuilding") ?? 0),
    Number(given.get("hints") ?? 0),
    RULES.get(without ?? "") ?? 0,
  ];

  const slots = given.has("slot") ? [Number(given.get("slot"))] : Array.from({ length: fences + 1 }, (_, i) => i + 1);
  const general = text.replace(/ (first|second|slot)=\S+/g, "");
  const runs: Run[] = [];
  for (const first of given.get("first")?.split(",") ?? KINDS) {
    for (const second of given.get("second")?.split(",") ?? KINDS) {
      for (const slot of slots) {
        const numbers = [fastQuorum, indexIn(KINDS, first) + 1, indexIn(KINDS, second) + 1, slot, ...shared];
        runs.push({ text: `${general} first=${first} second=${second} slot=${slot}`, numbers });
      }
    }
  }
  return runs;
}

function indexIn(words: readonly string[], word: string): number {
  if (!words.includes(word)) throw new Error(`"${word}" is none of ${words.join(", ")}`);
  return words.indexOf(word);
}
