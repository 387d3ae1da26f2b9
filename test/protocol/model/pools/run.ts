/** One run of the pools model: clients, movers and an operator on one key. Odd seeds use marks. */
import { type Action, hasOrder, type Operation, textOf } from "./history.ts";
import type { Mutant } from "./mutants.ts";
import { Node, type PoolState, type Steps } from "./node.ts";
import { type Copy, Pool } from "./pool.ts";
import { Violation, World } from "./world.ts";

/** What the clients of a run do. Narrow mixes reach states that the broad one seldom does. */
const BROAD = "get get get list list put put put upload tag tag remove remove remove";
const MIXES = [BROAD, BROAD, BROAD, "get list", "get put", "get list put remove", "get upload", "get tag"];

function* perform(node: Node, isVersioned: boolean, mix: string): Steps<void> {
  const { world } = node;
  const known = world.views.at(-1) as Copy[]; // conditions usually match
  const content = ++world.serial;
  const kind = world.pick(mix.split(" "));
  if (kind === "list") return yield* listed(node);
  if (kind === "get") return yield* got(node);
  const id = isVersioned && world.next() < 0.8 ? `v${content}` : "null";
  const isMarker = isVersioned && kind === "put" && world.next() < 0.2;
  const put: Action = {
    kind: "put",
    id,
    content: isMarker ? 0 : content,
    over: world.next() < 0.4 ? (known[0]?.content ?? 0) : null,
  };
  const old = world.pick(known);
  const pool = node.target();
  if (kind === "upload") {
    if (pool === undefined || (yield [[pool, (set) => !set.isSealed && set.uploads.add(content).size > 0]])[0] !== true)
      return;
    yield* node.wait(pool, 30);
  }
  const action: Action =
    kind === "tag"
      ? { kind, id: world.next() < 0.5 ? null : (old?.id ?? null), tag: content }
      : kind === "remove"
        ? { kind, id: old?.id ?? "null", over: world.next() < 0.3 ? (old?.content ?? null) : null }
        : put;
  const operation: Operation = {
    number: world.history.length,
    action,
    start: world.now,
    end: Infinity,
    outcome: "unknown",
  };
  world.history.push(operation);
  operation.outcome = yield* action.kind === "tag"
    ? node.tag(action)
    : action.kind === "remove"
      ? node.remove(action)
      : node.put(put, pool, kind === "upload" ? content : undefined);
  operation.end = world.now;
  world.count(`writes ${operation.outcome}`);
  if (kind === "upload") yield [[pool as number, (set) => set.uploads.delete(content)]];
}

/** A read is checked against all versions at once, which covers a read of the latest and of each id. */
function* got(node: Node): Steps<void> {
  const { history, now: start } = node.world;
  const seen = yield* node.read();
  node.world.count(seen === null ? "reads failed" : "reads ok");
  if (seen !== null)
    history.push({
      number: history.length,
      action: { kind: "get", seen: textOf(seen) },
      start,
      end: node.world.now,
      outcome: "ok",
    });
  else if (node.world.isCalm) throw new Violation("a read fails without faults");
}

function* listed(node: Node): Steps<void> {
  const from = node.world.views.length - 1;
  const rows = yield* node.list();
  if (rows === null) return;
  node.world.count("listings");
  const views = node.world.views.slice(from);
  const isIn = (all: readonly Copy[], one: Copy): boolean =>
    all.some(({ id, writeStamp }) => id === one.id && writeStamp === one.writeStamp);
  if (rows.length === 0 && views.every((view) => view.length > 0))
    throw new Violation("a listing lacks a key that stayed");
  if (views[0]?.some((one) => views.every((view) => isIn(view, one)) && !isIn(rows, one)))
    throw new Violation("a listing lacks a version that stayed");
  if (rows.some((one) => !views.some((view) => isIn(view, one))))
    throw new Violation("a listing shows what was gone before it began");
}

export function run(seed: number, mutant?: Mutant, trace?: (line: string) => void): void {
  const world = new World(seed, mutant, trace);
  const { pools, nodes } = world;
  const size = world.pick([2, 2, 3]) as number;
  const isVersioned = world.next() < 0.5;
  const mix = world.pick(MIXES) as string;
  const named = world.next() < 0.25 ? size - 1 : size;
  const anyNode = (): Node => world.pick(nodes) as Node;
  const newNode = (count: number): Node => new Node(world, count, world.pick([0, 0, -60, 60, 500]) as number);
  const sometimes = (times: number, event: () => void): void => {
    for (let n = 0; n < times; n++) world.after(world.next() * 400, event);
  };
  const repeat = (times: number, pause: number, work: (node: Node) => Steps<unknown>): void => {
    const node = anyNode();
    if (times > 0)
      world.spawn(node, work(node), () => world.after(world.next() * pause, () => repeat(times - 1, pause, work)));
  };
  for (let pool = 0; pool < size; pool++) pools.push(new Pool(world));
  world.layout = pools.map((_, pool) => (pool < named ? "open" : "unlisted"));
  for (let n = 0; n < 3; n++) nodes.push(newNode(named));
  // What MinIO leaves: older copies, versions in several pools, one version twice.
  for (let writeStamp = 1; writeStamp <= 3; writeStamp++) {
    const version = {
      id: isVersioned && writeStamp > 1 ? `m${writeStamp}` : "null",
      content: -writeStamp,
      tag: 0,
      writeStamp,
      changed: writeStamp,
      isMarked: false,
    };
    for (const pool of pools.slice(0, named))
      if (world.next() < 0.35)
        pool.state = {
          versions: [...pool.state.versions.filter(({ id }) => id !== version.id), version],
          stamp: writeStamp,
          promised: 0,
        };
  }
  world.changed(pools.map(({ state }) => state.versions));

  for (let client = 0; client < 4; client++)
    repeat(5, world.pick([5, 60]) as number, (node) => perform(node, isVersioned, mix));
  for (let mover = 0; mover < 2; mover++) repeat(12, 40, (node) => node.round());
  repeat(world.pick([1, 3, 10]) as number, 60, (node) => {
    const [from, to] = world.pick<[PoolState[], PoolState]>([
      [["open"], "draining"],
      [["open"], "giving"],
      [["draining", "giving"], "open"],
    ])!;
    return node.setState(world.pick(node.pools) as number, from, to);
  });
  sometimes(world.pick([8, 40]) as number, () => (anyNode().layout = world.layout));
  sometimes(world.pick([4, 30]) as number, () => world.pick(pools)?.finish());
  sometimes(world.pick([2, 30]) as number, () => world.pick(pools)?.forget(world.next() < 0.7 ? 0 : world.now * 4096));
  sometimes(1, () => {
    const pool = world.pick(pools) as Pool;
    pool.isOffline = true;
    pool.removals++;
    world.after(world.next() * 20, () => (pool.isOffline = false));
  });
  if (world.hasMarks) repeat(6, 80, (node) => node.mark());
  if (named < size) {
    for (let n = 0; n < 3; n++) world.after(world.next() * 60, () => (nodes[n] = newNode(size))); // a rolling restart
    sometimes(150, () => {
      anyNode().layout = world.layout;
      world.advanceJoin();
    });
  }
  world.runAll();

  // Without faults every drain must end, and the key must be readable without the drained pools.
  world.isCalm = true;
  for (const pool of pools) {
    pool.finish();
    pool.uploads.clear();
  }
  const last = anyNode();
  const alone = (work: () => Steps<void>): void => {
    last.layout = world.layout;
    world.spawn(last, work(), () => {});
    world.runAll();
  };
  for (let rounds = 0; world.layout.some((state) => state === "draining" || state === "sealed"); rounds++)
    if (rounds === 200) throw new Violation("a drain does not end");
    else alone(() => last.round());
  alone(() => got(last));
  for (const { action, start, end, outcome } of world.history)
    trace?.(`${start.toFixed(2)} to ${end.toFixed(2)} ${JSON.stringify(action)} ${outcome}`);
  if (
    !hasOrder(
      world.history.filter(({ outcome }) => outcome !== "failed"),
      world.views[0] as Copy[],
    )
  )
    throw new Violation("not linearizable");
}

/** The first seed that fails, with the reason; null = none. */
export function search(from: number, seeds: number, mutant?: Mutant): string | null {
  for (let seed = from; seed < from + seeds; seed++)
    try {
      run(seed, mutant);
    } catch (error) {
      if (error instanceof Violation) return `seed ${seed}: ${error.message}`;
      throw error;
    }
  return null;
}
