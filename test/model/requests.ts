/**
 * The requests of clients: what is read for each, and which change follows. The code is src/erasure/pools/pools.ts and
 * src/erasure/pools/optimistic-removal.ts.
 */
import { type Action, type KeyOperation, NOTHING } from "../sim/cluster/key-history.ts";
import type { Patch, Stamp, Version } from "./drive.ts";
import { agreeing, copiesOf, hasShards, majority, pickVersion, quorumOf, type Reading } from "./evidence.ts";
import { readKey, readRound } from "./read.ts";
import { patchBetween } from "./resolve.ts";
import type { Coordinator, Steps } from "./world.ts";
import { commitChange, type Plan } from "./write.ts";

export type ClientResult = Pick<KeyOperation, "outcome" | "seen">;
type Outcome = ClientResult["outcome"];
type Write = Exclude<Action, { kind: "get" }>;

const READINGS_MAX = 3;

export function* perform(by: Coordinator, action: Action): Steps<ClientResult> {
  if (action.kind !== "get") return { outcome: yield* change(by, action), seen: null };
  const reading = yield* readKey(by, true);
  const found = reading === null ? "undecided" : pickVersion(reading, action.id);
  if (reading === null || found === "undecided" || (found !== undefined && !hasShards(reading, found)))
    return { outcome: "failed", seen: null };
  return {
    outcome: "ok",
    seen: found === undefined ? NOTHING : { content: found.content, tag: found.tag, note: found.note },
  };
}

function* change(by: Coordinator, action: Write): Steps<Outcome> {
  if (action.kind === "remove" && action.isPlain) return yield* removePlainly(by, action);
  if (action.kind !== "put" || action.over !== null) return yield* writeOnRead(by, action);
  const ending = yield* commitChange(by, planOf(by, action, null, undefined) as Plan);
  return ending === "committed" ? "ok" : ending === "unknown" ? ending : "failed";
}

/** The ids that a request names. None: it is about the latest version. */
function namedBy(action: Write): readonly string[] {
  if (action.kind === "remove") return [action.id, ...(action.also ?? [])];
  return action.kind === "tag" ? (action.ids ?? []) : [];
}

/** `only`: no other version may be changed. */
function* writeOnRead(by: Coordinator, action: Write, only?: Version): Steps<Outcome> {
  for (let readings = 0; readings < READINGS_MAX; readings++) {
    const reading = yield* readKey(by, false);
    if (reading === null) return "failed";
    const [first = null, ...more] = namedBy(action);
    const current = pickVersion(reading, first);
    if (current === "undecided" || (only !== undefined && (current ?? only).writeStamp !== only.writeStamp))
      return "failed";
    const others = more.map((id) => pickVersion(reading, id));
    if (others.includes("undecided")) return "failed";
    const plan = others.includes(undefined) ? null : planOf(by, action, reading, current);
    if (plan === null) return "refused";
    const ending = yield* commitChange(by, plan);
    if (ending !== "overtaken") return ending === "committed" ? "ok" : ending;
  }
  return "failed";
}

/** A DELETE that assumes that all drives have the state of one drive (ADR 0020). */
function* removePlainly(by: Coordinator, action: Extract<Action, { kind: "remove" }>): Steps<Outcome> {
  const { size } = by.world.shape;
  const own = Math.floor(by.world.next() * size);
  const state = (yield* readRound(by, (position) => position === own))[own];
  const guess = agreeing(new Array(size).fill(state), size);
  const [only, other] = guess?.versions ?? [];
  if (guess === null || only?.id !== action.id || other !== undefined) return yield* writeOnRead(by, action);
  const ending = yield* commitChange(by, planOf(by, action, { ...guess, isGuess: true }, only) as Plan);
  if (ending === "committed") return "ok";
  if (ending !== "unknown" || by.world.plant === "removal-takes-two") return yield* writeOnRead(by, action);
  const outcome = yield* writeOnRead(by, action, only);
  return outcome === "ok" || outcome === "refused" ? "ok" : "unknown";
}

/** Null: the condition does not hold, or there is nothing to change. */
function planOf(by: Coordinator, action: Write, reading: Reading | null, current: Version | undefined): Plan | null {
  const { size, classes } = by.world.shape;
  const usual = { quorum: majority(size), fastQuorum: majority(size), removes: null, isPlain: false, reading };
  if (action.kind === "remove") {
    const { id, also = [], isPlain } = action;
    const ids = [id, ...also];
    if (current === undefined || (action.over ?? current.content) !== current.content) return null;
    return { ...usual, removes: ids, isPlain, changeAt: () => ({ kind: "remove", ids }) };
  }
  if (action.kind === "tag") {
    if (current === undefined) return null;
    const named = action.ids?.map((id) => pickVersion(reading as Reading, id) as Version) ?? [current];
    if (named.some(({ content }) => content === 0)) return null;
    const patchOf = (version: Version, changed: Stamp, position: number): Patch => {
      const own = reading?.views[position]?.find(({ writeStamp }) => writeStamp === version.writeStamp);
      const from = by.world.plant === "patch-on-old-metadata" ? version : (own ?? version);
      return patchBetween(from, { ...version, [action.name]: action.value, changed });
    };
    return {
      ...usual,
      changeAt: (changed, at) => ({ kind: "patch", patches: named.map((version) => patchOf(version, changed, at)) }),
    };
  }
  if (action.kind === "put" && action.over !== null && action.over !== (current?.content ?? 0)) return null;
  const [content, k] = action.kind === "put" ? [action.content, by.world.pick(classes)] : [0, 0];
  const version = { id: action.id, writeStamp: 0, changed: 0, time: 0, content, k, tag: 0, note: 0 };
  return putPlan(by, reading, version, action.age === undefined ? undefined : -action.age);
}

/** `time`: the time that the version is given. Without one it takes the stamp. */
function putPlan(by: Coordinator, reading: Reading | null, version: Version, time: Stamp | undefined): Plan {
  const { size, spare = 0 } = by.world.shape;
  const quorum = quorumOf(version, size);
  const fastQuorum = Math.max(quorum, Math.min(size, copiesOf(version, size) + spare));
  const changeAt: Plan["changeAt"] = (stamp) => {
    const writeStamp = by.world.plant === "time-for-stamp" ? Math.abs(time ?? stamp) : stamp;
    return { kind: "put", version: { ...version, writeStamp, changed: writeStamp, time: time ?? stamp } };
  };
  return { quorum, fastQuorum, prefersPrecommit: version.k === 0, removes: null, isPlain: false, reading, changeAt };
}

/** Writes a version again with its id, time and metadata, as the mover of a pool does. No client may notice. */
export function* rewrite(by: Coordinator): Steps<void> {
  const reading = yield* readKey(by, false);
  if (reading === null || reading.versions.length === 0) return;
  const version = pickVersion(reading, by.world.pick(reading.versions).id);
  if (version === undefined || version === "undecided" || !hasShards(reading, version)) return;
  yield* commitChange(by, putPlan(by, reading, version, version.time));
}
