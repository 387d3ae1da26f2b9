/**
 * How a coordinator reads the key (docs/internals/protocol.md §3.3, §3.6). The code is
 * src/erasure/protocol/read-version.ts.
 */
import type { State } from "./drive.ts";
import { agreeing, half, mayBeMoving, type Reading, reconcileKey } from "./evidence.ts";
import { resolve } from "./resolve.ts";
import type { Coordinator, Responses, Steps } from "./world.ts";

const LOOKS_MAX = 4;
const TRIES = 2;

export function readRound(by: Coordinator, isAsked = (_position: number) => true): Steps<Responses<State>> {
  return by.query("read", (position) => (isAsked(position) ? (drive) => drive.read() : null));
}

/** `isQuick`: a minimal quorum is queried first. Null: the response is 503. */
export function* readKey(by: Coordinator, isQuick: boolean): Steps<Reading | null> {
  for (let tries = 0; tries < TRIES; tries++) {
    const found = yield* isQuick ? readFew(by) : verdict(by, yield* readRound(by));
    if (found === "too few") return null;
    if (found !== "doubt") return found;
    yield* by.pause(30);
    yield* resolve(by);
  }
  return null;
}

function* readFew(by: Coordinator): Steps<ReturnType<typeof reconcileKey>> {
  const { size, classes } = by.world.shape;
  const few = Math.max(classes[0], half(size));
  const from = Math.floor(by.world.next() * size);
  const isFirst = (position: number): boolean => (position + from) % size < few;
  const first = yield* readRound(by, isFirst);
  const quick = agreeing(first, few);
  if (quick !== null && quick.versions.length > 0) return quick;
  const rest = yield* readRound(by, (position) => !isFirst(position));
  return yield* verdict(
    by,
    first.map((state, position) => state ?? rest[position]),
  );
}

function isUnchanged({ world }: Coordinator, one: State | undefined, other: State | undefined): boolean {
  if (one?.stamp !== other?.stamp) return false;
  return world.plant === "looks-by-stamps" || (one?.prev === null) === (other?.prev === null);
}

/** Reconciles the responses. While they may straddle a change, it rereads until two reads agree. */
function* verdict(by: Coordinator, first: Responses<State>): Steps<ReturnType<typeof reconcileKey>> {
  let found = agreeing(first, first.length);
  if (found !== null) return found;
  let [before, states]: [Responses<State> | null, Responses<State>] = [null, first];
  for (let looks = 0; looks <= LOOKS_MAX; looks++) {
    const reconciled = reconcileKey(by.world, states);
    if (typeof reconciled === "string") return reconciled;
    found = reconciled;
    const isStill = before?.every((state, position) => isUnchanged(by, state, states[position])) === true;
    if (isStill || !mayBeMoving(by.world, found)) return found;
    [before, states] = [states, yield* readRound(by)];
  }
  return "too few";
}
