/** The shape of a row of test/suites.ts, and how rows and their files are selected. */
import { readFileSync } from "node:fs";
import type { Prerequisite } from "./prerequisites.ts";
import type { Program } from "./programs.ts";

/** The first make target that runs a suite. `make ci` also runs the tier `test`, and `make nightly` runs all tiers. */
export type Tier = "test" | "ci" | "nightly";

export type Variables = Readonly<Record<string, string>>;

export interface Suite {
  readonly name: string;
  readonly tier: Tier;
  readonly purpose: string;
  /** The usual duration on two slow cores. Long suites start first, and the timeout is derived from this number. */
  readonly minutes: number;
  /** Paths from the repository's root. Unless the suite has a `command`, these files run under `bun test`. */
  readonly files: readonly string[];
  /** What the machine must have besides the tools that build sherd. */
  readonly needs?: readonly Prerequisite[];
  /** The executables that the runner compiles for the suite. */
  readonly programs?: readonly Program[];
  /** Default values of environment variables. `make test NAME=value` overrides a default. */
  readonly variables?: Variables;
  /** A shell command that runs the files, and that exits with 0 only if they pass. `ARGS` is appended. */
  readonly command?: string;
  /** A script that prepares the environment, and then runs its arguments. */
  readonly wrapper?: string;
  /** The variable that `make nightly` sets to a random seed. */
  readonly seedVariable?: "FROM" | "SEED";
}

/** A mistake in the command line. The runner prints the message without a stack trace. */
export class UsageError extends Error {}

/**
 * Returns the sorted paths that match any of the patterns. Patterns start in `test/`, and a pattern that starts with
 * "!" excludes paths. Throws if a pattern matches nothing, because a renamed file would otherwise stop running.
 */
export function glob(...patterns: readonly string[]): string[] {
  let paths = new Set<string>();

  for (const pattern of patterns) {
    const isExclusion = pattern.startsWith("!");
    const matches = new Set(new Bun.Glob(`test/${isExclusion ? pattern.slice(1) : pattern}`).scanSync());
    if (matches.size === 0) throw new Error(`test/suites.ts: no file matches ${pattern}`);

    paths = isExclusion ? paths.difference(matches) : paths.union(matches);
  }
  return [...paths].sort();
}

/** Returns the files whose source contains `text`. */
export function containing(text: string, files: readonly string[]): string[] {
  return files.filter((file) => readFileSync(file, "utf8").includes(text));
}

/** Returns the named suites, in the order of the names. Throws a UsageError for an unknown name. */
export function suitesNamed(table: readonly Suite[], names: readonly string[]): Suite[] {
  return names.map((name) => {
    const suite = table.find((row) => row.name === name);
    if (suite === undefined) throw new UsageError(`There is no suite "${name}". \`make suites\` lists all suites.`);
    return suite;
  });
}

/**
 * Returns the suites of the tier `test` as one suite, so that their files share worker processes and no core is idle
 * between suites. These suites all have the same wrapper and variables.
 */
export function wholeTestTier(table: readonly Suite[]): Suite {
  const suites = table.filter(({ tier }) => tier === "test");
  return {
    ...(suites[0] as Suite),
    name: "test",
    minutes: Math.ceil(suites.reduce((sum, { minutes }) => sum + minutes, 0)),
    files: suites.flatMap(({ files }) => files),
    programs: suites.flatMap(({ programs = [] }) => programs),
  };
}

/**
 * Returns the suite with only the files whose paths contain one of the words. A suite with a command is returned
 * unchanged, because the command reads ONLY itself. Throws a UsageError if a word matches no file of the suite.
 */
export function narrowed(table: readonly Suite[], suite: Suite, words: readonly string[]): Suite {
  if (words.length === 0 || suite.command !== undefined) return suite;

  for (const word of words) {
    const hasMatch = ({ files }: Suite): boolean => files.some((file) => `./${file}`.includes(word));
    if (hasMatch(suite)) continue;

    const others = table.filter(hasMatch).map(({ name }) => `SUITE=${name}`);
    const advice = others.length === 0 ? "" : ` Try ${others.join(" or ")}.`;
    throw new UsageError(`ONLY=${word} matches no file of "${suite.name}".${advice}`);
  }

  const files = suite.files.filter((file) => words.some((word) => `./${file}`.includes(word)));
  const startsServers = files.some((file) => /^test\/(e2e|compat)\//.test(file));
  return startsServers ? { ...suite, files } : { ...suite, files, programs: [] };
}
