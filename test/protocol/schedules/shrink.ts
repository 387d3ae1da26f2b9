/** Makes a failing script as short and as plain as it can be. */
import { playScript } from "./play.ts";
import { type Script, SHAPE_DEFAULTS, TURN_DEFAULTS, type Turn } from "./script.ts";

/** Drops turns and faults for as long as the script has the same problem. */
export function shrink(script: Script, problem: string): Script {
  let best = script;
  for (;;) {
    const simpler = simplerScripts(best).find((candidate) => playScript(candidate) === problem);
    if (simpler === undefined) return best;
    best = simpler;
  }
}

function* simplerScripts({ shape, turns }: Script): Generator<Script> {
  for (const i of turns.keys()) yield { shape, turns: turns.toSpliced(i, 1) };

  for (const simplify of [withoutSetting, withEarlierRound, withPlainerLetter]) {
    for (const [i, turn] of turns.entries()) {
      for (const simpler of simplify(turn)) yield { shape, turns: turns.with(i, simpler) };
    }
  }

  for (const name of ["hosts", "marks", "empty"] as const) {
    if (shape[name] !== SHAPE_DEFAULTS[name]) yield { shape: { ...shape, [name]: SHAPE_DEFAULTS[name] }, turns };
  }
}

function* withoutSetting(turn: Turn): Generator<Turn> {
  for (const round of Object.keys(turn.fates)) {
    const { [round]: _, ...fates } = turn.fates;
    yield { ...turn, fates };
  }

  for (const name of ["clock", "node", "pick", "drive"] as const) {
    if (turn[name] !== TURN_DEFAULTS[name]) yield { ...turn, [name]: TURN_DEFAULTS[name] };
  }
}

function* withEarlierRound(turn: Turn): Generator<Turn> {
  for (const [round, pattern] of Object.entries(turn.fates)) {
    const earlier = round.replace(/\d+$/, (count) => String(Math.max(1, Number(count) - 1)));
    const { [round]: _, ...others } = turn.fates;
    if (!(earlier in turn.fates)) yield { ...turn, fates: { ...others, [earlier]: pattern } };
  }
}

/** From the plainest on. Any other letter is less plain than these. */
const PLAIN_LETTERS = [".", "x", "h"];

function* withPlainerLetter(turn: Turn): Generator<Turn> {
  for (const [round, pattern] of Object.entries(turn.fates)) {
    for (const [drive, letter] of [...pattern].entries()) {
      for (const plainer of PLAIN_LETTERS) {
        if (plainer === letter) break;
        yield { ...turn, fates: { ...turn.fates, [round]: [...pattern].with(drive, plainer).join("") } };
      }
    }
  }
}
