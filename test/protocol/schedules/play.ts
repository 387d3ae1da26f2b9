/** Plays the turns of a script on the code that ships, and judges what clients and ghosts have seen. */
import { drainMicrotasks } from "bun:jsc";
import { bad } from "#base/core/fan-out.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { changeOf } from "#store/erasure/protocol/doubts.ts";
import { DriveError, type DriveOutcome, type KeyState } from "#store/storage/drive/drive.ts";
import { canBe, type KeyOperation, NOTHING } from "../../sim/cluster/key-history.ts";
import { Ghosts, locateOnAll, type Sighting } from "./ghosts.ts";
import { Lemmas } from "./lemmas.ts";
import type { CallKind } from "./memory-drive.ts";
import { type Call, Node } from "./node.ts";
import { Actions, partsOf, perform, performChore, type Result } from "./requests.ts";
import { isChore, isUpset, type RequestKind, type Script, type Shape, TURN_DEFAULTS, type Turn } from "./script.ts";
import { GHOST, type Trace } from "./trace.ts";
import { World } from "./world.ts";

/** A node that has not ended after so many rounds of one turn is paused. */
const ROUNDS_MAX = 40;
const ROUND_MS = 10;
const SKEW_MS = 100_000;
const RESUMES_MAX = 12;
const HEALS_MAX = 3;

const REFUSED = bad(new DriveError("Faulty", "offline"));
const TIMED_OUT = bad(new DriveError("Timeout", "no response"));

/** Returns a letter for each drive. `round`: the kind of call, and its number within the turn. */
export type Fates = (round: string, kind: CallKind) => string;

interface Pending {
  readonly call: Call;
  /** Its caller has had a timeout already. */
  readonly isAbandoned: boolean;
}

interface Actor {
  readonly number: number;
  readonly node: Node;
  isBusy: boolean;
  held: Pending[];
}

/** Runs `work` in a task of its own. Scripts need that, because no microtask can drain the others. */
export function outsideMicrotasks<T>(work: () => T): Promise<T> {
  return new Promise((resolve) => setImmediate(() => resolve(Promise.try(work))));
}

/** Returns what is wrong with the run; null = nothing. */
export function playScript({ shape, turns }: Script, trace: Trace | null = null): string | null {
  const play = new Play(shape, trace);
  for (const turn of turns) play.take(turn);
  return play.finish();
}

export class Play {
  readonly world: World;
  /** Of all drives, after the last turn. */
  states: readonly KeyState[];

  private readonly actors: Actor[] = [];
  private readonly actions = new Actions();
  private readonly ghosts: Ghosts;
  private readonly lemmas: Lemmas;
  private readonly history: KeyOperation[] = [];
  /** For each id, what the last ghost saw since a client's request ended. */
  private readonly lastSeen = new Map<string | null, Sighting["copy"]>();
  private ticks = 0;

  constructor(
    shape: Shape,
    private readonly trace: Trace | null = null,
  ) {
    this.world = new World(shape);
    this.ghosts = new Ghosts(this.world);
    this.lemmas = new Lemmas(this.world);
    this.states = this.world.drives.map(({ state }) => state);
  }

  get isInDoubt(): boolean {
    return this.states.some(({ prev }) => prev !== null);
  }

  get hasHeldCalls(): boolean {
    return this.actors.some(({ held }) => held.length > 0);
  }

  /** "unknown": also if the request has not ended. */
  get lastOutcome(): KeyOperation["outcome"] | undefined {
    return this.history.findLast(({ node }) => node !== GHOST)?.outcome;
  }

  take(turn: Turn, fates: Fates = (round) => turn.fates[round] ?? turn.fates["rest"] ?? ""): void {
    const { kind, drive, pick } = turn;
    this.trace?.turn(turn);

    if (isUpset(kind)) this.world.upset(kind, drive, pick % 2 === 1);
    else if (kind === "resume") this.resume(pick, fates);
    else if (isChore(kind)) this.begin(turn, fates, ({ node }) => performChore(node, kind, turn).catch(outcomeOf));
    else this.begin(turn, fates, (actor) => this.request(actor, kind, turn));

    this.states = this.world.drives.map(({ state }) => state);
    this.haunt();
  }

  /** Lets all nodes finish and a healer run, without faults. Returns the problem of the run; null = it has none. */
  finish(): string | null {
    const { world } = this;
    const plain = { ...TURN_DEFAULTS, fates: {} };
    for (let n = 0; n < RESUMES_MAX && this.hasHeldCalls; n++) this.take({ ...plain, kind: "resume" });

    if (world.isPassed) this.endRebuild();
    for (let pool = 0; pool < world.shape.pools; pool++) this.heal(pool);

    this.trace?.end(this.history);
    if (world.problem !== null) return world.problem;
    if (!canBe(this.history)) return "not linearizable";
    return this.lemmas.broken ?? this.problemAtRest();
  }

  /** A rebuild may go on for hours after it has passed the key, so only a patch may wait for its end (S7). */
  private endRebuild(): void {
    const { world } = this;
    const drive = this.states.findIndex(({ isRebuilding }) => isRebuilding);
    if (drive < 0) return;

    const turn: Turn = { ...TURN_DEFAULTS, kind: "resolve", drive, fates: {} };
    const isInDoubt = (): boolean => world.inPool(world.poolOf(drive), this.states).some(({ prev }) => prev !== null);
    for (let n = 0; n < HEALS_MAX && isInDoubt(); n++) this.take(turn);
    if (isInDoubt() && !this.states.some(hasPatchInDoubt)) world.fail("a doubt waits for the end of a rebuild");

    this.take({ ...turn, kind: "rebuilt" });
  }

  /** New nodes heal first. Then the others replay their hints, which may be the only proof of a removal. */
  private heal(pool: number): void {
    const { world } = this;
    const turn: Turn = { ...TURN_DEFAULTS, kind: "heal", drive: pool * world.size, fates: {} };
    const isDue = (): boolean =>
      world.inPool(pool, this.states).some(({ prev, isRebuilding }) => prev !== null || isRebuilding === true);

    for (let n = 0; n < HEALS_MAX && isDue(); n++) this.take(turn);
    if (!world.hasLostDrive) return;

    const nodes = this.actors.length;
    for (let node = 1; node <= nodes && locateOnAll(world, this.states) === null; node++) this.take({ ...turn, node });
  }

  private problemAtRest(): string | null {
    if (this.isInDoubt) return "a doubt is left";

    const located = locateOnAll(this.world, this.states);
    if (located === null) return "the key cannot be read";

    // A write that was not acknowledged may have no shard to spare.
    const lacksShards = located.versions.some(({ merged }) => merged.copies.length < merged.header.ecM);
    return lacksShards && !this.world.hasLostDrive ? "a version has too few shards" : null;
  }

  // ---- requests

  private resume(pick: number, fates: Fates): void {
    const waiting = this.actors.filter(({ held }) => held.length > 0);
    const actor = waiting[pick % waiting.length];
    if (actor !== undefined) this.run(actor, actor.held.splice(0), fates);
  }

  private begin(turn: Turn, fates: Fates, work: (actor: Actor) => Promise<unknown>): void {
    const actor = this.actorFor(turn);
    actor.isBusy = true;
    work(actor).then(
      () => {
        actor.isBusy = false;
      },
      (error: unknown) => this.world.fail(`exception: ${error}`),
    );
    this.run(actor, [], fates);
  }

  private actorFor({ node, clock }: Turn): Actor {
    const idle = this.actors.filter(({ isBusy }) => !isBusy);
    if (node > 0 && idle.length > 0) return idle[(node - 1) % idle.length] as Actor;

    const number = this.actors.length;
    const actor = { number, node: new Node(this.world, number, clock * SKEW_MS), isBusy: false, held: [] };
    this.actors.push(actor);
    return actor;
  }

  private async request({ node, number }: Actor, kind: RequestKind, { drive, pick }: Turn): Promise<void> {
    const action = this.actions.of(kind, pick, this.world.versionsAt(drive));

    const begun = { node: number, start: this.tick(), end: Infinity, seen: null, words: "" };
    const parts = partsOf(action).map((part): KeyOperation => ({ ...begun, action: part, outcome: "unknown" }));
    this.history.push(...parts);

    const failed = (error: unknown): Result => ({ outcomes: parts.map(() => outcomeOf(error)), seen: null });
    const { outcomes, seen } = await perform(node, action, drive).catch(failed);
    this.trace?.response(number, outcomes);

    const end = this.tick();
    for (const [i, part] of parts.entries()) {
      part.outcome = outcomes[i] ?? "unknown";
      part.seen = seen;
      if (part.outcome !== "unknown") part.end = end;
    }
    this.lastSeen.clear();
  }

  private tick(): number {
    this.ticks++;
    return this.ticks;
  }

  // ---- calls

  /** Runs the node until it is done, or waits for a call that is held. */
  private run(actor: Actor, first: readonly Pending[], fates: Fates): void {
    const counts = new Map<CallKind, number>();
    let isImpatient = false;
    let batch = first;

    for (let rounds = 0; rounds < ROUNDS_MAX; rounds++) {
      const letters = lettersFor(batch, counts, fates);
      isImpatient ||= letters.includes("s");
      this.deliver(actor, batch, letters);

      this.world.nowMs += ROUND_MS;
      batch = actor.node.advance(isImpatient).map((call) => ({ call, isAbandoned: false }));
      if (batch.length === 0) break;
    }
    actor.held.push(...batch);
  }

  /** All drives act before the node gets a response, because it would go on while the next drive is being run. */
  private deliver(actor: Actor, batch: readonly Pending[], letters: readonly string[]): void {
    const responses = batch.map(({ call }, i) => this.responseTo(call, letters[i] as string));
    const calls = batch.map(({ call }) => call);
    this.trace?.round(actor.number, calls, letters, this.world);

    for (const [i, { call, isAbandoned }] of batch.entries()) {
      const response = responses[i] ?? null;
      if (response !== null && !isAbandoned) call.respond(response);

      const isHeld = response === null || letters[i] === "l";
      if (isHeld) actor.held.push({ call, isAbandoned: isAbandoned || response !== null });
    }
  }

  /** Null: the caller hears nothing yet. README.md lists the letters. */
  private responseTo(call: Call, letter: string): DriveOutcome<unknown> | null {
    if (letter === "h" || letter === "s") return null;
    if (letter === "x") return REFUSED;
    if (letter === "t" || letter === "l") return TIMED_OUT;

    const response = call.run();
    drainMicrotasks();
    if (Bun.peek.status(response) !== "fulfilled") throw new Error(`${call.kind} has failed: ${Bun.peek(response)}`);

    if (letter === "f") this.world.upset("forget", call.drive, false);
    return letter === "u" ? TIMED_OUT : (Bun.peek(response) as DriveOutcome<unknown>);
  }

  // ---- ghosts

  private haunt(): void {
    const found = this.ghosts.look(this.states, this.actions.ids);
    this.lemmas.check(this.states, found);

    // Where two ghosts differ, each must also be possible after the other.
    for (const { id, copy } of [...found, ...found]) {
      if (this.lastSeen.has(id) && this.lastSeen.get(id)?.changed === copy?.changed) continue;
      this.lastSeen.set(id, copy);

      const at = this.tick();
      const action = { kind: "get", id } as const;
      this.history.push({ node: GHOST, action, start: at, end: at, outcome: "ok", seen: copy ?? NOTHING, words: "" });
    }
  }
}

function hasPatchInDoubt(state: KeyState): boolean {
  const { put, added } = changeOf(state);
  return state.prev !== null && put.length > added.length;
}

/** The fate of each call. The calls of one kind are one round, and `counts` has the rounds so far. */
function lettersFor(batch: readonly Pending[], counts: Map<CallKind, number>, fates: Fates): string[] {
  const patterns = new Map<CallKind, string>();
  for (const { call } of batch) {
    if (patterns.has(call.kind)) continue;

    const count = (counts.get(call.kind) ?? 0) + 1;
    counts.set(call.kind, count);
    patterns.set(call.kind, fates(`${call.kind}${count}`, call.kind));
  }
  return batch.map(({ call }) => patterns.get(call.kind)?.[call.drive] ?? ".");
}

/** What a client may conclude from an error. Throws one that no request should end with. */
function outcomeOf(error: unknown): "failed" | "unknown" {
  if (error instanceof QuorumError) return error.code === "OutcomeUnknown" ? "unknown" : "failed";
  if (error instanceof DriveError) return "unknown";
  throw error;
}
