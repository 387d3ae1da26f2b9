/** One run of the model by its seed: clients, healers and faults, and the check of the clients' history. */
import { type Action, type Aged, canBe, describe, type KeyOperation } from "../sim/cluster/key-history.ts";
import { count } from "./evidence.ts";
import { heal } from "./heal.ts";
import { FencedSet } from "./other-pool.ts";
import type { Plant } from "./plants.ts";
import { perform, rewrite } from "./requests.ts";
import { runTwoSets } from "./two-sets.ts";
import { Coordinator, type Shape, type Steps, World } from "./world.ts";

const SHAPES: readonly Shape[] = [
  { size: 4, classes: [2] },
  { size: 3, classes: [2] },
  { size: 4, classes: [3, 2] },
  { size: 5, classes: [3] },
  { size: 4, classes: [2] },
  { size: 6, classes: [3, 4] },
  { size: 2, classes: [1] },
  { size: 3, classes: [2] },
  { size: 6, classes: [4, 5] },
];
/** Their writes have a fast quorum above W. */
const SPARE_SHAPES: readonly Shape[] = [
  { size: 4, classes: [3, 2], spare: 1 },
  { size: 3, classes: [2], spare: 1 },
  { size: 6, classes: [3], spare: 2 },
  { size: 5, classes: [3], spare: 1 },
  { size: 6, classes: [4, 3], spare: 2 },
  { size: 4, classes: [2], spare: 2 },
  { size: 5, classes: [3, 4], spare: 2 },
];
const KINDS = ["get", "get", "put", "put on a condition", "tag", "remove", "remove plainly", "mark", "heal"] as const;
type Kind = (typeof KINDS)[number] | "fence" | "rewrite";
/** From these seeds on: several pools, batched removals, spare shards, given times, two sets, batched patches. */
export const FIRST_SEED = {
  pools: 1_000_001,
  batches: 2_000_001,
  spare: 3_000_001,
  times: 4_000_001,
  twoSets: 5_000_001,
  patches: 6_000_001,
} as const;
/** The ranges of FIRST_SEED repeat after so many seeds, so that none of them runs out of fresh ones. */
export const SEED_CYCLE = 10_000_000;
/** Writes whose outcome is not known. With more, the search for an order can take minutes. */
const OPEN_WRITES_MAX = 5;

export interface Verdict {
  /** Null: the run passed. */
  readonly problem: string | null;
  readonly history: readonly KeyOperation[];
  /** Every message that arrived, if the run is traced. */
  readonly story: readonly string[];
}

class Run {
  readonly history: KeyOperation[] = [];
  /** Each run prefers some kinds of request, so that their rare races become common. */
  private readonly kinds: readonly Kind[];
  private readonly faults: Record<"death" | "cut" | "lag" | "skewMs", number>;
  /** The chance that a put makes a version with a new id. */
  private readonly versioning: number;
  private readonly ids = ["null"];
  private numbers = 0;
  private coordinators = 0;
  readonly fenced = new FencedSet();

  constructor(private readonly world: World) {
    this.kinds = ["get", ...Array.from({ length: 4 }, () => world.pick(KINDS))];
    this.versioning = world.pick([0, 0, 0.3, 1]);
    if (world.shape.hasOtherPools === true) this.kinds = ["fence", "fence", "remove", ...this.kinds.slice(2)];
    if (world.shape.hasBatches === true) {
      this.kinds = ["put", "put", "remove", "remove", ...this.kinds.slice(0, 3)];
      this.versioning = 1;
    }
    if (world.shape.hasPatchBatches === true) this.kinds = ["get", "get", "tag", "tag", "tag", ...this.kinds.slice(3)];
    if (world.shape.hasGivenTimes === true) this.kinds = [world.pick(["rewrite", "put"] as const), ...this.kinds];
    const [death, cut, lag] = [world.pick([0, 0, 0.2]), world.pick([0, 0.2, 0.5]), world.pick([0.1, 0.3, 0.5])];
    this.faults = { death, cut, lag, skewMs: world.pick([0, 20, 500]) };
  }

  private newId(): string {
    this.ids.push(`v${this.ids.length}`);
    return this.ids.at(-1) as string;
  }

  /** Something that a drive has, so that conditions often hold. */
  private someVersion(): { readonly id: string; readonly content: number } {
    return this.world.pick(this.world.drives).read().versions[0] ?? { id: "null", content: 0 };
  }

  private heldIds(): readonly string[] {
    return [...new Set(this.world.drives.flatMap((drive) => drive.read().versions.map(({ id }) => id)))];
  }

  /** The null version is often given the same time again. Different ids never share one. */
  private aged(id: string): Aged {
    if (this.world.shape.hasGivenTimes !== true || this.world.chance(0.25)) return {};
    return { age: 1000 * this.world.pick([1, 1, 1, 2, 3]) + this.ids.indexOf(id) };
  }

  private actionOf(kind: Exclude<Kind, "heal" | "fence" | "rewrite">): Action {
    const { world } = this;
    switch (kind) {
      case "get":
        return { kind, id: world.chance(0.6) ? null : world.pick(this.ids) };
      case "put":
      case "put on a condition": {
        const id = world.chance(this.versioning) ? this.newId() : "null";
        const over = kind === "put" ? null : this.someVersion().content;
        return { kind: "put", id, content: ++this.numbers, over, ...this.aged(id) };
      }
      case "tag": {
        const name = world.pick(["tag", "note"] as const);
        const ids = world.shape.hasPatchBatches === true ? this.heldIds().filter(() => world.chance(0.6)) : [];
        return { kind, name, value: ++this.numbers, ...(ids.length > 0 ? { ids } : {}) };
      }
      case "remove": {
        const { id, content } = this.someVersion();
        if (world.shape.hasBatches === true) {
          const share = world.shape.hasPatchBatches === true ? 0.1 : 0.6;
          const also = this.heldIds().filter((one) => one !== id && world.chance(share));
          return { kind, id, also, isPlain: false, over: null };
        }
        return { kind, id, isPlain: false, over: world.chance(0.5) ? content : null };
      }
      case "remove plainly":
        return { kind: "remove", id: "null", isPlain: true, over: null };
      case "mark": {
        if (this.versioning === 0) return { kind: "get", id: null };
        // With given times a marker may replace a version, as a tombstone does.
        const replaces = world.shape.hasGivenTimes === true && world.chance(0.4);
        const id = replaces ? world.pick(this.ids) : this.newId();
        return { kind, id, ...this.aged(id) };
      }
    }
  }

  private troubled(): Coordinator {
    const { world, faults } = this;
    const by = new Coordinator(world, `c${++this.coordinators}`, world.next() * faults.skewMs);
    const { size } = world.shape;
    for (let n = 1; 2 * n <= size; n++) if (world.chance(faults.cut)) by.cutOff.add(Math.floor(world.next() * size));
    by.stalling = faults.lag;
    if (world.chance(0.5)) world.after(world.next() * 300, () => by.cutOff.clear());
    return by;
  }

  private *request(by: Coordinator, action: Action): Steps<void> {
    const { world } = this;
    const begun = { node: this.coordinators, action, start: world.now, end: Infinity };
    const op: KeyOperation = { ...begun, outcome: "unknown", seen: null, words: "" };
    this.history.push(op);
    world.logEvent(() => `${by.name} begins ${JSON.stringify(action)}`);
    Object.assign(op, yield* perform(by, action));
    if (op.outcome !== "unknown") op.end = world.now;
    world.logEvent(() => `${by.name} ends ${op.outcome} ${JSON.stringify(op.seen ?? "")}`);
  }

  /** Makes one request after the other, each through another coordinator, which may die. */
  client(left: number, gapMs: number, first?: Kind): void {
    const { world } = this;
    if (left === 0) return;
    const by = this.troubled();
    const open = count(this.history, ({ action, outcome }) => action.kind !== "get" && outcome === "unknown");
    const kind = first ?? world.pick(open < OPEN_WRITES_MAX ? this.kinds : (["get", "heal"] as const));
    const goOn = (): void => {
      if (by.isDead) return;
      by.isDead = true;
      world.after(world.next() * gapMs, () => this.client(left - 1, gapMs));
    };
    if (world.chance(this.faults.death)) world.after(world.next() * world.pick([10, 100]), goOn);
    if (kind === "fence") by.start(then(this.fenced.fence(by), goOn));
    else if (kind === "rewrite") by.start(then(rewrite(by), goOn));
    else by.start(then(kind === "heal" ? heal(by) : this.request(by, this.actionOf(kind)), goOn));
  }

  /** Drives go offline for a while, and forget what they have only in memory. */
  troubleDrives(): void {
    const { world } = this;
    for (let n = world.pick([0, 0, 1, 3]); n > 0; n--) {
      const drive = world.pick(world.drives);
      const atMs = world.next() * 300;
      world.after(atMs, () => Object.assign(drive, { isOffline: true }));
      world.after(atMs + world.next() * 400, () => Object.assign(drive, { isOffline: false }));
    }
    // No drive forgets a message before its duplicate arrives: nodes send nothing twice on their own.
    for (let n = world.network.doubling > 0 ? 0 : world.pick([0, 3, 12]); n > 0; n--)
      world.after(world.next() * 500, () => {
        const drive = world.pick(world.drives);
        drive.forget(world.chance(0.5) ? 0 : world.stampAbove(0, 0), world.chance(0.7));
        world.logEvent(() => `drive ${world.drives.indexOf(drive)} forgets`);
      });
  }

  /**
   * Without faults, a healer must resolve every write in doubt, and every version must be readable. Returns the
   * violations.
   */
  recover(): string | null {
    const { world } = this;
    const calmly = (work: (by: Coordinator) => Steps<void>): void => {
      const by = new Coordinator(world, `c${++this.coordinators}`);
      by.start(work(by));
      world.run();
    };
    world.network = { loss: 0, doubling: 0, delay: 0 };
    calmly((by) => this.request(by, { kind: "get", id: null }));
    const isInDoubt = (): boolean => world.drives.some((drive) => drive.read().prev !== null);
    for (let round = 0; round === 0 || (round < 3 && isInDoubt()); round++) calmly(heal);
    const before = this.history.length;
    for (const id of [null, ...this.ids]) calmly((by) => this.request(by, { kind: "get", id }));
    if (world.shape.hasOtherPools === true) calmly((by) => this.fenced.verify(by));
    if (isInDoubt()) return "a doubt is left";
    return this.history.slice(before).some(({ outcome }) => outcome !== "ok") ? "the key cannot be read" : null;
  }
}

function* then(steps: Steps<void>, next: () => void): Steps<void> {
  yield* steps;
  next();
}

export function runModel(seed: number, plant: Plant | null = null, isTraced = false): Verdict {
  const place = seed % SEED_CYCLE;
  const hasPatchBatches = place >= FIRST_SEED.patches;
  if (place >= FIRST_SEED.twoSets && !hasPatchBatches) return { ...runTwoSets(seed, plant, isTraced), history: [] };
  const hasBatches = hasPatchBatches || (place >= FIRST_SEED.batches && place < FIRST_SEED.spare);
  const hasOtherPools = place >= FIRST_SEED.batches ? seed % 4 === 0 : place >= FIRST_SEED.pools;
  const hasGivenTimes = hasPatchBatches ? seed % 7 === 0 : place >= FIRST_SEED.times;
  const shapes = place < FIRST_SEED.spare || (place >= FIRST_SEED.times && seed % 5 < 3) ? SHAPES : SPARE_SHAPES;
  const features = { hasOtherPools, hasBatches, hasPatchBatches, hasGivenTimes };
  const shape = { ...(shapes[seed % shapes.length] as Shape), ...features };
  const world = new World(seed, shape, plant, isTraced);
  const run = new Run(world);
  const gapMs = world.pick([2, 20, 100]);
  run.client(1, gapMs, "put");
  for (let more = hasBatches ? 2 : 0; more > 0; more--) {
    world.run();
    run.client(1, gapMs, "put");
  }
  if (world.chance(0.7)) world.run();
  for (let n = world.pick([3, 4, 5]); n > 0; n--) world.after(world.next() * gapMs, () => run.client(3, gapMs));
  run.troubleDrives();
  world.run();
  const left = run.recover();
  const { history } = run;
  const problem = canBe(history) ? (run.fenced.problem ?? left) : "not linearizable";
  return { problem: problem && `${problem}:\n${describe(history)}`, history, story: world.story };
}
