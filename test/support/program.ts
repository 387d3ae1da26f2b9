/**
 * The command lines that start sherd in tests. The runner compiles executables for each run, since they
 * start in less than half the time of the sources. A plain `bun test` starts the sources.
 */
import { join } from "node:path";

function programOf(variable: string, entry: string): readonly string[] {
  const executable = process.env[variable];
  return executable === undefined ? [process.execPath, entry] : [executable];
}

const MAIN = join(import.meta.dir, "../../src/start.ts");

/** The executable SHERD_BIN, or else the sources. */
export const PROGRAM = programOf("SHERD_BIN", MAIN);
/** The sources, whatever SHERD_BIN names. */
export const FROM_SOURCES: readonly string[] = [process.execPath, MAIN];
/** A server that kills itself before a given step. */
export const CRASHING_PROGRAM = programOf("CRASHING_BIN", join(import.meta.dir, "../e2e/server/crashing-server.ts"));
/** A node whose faults a cluster test sets. */
export const FAULTY_PROGRAM = programOf("FAULTY_BIN", join(import.meta.dir, "../e2e/cluster/faulty-server.ts"));
