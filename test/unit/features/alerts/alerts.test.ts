/** When alerts are sent, and by whom: several nodes on simulated time. */
import { expect, test } from "bun:test";
import { Emitter } from "#base/core/emitter.ts";
import { bad, good } from "#base/core/fan-out.ts";
import type { Peer, Peers } from "#base/core/peers.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { createLog } from "#base/observe/log.ts";
import { Loops } from "#base/observe/loops.ts";
import type { StoreState } from "#base/observe/status/status-summary.ts";
import type { HealthVerdict } from "#features/alerts/alert.ts";
import { Alerts } from "#features/alerts/alerts.ts";
import { Damper, NOTHING_ANNOUNCED } from "#features/alerts/damper.ts";
import { MemoryDocuments } from "../../../support/memory-documents.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

const MINUTE_MS = 60_000;
const NUMBERS = [0, 1, 2];

/** The verdict on a large set in which these drives have failed. */
function withFailed(...paths: string[]): HealthVerdict {
  const drives = paths.map((endpoint) => ({ endpoint, state: "offline" as const }));
  return { ...verdictOf(paths.length === 0 ? "safe" : "degraded"), drives, kinds: paths };
}

function verdictOf(state: StoreState, drive = "/d1"): HealthVerdict {
  return {
    state,
    headline: state,
    problems: [],
    drives: state === "safe" ? [] : [{ endpoint: drive, state: "offline" }],
    kinds: state === "safe" ? [] : [drive],
  };
}

/** Returns the states that are announced in so many minutes. `at` gives the verdict for each fifth second. */
function announcedIn(minutes: number, at: (second: number) => HealthVerdict): StoreState[] {
  const damper = new Damper(30_000);
  const all = [NOTHING_ANNOUNCED];
  for (let second = 0; second < 60 * minutes; second += 5) {
    const sample = { verdict: at(second), spanMs: 5_000, nowMs: 1e12 + 1000 * second };
    const next = damper.observe(all.at(-1) ?? NOTHING_ANNOUNCED, sample);
    if (next !== null) all.push(next);
  }
  return all.slice(1).map(({ state }) => state);
}

test("each state that lasts is announced, up and down", () => {
  const states: StoreState[] = ["degraded", "at-risk", "no-write", "degraded", "safe"];
  expect(announcedIn(10, (second) => verdictOf(states[Math.floor(second / 60)] ?? "safe"))).toEqual(states);
});

test("each kind of problem is announced once when it appears and once when it ends, if the change lasts", () => {
  const byMinute = [["space"], ["space"], ["space", "replication"], ["space"]];
  const lasting = (second: number) => ({ ...verdictOf("safe"), kinds: byMinute[Math.floor(second / 60)] ?? [] });
  expect(announcedIn(10, lasting)).toEqual(["safe", "safe", "safe", "safe"]);
  expect(announcedIn(10, (second) => ({ ...verdictOf("safe"), kinds: second < 20 ? ["space"] : [] }))).toEqual([]);
});

test("a rolling restart is not announced, even without a healthy moment in it", () => {
  const restarting = (second: number) => verdictOf(second < 400 ? "at-risk" : "safe", `${Math.floor(second / 25)}`);
  expect(announcedIn(10, restarting)).toEqual([]);
});

test("catching up is announced only if it goes on for minutes without a break", () => {
  const healing = { ...verdictOf("degraded"), drives: [], kinds: [] };
  expect(announcedIn(60, (second) => (second % 120 < 100 ? healing : verdictOf("safe")))).toEqual([]);
  expect(announcedIn(6, () => healing)).toEqual(["degraded"]);
});

test.each([
  [5, 10, 1],
  [10, 60, 3],
  [60, 240, 5],
  [300, 1800, 7],
])(
  "a drive that is gone for %i of every %i seconds, for a day, gives %i alerts and the all-clear",
  (down, period, count) => {
    const isDown = (second: number) => second < 86_400 && second % period < down;
    const states = announcedIn(26 * 60, (second) => verdictOf(isDown(second) ? "degraded" : "safe"));
    expect([states.length, states.at(-1)]).toEqual([count + 1, "safe"]);
  },
);

test("each further failed drive is announced, and so is each one that returns", () => {
  const byMinute = [["a"], ["a", "b"], ["a", "b", "c"], ["a", "c"], ["c"]];
  const states = announcedIn(10, (second) => withFailed(...(byMinute[Math.floor(second / 60)] ?? [])));
  expect(states).toEqual(["degraded", "degraded", "degraded", "degraded", "degraded", "safe"]);
});

test("a drive that returns and catches up gives only the all-clear", () => {
  const catchingUp = { ...verdictOf("degraded"), drives: [], kinds: [] };
  const byMinute = [withFailed("a"), catchingUp, catchingUp];
  expect(announcedIn(10, (second) => byMinute[Math.floor(second / 60)] ?? withFailed())).toEqual(["degraded", "safe"]);
});

test.each([
  ["beside a failed one", (second: number) => (second % 120 < 60 ? ["a", "b"] : ["a"])],
  ["in turn with another", (second: number) => (second % 120 < 60 ? ["a"] : ["b"])],
  ["in turn with three others", (second: number) => [`${Math.floor(second / 45) % 4}`]],
])("a drive that flaps all day %s gives few alerts, and hides no new failure", (_, failedAt) => {
  const flapping = announcedIn(24 * 60, (second) => withFailed(...failedAt(second)));
  expect(flapping.length).toBeLessThan(15);

  const late = (second: number) => (second >= 86_400 - 60 ? ["new"] : []);
  const withNew = announcedIn(24 * 60, (second) => withFailed(...failedAt(second), ...late(second)));
  expect(withNew.length).toBeGreaterThan(flapping.length);
});

class Cluster {
  readonly clock = new SimulatedClock();
  /** The states that the receiver has accepted. */
  readonly received: StoreState[] = [];
  readonly warnings: string[] = [];
  readonly changes = new Emitter();
  state: StoreState = "safe";
  endpoint = "http://hook";
  hasQuorum = true;
  isReceiverUp = true;
  attempts = 0;
  /** This node reaches neither its peers nor the receiver. */
  cutOff: number | null = null;
  private readonly nodes = new Map<number, Alerts>();
  private readonly handlers = new Map<number, Parameters<Peers["handle"]>[1]>();
  readonly documents = new MemoryDocuments();
  private ids = 0;

  static async start(): Promise<Cluster> {
    const cluster = new Cluster();
    for (const number of NUMBERS) cluster.startNode(number);
    await cluster.clock.advance(20_000);
    return cluster;
  }

  /** Lets a state last for a minute. */
  async hold(state: StoreState): Promise<void> {
    this.state = state;
    await this.clock.advance(MINUTE_MS);
  }

  startNode(number: number): void {
    const { clock, changes, documents } = this;
    const settings = (subSystem: string) =>
      new Map(subSystem === "alert_webhook" ? [["_", new Map([["endpoint", this.endpoint]])]] : []);
    const withQuorum = async <T>(work: () => T | Promise<T>): Promise<T> => {
      if (!this.hasQuorum || this.cutOff === number) throw new QuorumError("ReadQuorum", "no quorum");
      return work();
    };

    const write = (line: string) => this.warnings.push(JSON.parse(line).event);
    const log = createLog({ json: true, quiet: true, clock, write });
    const alerts = new Alerts({
      config: {
        effectiveOfAll: () => withQuorum(() => settings),
        effectiveOfEnvironment: () => () => new Map(),
        changes,
        validators: [],
      },
      documents: {
        readDocument: (path) => withQuorum(() => documents.readDocument(path)),
        writeDocument: (path, bytes) => withQuorum(() => documents.writeDocument(path, bytes)),
        changeDocument: (path, change) => withQuorum(() => documents.changeDocument(path, change)),
        removeDocument: (path) => withQuorum(() => documents.removeDocument(path)),
      },
      peers: this.peersOf(number),
      send: async (_, { state }) => {
        this.attempts++;
        if (!this.isReceiverUp || this.cutOff === number) throw new Error("refused");
        this.received.push(state);
      },
      verdict: async () => verdictOf(this.cutOff === number ? "no-read" : this.state),
      origin: { site: "", deploymentId: "", node: `n${number}` },
      clock,
      rng: { uuid: () => String(this.ids++) },
      log,
      loops: new Loops(clock, log),
    });
    alerts.start();
    this.nodes.set(number, alerts);
  }

  async kill(number: number): Promise<void> {
    this.handlers.delete(number);
    await this.nodes.get(number)?.stop();
  }

  private peersOf(own: number): Peers {
    const peerOf = (number: number): Peer => ({
      name: `n${number}`,
      number,
      isConnected: true,
      request: async (_, request) => {
        const handler = this.cutOff === own || this.cutOff === number ? undefined : this.handlers.get(number);
        return handler === undefined ? bad(new Error("offline")) : good(await handler(request, `n${own}`));
      },
    });
    return {
      place: { number: own, count: NUMBERS.length },
      others: NUMBERS.filter((number) => number !== own).map(peerOf),
      handle: (_, handler) => this.handlers.set(own, handler),
    };
  }
}

test("a cluster sends each change once, while its leaders die, its quorum is lost, and all nodes restart", async () => {
  const cluster = await Cluster.start();
  await cluster.kill(0);
  await cluster.hold("at-risk");

  cluster.hasQuorum = false;
  cluster.changes.emit();
  await cluster.kill(1);
  await cluster.hold("no-write");
  expect(cluster.received).toEqual(["at-risk", "no-write"]);

  cluster.hasQuorum = true;
  cluster.startNode(0);
  await cluster.hold("at-risk");
  for (const number of NUMBERS) await cluster.kill(number);
  for (const number of NUMBERS) cluster.startNode(number);
  await cluster.hold("at-risk");
  await cluster.hold("safe");
  expect(cluster.received).toEqual(["at-risk", "no-write", "at-risk", "safe"]);
  expect(cluster.warnings).toEqual([]);
});

test("alerts wait in order for a receiver that is down, with backoff and one warning, and outlive their sender", async () => {
  const cluster = await Cluster.start();
  cluster.isReceiverUp = false;
  await cluster.hold("degraded");
  await cluster.hold("safe");
  await cluster.hold("safe");
  expect(cluster.attempts).toBeWithin(4, 9);
  expect(cluster.warnings).toEqual(["alert not delivered"]);

  await cluster.kill(0);
  cluster.isReceiverUp = true;
  await cluster.hold("safe");
  expect(cluster.received).toEqual(["degraded", "safe"]);
});

test("a leader that was cut off does not deliver its view afterwards", async () => {
  const cluster = await Cluster.start();
  cluster.cutOff = 0;
  await cluster.hold("at-risk");
  cluster.cutOff = null;
  await cluster.hold("safe");
  expect(cluster.received).toEqual(["at-risk", "safe"]);
});

test("alerts are sent beside the document of a newer release, which is reported and stays as it is", async () => {
  const cluster = await Cluster.start();
  for (const number of NUMBERS) await cluster.kill(number);
  const newer = Buffer.from('{"version":2}');
  cluster.documents.set("config/sherd-alerts.json", newer);

  cluster.startNode(0);
  await cluster.hold("at-risk");
  expect(cluster.received).toEqual(["at-risk"]);
  expect(cluster.warnings).not.toEqual([]);
  expect([...cluster.documents.values()]).toEqual([newer]);
});

test("a receiver that is removed takes its alerts with it", async () => {
  const cluster = await Cluster.start();
  cluster.isReceiverUp = false;
  await cluster.hold("degraded");

  for (const endpoint of ["", "http://another"]) {
    cluster.endpoint = endpoint;
    cluster.changes.emit();
    cluster.isReceiverUp = true;
    await cluster.hold("safe");
  }
  expect(cluster.received).toEqual([]);
});
