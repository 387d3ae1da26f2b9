/**
 * Directed runs, for planted bugs that need more coincidences than random runs bring. Requests follow each other, and
 * the schedule says which drives their messages reach.
 */
import type { Action, KeyOperation } from "../sim/cluster/key-history.ts";
import type { DirectedPlant, Plant } from "./plants.ts";
import { perform } from "./requests.ts";
import { resolve } from "./resolve.ts";
import { type Call, Coordinator, type Steps, World } from "./world.ts";

/** The positions of the drives that each kind of message reaches. `others` is for the kinds that are not named. */
type Reach = { readonly others: readonly number[] } & Readonly<Record<string, readonly number[]>>;

interface Step {
  readonly action: Action | "resolve";
  readonly reach: Reach;
}

const ALL = [0, 1, 2];
const TWO_VERSIONS: readonly Step[] = [
  { action: { kind: "put", id: "v1", content: 1, over: null }, reach: { others: ALL } },
  { action: { kind: "put", id: "v2", content: 2, over: null }, reach: { others: ALL } },
];
const TAG_BOTH: Action = { kind: "tag", name: "tag", value: 3, ids: ["v1", "v2"] };
const GET_FIRST: Action = { kind: "get", id: "v1" };
const REMOVE_SECOND = { kind: "remove", id: "v2", isPlain: false, over: null } as const;

const SCHEDULES: Record<DirectedPlant, readonly Step[]> = {
  // Only drive 0 gets the patch. If drive 1 is rolled forward with a part of it, the tag of v1 comes and goes.
  "help-patches-one": [
    ...TWO_VERSIONS,
    { action: TAG_BOTH, reach: { read: ALL, commit: [0], others: [] } },
    { action: "resolve", reach: { others: [0, 1] } },
    { action: GET_FIRST, reach: { others: [0, 1] } },
    { action: GET_FIRST, reach: { others: [1, 2] } },
  ],
  // Drive 0 misses the removal of a marker that it has in doubt. If it suffices for a roll-forward, the marker is back.
  "marker-from-few": [
    ...TWO_VERSIONS,
    { action: { kind: "mark", id: "v3" }, reach: { read: ALL, commit: [0, 1], others: [] } },
    { action: { ...REMOVE_SECOND, id: "v3" }, reach: { read: ALL, others: [1, 2] } },
    { action: "resolve", reach: { others: [0, 2] } },
    { action: { kind: "get", id: null }, reach: { others: ALL } },
  ],
  // Drive 0 keeps an acknowledged patch in doubt. If v1 on drive 1 does not prove the commit, drive 0 is rolled back.
  "patched-one-ignored": [
    ...TWO_VERSIONS,
    { action: TAG_BOTH, reach: { settle: [1], others: [0, 1] } },
    { action: REMOVE_SECOND, reach: { others: [1, 2] } },
    { action: "resolve", reach: { others: ALL } },
    { action: GET_FIRST, reach: { others: [0, 2] } },
  ],
  // Drive 0 keeps an acknowledged removal in doubt. If the new v2 on drive 1 counts against it, v1 is back.
  "rewrite-undoes-removal": [
    ...TWO_VERSIONS,
    { action: { ...REMOVE_SECOND, also: ["v1"] }, reach: { settle: [1], others: [0, 1] } },
    { action: { kind: "put", id: "v2", content: 3, over: null }, reach: { others: [1, 2] } },
    { action: "resolve", reach: { others: ALL } },
    { action: GET_FIRST, reach: { others: ALL } },
  ],
};

class DirectedCoordinator extends Coordinator {
  constructor(
    world: World,
    name: string,
    private readonly reach: Reach,
  ) {
    super(world, name);
  }

  override send<T>(what: string, call: Call<T>, heard?: (position: number, answer: T | undefined) => void): number {
    const [kind = ""] = what.split(" ");
    const reached = this.reach[kind] ?? this.reach.others;
    return super.send(what, (position) => (reached.includes(position) ? call(position) : null), heard);
  }
}

function* take(by: Coordinator, action: Step["action"], history: KeyOperation[]): Steps<void> {
  if (action === "resolve") {
    yield* resolve(by);
    return;
  }

  const start = by.world.now;
  const { outcome, seen } = yield* perform(by, action);
  const end = outcome === "unknown" ? Infinity : by.world.now;
  history.push({ node: history.length, action, start, end, outcome, seen, words: "" });
}

/** Runs the schedule that was written for the bug `name` on three drives, and returns what the clients saw. */
export function runSchedule(name: DirectedPlant, plant: Plant | null): KeyOperation[] {
  const world = new World(1, { size: ALL.length, classes: [2] }, plant, false);
  world.network = { loss: 0, doubling: 0, delay: 0 };

  const history: KeyOperation[] = [];
  for (const [i, { action, reach }] of SCHEDULES[name].entries()) {
    const by = new DirectedCoordinator(world, `c${i}`, reach);
    by.start(take(by, action, history));
    world.run();
  }
  return history;
}
