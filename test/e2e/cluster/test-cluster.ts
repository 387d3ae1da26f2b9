/**
 * TestCluster starts real nodes, injects faults into them, and audits their drives afterwards. By default the cluster
 * has four nodes with four drives each (12 + 4), and one bucket named `bucket`.
 *
 * SHORT=1 shortens the faults and allows more time for healing. NODE_LOGS=FOLDER keeps the logs of the nodes.
 */
import { expect } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { NodeProcesses, type NodesShape } from "../../support/node-processes.ts";
import { FAULTY_PROGRAM } from "../../support/program.ts";
import type { Answer, CallOptions, S3Client } from "../../support/s3-client.ts";
import { bytesOf, type Pace, Traffic } from "../../support/traffic.ts";
import { waitFor } from "../../support/wait-for.ts";
import { CLUSTER_SECRETS, census } from "./census.ts";
import type { Faults } from "./faulty-server.ts";

export const IS_SHORT = process.env["SHORT"] === "1";
export const ALL = [1, 2, 3, 4] as const;
/** The guarantee: two minutes after the faults nothing is missing. */
const WHOLE_MS = IS_SHORT ? 480_000 : 120_000;

export function size(long: number, short: number): number {
  return IS_SHORT ? short : long;
}

/** Clients that pause for this long after each operation. */
export function paceOf(pauseMs: number): Pace {
  return { pause: () => Bun.sleep(pauseMs), elapsedMs: () => performance.now() };
}

/** Prints a figure of the run. */
export function tell(words: string): void {
  process.stdout.write(`  ${words}\n`);
}

/** Calls `work` for each item, `width` at a time. */
export async function each<T>(items: readonly T[], width: number, work: (item: T, i: number) => Promise<void>) {
  const left = items.entries();
  const worker = async (): Promise<void> => {
    for (const [i, item] of left) await work(item, i);
  };
  await Promise.all(Array.from({ length: width }, worker));
}

export function pathsOf(name: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, i) => `/bucket/${name}-${i}`);
}

/** Which of these contents a response has. Otherwise its status and the start of its body. */
export function contentOf({ status, bytes }: Answer, ...contents: readonly string[]): string {
  const found = contents.find((content) => status === 200 && bytes.equals(bytesOf(content)));
  return found ?? `${status} ${bytes.toString("latin1", 0, 300)}`;
}

export class TestCluster implements AsyncDisposable {
  private readonly traffics: Traffic[] = [];
  private turn = 0;

  private constructor(
    readonly nodes: NodeProcesses,
    private readonly folder: string,
  ) {}

  static async start(shape: NodesShape = {}): Promise<TestCluster> {
    const folder = mkdtempSync(join(tmpdir(), "sherd-cluster-"));
    const options = (one: number, nodes: NodeProcesses) => {
      const given = shape.options?.(one, nodes);
      const env = { FAULTS: `${folder}/faults${one}`, SHERD_CLUSTER_SECRET: CLUSTER_SECRETS, ...given?.env };
      return { program: FAULTY_PROGRAM, ...given, env };
    };
    const cluster = new TestCluster(await NodeProcesses.create(folder, { drivesEach: 4, ...shape, options }), folder);
    await using unready = new AsyncDisposableStack();
    unready.use(cluster);
    for (const number of cluster.nodes.numbers) writeFileSync(`${folder}/faults${number}`, "{}");
    await cluster.nodes.start(...cluster.nodes.numbers);
    await cluster.makeBucket("/bucket");
    unready.move();
    return cluster;
  }

  client(number: number): S3Client {
    return this.nodes.client(number);
  }

  /** Repeats a request while it is refused with 503, as clients do. */
  async insist(number: number, method: string, path: string, options: CallOptions = {}): Promise<Answer> {
    const until = performance.now() + WHOLE_MS / 4;
    return await waitFor(`an answer to ${method} ${path}`, async () => {
      const answer = await this.client(number).call(method, path, options);
      const isRefused = answer.status === 503 || answer.status === 0;
      return isRefused && performance.now() < until ? null : answer;
    });
  }
  async makeBucket(path: string): Promise<void> {
    expect((await this.insist(1, "PUT", path)).code).toBeOneOf(["", "BucketAlreadyOwnedByYou"]);
  }
  /** `content`: "size words". */
  async put(number: number, path: string, content: string): Promise<void> {
    const { status, text } = await this.insist(number, "PUT", path, { body: bytesOf(content) });
    expect([status, text]).toEqual([200, ""]);
  }
  /** These nodes all show the same one of the contents. Returns it. */
  async shows(numbers: readonly number[], path: string, ...contents: readonly string[]): Promise<string> {
    let may = [...contents];
    for (const number of numbers) {
      const found = contentOf(await this.insist(number, "GET", path), ...contents);
      expect(found, `${path} on node ${number}`).toBeOneOf(may);
      may = [found];
    }
    return may[0] as string;
  }

  traffic(numbers: readonly number[], clients = 3, pauseMs = 200): Traffic {
    const through = numbers.map((number) => this.client(number));
    const traffic = new Traffic({ through, below: `/bucket/t${this.traffics.length}`, clients, pace: paceOf(pauseMs) });
    this.traffics.push(traffic);
    return traffic;
  }
  /** Waits until this many more writes are acknowledged. */
  async keepsAlive(traffic: Traffic, writes = 10): Promise<void> {
    const wanted = traffic.acknowledged + writes;
    const until = performance.now() + WHOLE_MS;
    await waitFor("more acknowledged writes", () => traffic.acknowledged >= wanted || performance.now() > until);
    expect(traffic.acknowledged, traffic.refused.at(-1)).toBeGreaterThanOrEqual(wanted);
  }

  /** Replaces the faults of a running node. They stay over its restarts. */
  async afflict(number: number, faults: Faults): Promise<void> {
    const turn = ++this.turn;
    writeFileSync(`${this.folder}/faults${number}`, JSON.stringify({ ...faults, turn }));
    this.nodes.node(number).signal("SIGUSR2");
    await this.nodes.node(number).until((line) => line["turn"] === turn);
  }

  /** The paths in which the drives of these nodes differ now, each with what the drives hold. */
  async unlike(paths: Iterable<string>, numbers = this.nodes.numbers): Promise<[string, readonly string[]][]> {
    const found = await census(this.nodes, numbers, paths);
    return [...found].filter(([, held]) => held.some((one) => one !== held[0] || one.includes("!")));
  }

  /** Waits until all drives of these nodes are identical, without a read. Returns the seconds that it took. */
  async becomesWhole(paths: Iterable<string>, numbers = this.nodes.numbers): Promise<number> {
    const began = performance.now();
    const isLate = (): boolean => performance.now() - began > WHOLE_MS;
    const left = [...paths];
    // A few at a time, so that polling does not slow the repair.
    while (left.length > 0 && !isLate()) {
      const some = await this.unlike(left.splice(0, 25), numbers);
      left.unshift(...some.map(([path]) => path));
      if (some.length > 0) await Bun.sleep(1_000);
    }
    const unlike = await this.unlike(left, numbers);
    expect({ unlike: unlike.length, first: unlike.slice(0, 2) }).toEqual({ unlike: 0, first: [] });
    return Math.round((performance.now() - began) / 1000);
  }

  /** Stops all traffic, and checks that the drives heal, no client saw wrong data, and nothing acknowledged is lost. */
  async audit(numbers = this.nodes.numbers): Promise<void> {
    await Promise.all(this.traffics.map((traffic) => traffic.stop()));
    expect(this.traffics.flatMap(({ wrong }) => wrong)).toEqual([]);
    const paths = this.traffics.flatMap(({ known }) => [...known.keys()]);
    const seconds = await this.becomesWhole(paths, numbers);
    const through = numbers.map((number) => this.client(number));
    for (const traffic of this.traffics) expect(await traffic.audit(through)).toEqual([]);
    const writes = this.traffics.reduce((sum, { acknowledged }) => sum + acknowledged, 0);
    tell(`${writes} writes acknowledged, ${paths.length} keys whole after ${seconds} s`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const traffic of this.traffics) await traffic[Symbol.asyncDispose]();
    await this.nodes[Symbol.asyncDispose]();
    const logs = process.env["NODE_LOGS"];
    if (logs !== undefined) mkdirSync(logs, { recursive: true });
    const errors = this.nodes.numbers.map((number) => {
      const { lines, errorText } = this.nodes.node(number);
      if (logs !== undefined) writeFileSync(`${logs}/${basename(this.folder)}.${number}`, `${lines.join("\n")}\n`);
      return errorText.value;
    });
    rmSync(this.folder, { recursive: true, force: true });
    if (errors.join("") !== "") tell(errors.join("")); // Bun hides this failure behind an earlier one
    expect(errors.join("")).toBe("");
  }
}
