/**
 * Preloaded into a server: counts the steps that each turn of its event loop takes. The server's own code counts calls
 * and loop iterations (`counted-code.ts`); engine operations on a whole string, array or buffer count by their length.
 * Each response has headers with the total so far, the steps of the longest turn since the previous response, and where
 * a turn exceeded the limit.
 */
import { plugin } from "bun";
import { countSteps } from "./counted-code.ts";

const { BOUND } = process.env;
const bound = Number(BOUND);
/** The length of a string or buffer that the engine processes in the time of one step. */
const UNITS_A_STEP = 32;

const count = { all: 0, turn: 0, most: 0, at: "" };

function add(steps: number): void {
  if (count.turn === 0) setImmediate(turnOver);
  const before = count.turn;
  count.turn += steps;
  count.all += steps;
  if (before < bound && count.turn >= bound) count.at = place();
}
/** Where the turn was when it exceeded the limit. */
function place(): string {
  const frames = new Error("beyond the bound").stack?.split("\n") ?? [];
  const own = frames.flatMap((line) => /at (?:async )?(\S+) .*\/(src\/\S+?):/.exec(line)?.slice(1, 3).join(" ") ?? []);
  return own.slice(0, 6).join(" < ");
}
function turnOver(): void {
  count.most = Math.max(count.most, count.turn);
  count.turn = 0;
}

const $step = (): true => {
  add(1);
  return true;
};
function* $each<T>(items: Iterable<T>): Generator<T> {
  for (const item of items) {
    add(1);
    yield item;
  }
}
Object.assign(globalThis, { $counting: { $step, $each } });

// biome-ignore lint/suspicious/noExplicitAny: any function of the engine
type Native = (this: any, ...given: any[]) => any;
/** Counts what `units` says of a call. */
function weigh(
  owner: object,
  names: readonly string[],
  units: (self: never, result: never, given: never) => number,
): void {
  for (const name of names) {
    const native = Reflect.get(owner, name) as Native;
    const counted: Native = function (...given) {
      const result: unknown = native.apply(this, given);
      add(1 + Math.floor(units(this as never, result as never, given as never) / UNITS_A_STEP));
      return result;
    };
    Object.defineProperty(owner, name, { value: counted, writable: true, configurable: true });
  }
}
type Sized = { readonly length: number };
const ofSelf = (self: Sized): number => self.length;
const ofResult = (_: unknown, result: Sized): number => result.length;
const searched = ({ length }: Sized, found: number, [, from = 0]: [unknown, number?]): number =>
  (found < 0 ? length : found) - Math.min(from, length);

weigh(String.prototype, ["indexOf"], searched);
weigh(
  String.prototype,
  ["includes", "split", "replace", "replaceAll", "toLowerCase", "toUpperCase", "trim", "normalize", "lastIndexOf"],
  ofSelf,
);
weigh(Array.prototype, ["indexOf"], searched);
weigh(Array.prototype, ["includes", "join", "concat", "splice", "shift", "unshift", "sort", "toSorted"], ofSelf);
weigh(Uint8Array.prototype, ["indexOf"], searched);
weigh(Buffer.prototype, ["toString", "latin1Slice", "utf8Slice"], ofResult);
weigh(Buffer, ["concat"], ofResult);
weigh(JSON, ["parse"], (_, __, [text]: [string]) => 4 * text.length);
weigh(JSON, ["stringify"], (_, text: string | undefined) => 4 * (text?.length ?? 0));
/** A sticky regular expression matches at one position only, and does not scan the rest of the text. */
weigh(RegExp.prototype, ["exec"], (self: RegExp, found: RegExpExecArray | null, [text]: [string]) =>
  found === null && (self.sticky || self.source.startsWith("^")) ? 0 : 8 * (found?.[0] ?? text).length,
);

const transpiler = new Bun.Transpiler({ loader: "ts" });
plugin({
  name: "steps",
  setup(build) {
    build.onLoad({ filter: /\/src\/.*\.ts$/ }, async ({ path }) => ({
      contents: countSteps(transpiler.transformSync(await Bun.file(path).text())),
      loader: "js",
    }));
  },
});

const { ConnectionResponder } = await import("#base/http/response.ts");
const { start } = ConnectionResponder.prototype;
ConnectionResponder.prototype.start = function (status, headers, length) {
  const withSteps = [...headers];
  withSteps.push(["x-steps", String(Math.max(count.most, count.turn))], ["x-steps-all", String(count.all)]);
  if (count.at !== "") withSteps.push(["x-steps-at", count.at]);
  Object.assign(count, { turn: 1, most: 0, at: "" }); // later work counts for the next one
  return start.call(this, status, withSteps, length);
};
