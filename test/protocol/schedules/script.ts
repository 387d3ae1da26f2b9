/**
 * A script names a store, and the turns that are played on it. In a turn one node runs, and the script says what
 * becomes of each of its calls. README.md describes the text form.
 */

export interface Shape {
  /** The shards of a new object. Each pool is one set of so many drives. */
  readonly data: number;
  readonly parity: number;
  /** The machines over which a set is spread. With more than one, F covers the drives of a machine. */
  readonly hosts: number;
  readonly pools: number;
  /** 1: a key that is in one pool gets its mark. 0: all pools are always read. */
  readonly marks: number;
  /** 1: objects are empty, so a roll-forward needs no shards. */
  readonly empty: number;
}

export const PUTS = ["put", "put-if", "put-version", "put-version-if", "put-dated", "mark"] as const;
export const CHANGES = [
  "remove",
  "remove-if",
  "remove-plainly",
  "remove-several",
  "expire",
  "tag",
  "tag-several",
] as const;
const CHORES = ["resolve", "heal", "fence", "move", "tier"] as const;
const UPSETS = ["forget", "evict", "crash", "replace", "rebuilt"] as const;
const KINDS = ["get", ...PUTS, ...CHANGES, ...CHORES, ...UPSETS, "resume"] as const;

export type RequestKind = "get" | (typeof PUTS)[number] | (typeof CHANGES)[number];
export type Chore = (typeof CHORES)[number];
export type Upset = (typeof UPSETS)[number];
export type TurnKind = (typeof KINDS)[number];

export interface Turn {
  readonly kind: TurnKind;
  /** The drive that is upset, or that gives a request its pool, condition and ids. Counted from 0 through all pools. */
  readonly drive: number;
  /** Selects among versions, or among waiting nodes. */
  readonly pick: number;
  /** The clock of a new node: 0 = right, 1 = far ahead, -1 = far behind. */
  readonly clock: number;
  /** The request goes to the n-th idle node, with what that remembers. 0: to a new node. */
  readonly node: number;
  /** A letter for each drive, by round. "commit1" is the turn's first round of commits, and "rest" is any other. */
  readonly fates: Readonly<Record<string, string>>;
}

export interface Script {
  readonly shape: Shape;
  readonly turns: readonly Turn[];
}

export const SHAPE_DEFAULTS = { hosts: 1, pools: 1, marks: 0, empty: 0 } as const;
export const TURN_DEFAULTS = { drive: 0, pick: 0, clock: 0, node: 0 } as const;

export function sizeOf({ data, parity }: Shape): number {
  return data + parity;
}

export function isChore(kind: TurnKind): kind is Chore {
  return CHORES.some((chore) => chore === kind);
}

export function isUpset(kind: TurnKind): kind is Upset {
  return UPSETS.some((upset) => upset === kind);
}

/** Reads the form that `formatScript` writes. Line breaks separate turns too. Throws if it is not understood. */
export function parseScript(text: string): Script {
  const [shape = "", ...turns] = text.trim().split(/\s*[;\n]\s*/);
  return { shape: parseShape(shape), turns: turns.map(parseTurn) };
}

function parseShape(text: string): Shape {
  const [coding = "", ...words] = text.split(" ");
  const [, data, parity] = /^(\d+)\+(\d+)$/.exec(coding) ?? [];
  const { numbers, fates } = parseWords(words, SHAPE_DEFAULTS);
  if (data === undefined || Object.keys(fates).length > 0) throw new Error(`"${text}" is no store, such as "2+2"`);

  return { data: Number(data), parity: Number(parity), ...numbers };
}

function parseTurn(text: string): Turn {
  const [name, ...words] = text.split(" ");
  const kind = KINDS.find((known) => known === name);
  if (kind === undefined) throw new Error(`"${text}" begins with none of ${KINDS.join(", ")}`);

  const { numbers, fates } = parseWords(words, TURN_DEFAULTS);
  return { kind, ...numbers, fates };
}

function parseWords<Name extends string>(
  words: readonly string[],
  defaults: Readonly<Record<Name, number>>,
): { numbers: Record<Name, number>; fates: Record<string, string> } {
  const numbers: Record<Name, number> = { ...defaults };
  const fates: Record<string, string> = {};
  for (const word of words) {
    const [name = "", value = ""] = word.split("=");
    if (name in defaults && /^-?\d+$/.test(value)) numbers[name as Name] = Number(value);
    else if (/^(rest|[a-zA-Z]+\d+)=[.xtuhlsf]+$/.test(word)) fates[name] = value;
    else throw new Error(`"${word}" is neither a setting nor the fates of a round`);
  }
  return { numbers, fates };
}

export function formatScript({ shape, turns }: Script): string {
  const store = [`${shape.data}+${shape.parity}`, ...settingsOf(shape, SHAPE_DEFAULTS)].join(" ");
  return [store, ...turns.map(formatTurn)].join("; ");
}

export function formatTurn(turn: Turn): string {
  const fates = Object.entries(turn.fates).map(([round, letters]) => `${round}=${letters}`);
  return [turn.kind, ...settingsOf(turn, TURN_DEFAULTS), ...fates].join(" ");
}

function settingsOf<Name extends string>(
  values: Readonly<Record<NoInfer<Name>, number>>,
  defaults: Readonly<Record<Name, number>>,
): string[] {
  const names = Object.keys(defaults) as Name[];
  return names.filter((name) => values[name] !== defaults[name]).map((name) => `${name}=${values[name]}`);
}
