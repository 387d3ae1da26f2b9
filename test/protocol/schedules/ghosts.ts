/**
 * Ghosts are readers that see some of the drives, all at one instant, and leave no trace. They let a bad state fail at
 * once, whether or not a client happens to look.
 */
import { QuorumError } from "#base/core/quorum-error.ts";
import { markedVersion } from "#store/erasure/protocol/pool-mark.ts";
import { type KeyReading, reconcileKey } from "#store/erasure/protocol/reconcile-key.ts";
import { combine, type LocatedKey } from "#store/erasure/read/locate.ts";
import { pickVersion } from "#store/erasure/read/pick-version.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { KeyState } from "#store/storage/drive/drive.ts";
import { KEY } from "./memory-drive.ts";
import { type Copy, decode, describeState, versionIdOf } from "./views.ts";
import type { World } from "./world.ts";

/** A response to a request for the version `id`, or for the latest if that is null. */
export interface Sighting {
  readonly id: string | null;
  /** Null: there is no such version. */
  readonly copy: Copy | null;
}

type States = readonly (KeyState | undefined)[];

/** `combine` only passes its sets on. */
const NO_SET = {} as ErasureSet;

export class Ghosts {
  /** The different readings of a set, by the `traitsOf` its drives. Most turns change few of them. */
  private readonly known = new Map<string, readonly KeyReading[]>();

  constructor(private readonly world: World) {}

  /** The different responses that readers can get now, whichever drives they reach. */
  look(states: readonly KeyState[], ids: readonly string[]): Sighting[] {
    const byPool = poolsOf(this.world, states).map((own) => this.readingsOf(own));
    const marked = this.world.shape.marks > 0 ? byPool.flat().filter((one) => markedVersion(one, 0) !== undefined) : [];
    const all = [...productOf(byPool), ...marked.map((reading) => [reading])];

    const found: Sighting[] = [];
    for (const located of all.map(locate)) {
      for (const id of ids.length > 1 ? [null, ...ids] : [null]) {
        const copy = respond(located, id);
        const isKnown = found.some((one) => one.id === id && one.copy?.changed === copy?.changed);
        if (copy !== undefined && !isKnown) found.push({ id, copy });
      }
    }
    return found;
  }

  private readingsOf(states: readonly KeyState[]): readonly KeyReading[] {
    const traits = traitsOf(states);
    const name = traits.join();

    let readings = this.known.get(name);
    if (readings === undefined) {
      readings = distinct(subsetsOf(states, traits).flatMap((some) => read(this.world, some)));
      this.known.set(name, readings);
    }
    return readings;
  }
}

/** The key as all drives together show it. Null: some request would get no response. */
export function locateOnAll(world: World, states: readonly KeyState[]): LocatedKey | null {
  const readings = poolsOf(world, states).flatMap((own) => read(world, own));
  const isDecided = readings.every(({ merged }) => merged.undecided.length === 0);
  return readings.length === world.shape.pools && isDecided ? locate(readings) : null;
}

function poolsOf(world: World, states: readonly KeyState[]): KeyState[][] {
  return Array.from({ length: world.shape.pools }, (_, pool) => world.inPool(pool, states));
}

/** Equal for drives that a reader cannot tell apart. Stamps matter only beside a doubt or a new drive. */
function traitsOf(states: readonly KeyState[]): string[] {
  const doubts = states.filter(({ prev }) => prev !== null);
  const isPlain = doubts.length === 0 && states.every(({ isRebuilding }) => isRebuilding !== true);
  if (isPlain) return states.map(({ meta }) => decode(meta).text);

  // Of a promise it only matters which doubts it covers.
  const covered = ({ promised }: KeyState): number => doubts.filter(({ stamp }) => promised >= stamp).length;
  return states.map((state) => `${describeState(state)} ${covered(state)}`);
}

/** The subsets of at least half of the drives. Of drives with equal traits, only the number matters. */
function subsetsOf(states: readonly KeyState[], traits: readonly string[]): States[] {
  const alike = [...Map.groupBy(states, (_, position) => traits[position]).values()];
  if (alike.length === 1) return [states];

  const choices = alike.map((group) => [[], ...group.map((_, i) => group.slice(0, i + 1))]);
  const subsets = productOf(choices).map((groups) => groups.flat());
  const large = subsets.filter((subset) => 2 * subset.length >= states.length);
  return large.map((subset) => states.map((state) => (subset.includes(state) ? state : undefined)));
}

/** Each way to take one element of each list. */
function productOf<T>(lists: readonly (readonly T[])[]): T[][] {
  let product: T[][] = [[]];
  for (const list of lists) product = product.flatMap((start) => list.map((next) => [...start, next]));
  return product;
}

/** Returns no reading if these drives give no verdict. */
function read({ size, shape }: World, responses: States): KeyReading[] {
  const rebuilding = new Set(responses.keys().filter((position) => responses[position]?.isRebuilding === true));
  const states = responses.map((state) => (state?.isRebuilding === true && state.meta === null ? undefined : state));

  try {
    return [reconcileKey({ size, dataShards: shape.data, rebuilding }, KEY, states, null).reading];
  } catch (error) {
    if (error instanceof QuorumError) return [];
    throw error;
  }
}

function distinct(readings: readonly KeyReading[]): KeyReading[] {
  const nameOf = ({ merged }: KeyReading): string => {
    const versions = merged.versions.map(({ header }) => `${header.writeStamp} ${header.signature}`);
    return `${versions} ${merged.undecided.map(({ writeStamp }) => writeStamp)}`;
  };
  return [...new Map(readings.map((reading) => [nameOf(reading), reading])).values()];
}

function locate(readings: readonly KeyReading[]): LocatedKey {
  return combine(new Array<ErasureSet>(readings.length).fill(NO_SET), readings);
}

/** Undefined: the reader responds with 503. */
function respond(located: LocatedKey, id: string | null): Copy | null | undefined {
  const picked = pickVersion(located, id === null ? undefined : versionIdOf(id));
  if (picked.kind !== "found") return picked.kind === "absent" ? null : undefined;

  const { reading, merged } = picked.version;
  const state = reading.states[merged.holders[0] as number] as KeyState;
  const { meta } = state.prev !== null && reading.rolledBack.has(state.stamp) ? state.prev : state;
  return decode(meta).copies.find(({ written }) => written === merged.header.writeStamp);
}
