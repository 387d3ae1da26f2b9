/** What `make nightly` is made of: a suite has tasks, and each turn of a task is a job, one call of make. */

export interface MakeCall {
  readonly target: string;
  readonly variables: Readonly<Record<string, string | number>>;
}

export interface Job {
  readonly call: MakeCall;
  /** How many fresh seeds it tries. */
  readonly seeds: number;
  /** Returns a narrower call for each failure that the output names. None: only `call` itself replays the failure. */
  replays(output: string): readonly MakeCall[];
}

export interface Turn {
  /** A random number below 2^32. */
  readonly random: number;
  /** How long the job should take. */
  readonly wantedMs: number;
  /** The task's last job; null = this is its first. */
  readonly previous: { readonly seeds: number; readonly tookMs: number } | null;
}

export interface Task {
  readonly name: string;
  /** What this machine lacks to run the task; "" = nothing. */
  readonly needs?: string;
  /** It has no seeds, so a second turn would find nothing new. */
  readonly runsOnce?: boolean;
  job(turn: Turn): Job;
}

export interface Suite {
  readonly name: string;
  /** Its part of the time, relative to the other suites. */
  readonly share: number;
  readonly tasks: readonly Task[];
}

/** Returns the call as a command for a shell. */
export function commandOf({ target, variables }: MakeCall): string {
  const quoted = (text: string): string => (/^[\w./,-]*$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);
  const assignments = Object.entries(variables).map(([name, value]) => `${name}=${quoted(String(value))}`);
  return ["make", target, ...assignments].join(" ");
}

export function withVariables({ target, variables }: MakeCall, more: MakeCall["variables"]): MakeCall {
  return { target, variables: { ...variables, ...more } };
}

/** Returns the distinct values of the pattern's first group. */
export function captures(output: string, pattern: RegExp): string[] {
  return [...new Set(output.matchAll(pattern).map(([, value = ""]) => value))];
}

/** Above the seeds of the other targets, and small enough for the simulators, which derive further seeds from one. */
export function freshSeed(random: number): number {
  return 100_000 + (random % 100_000_000);
}

const BATCH_SEEDS_MAX = 100_000;
/** One quick job says little about the next seeds. */
const BATCH_GROWTH_MAX = 10;

interface Batches {
  /** The number of seeds in the first job. Later ones follow the speed of the machine. */
  readonly firstCount?: number;
  readonly firstSeed?: (random: number) => number;
}

/** A task for a target that takes FROM, SEEDS and SEED, and that says "seed N" of a run that fails. */
export function seededTask(name: string, call: MakeCall, batches: Batches = {}): Task {
  const { firstCount = 1, firstSeed = freshSeed } = batches;
  return {
    name,
    job({ random, wantedMs, previous }) {
      const from = firstSeed(random);
      const seeds = previous === null ? firstCount : scaled(previous.seeds, wantedMs / previous.tookMs);
      return {
        call: withVariables(call, { FROM: from, SEEDS: seeds }),
        seeds,
        replays: (output) =>
          captures(output, /\bseed (\d+)/g)
            .map(Number)
            .filter((seed) => seed >= from && seed < from + seeds)
            .map((seed) => withVariables(call, { SEED: seed })),
      };
    },
  };
}

function scaled(seeds: number, factor: number): number {
  return Math.min(BATCH_SEEDS_MAX, Math.ceil(seeds * Math.min(factor, BATCH_GROWTH_MAX)));
}
