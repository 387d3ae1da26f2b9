/**
 * Compiles the executables that tests start. Each run compiles into a new folder, so that no executable is older than
 * the sources. test/support/program.ts reads the variables that name the executables.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";

/** With bytecode, a server starts without parsing its sources. That matters to suites that start hundreds. */
const COMPILE = 'bun scripts/compile.ts "$0" --bytecode --entry';
/** The executable of a release is static, so it ignores LD_PRELOAD. */
const MAKE_STATIC = 'bun packaging/executable/link.ts static "$0" "$0"';

/** Each command writes the executable to the path `$0`. */
const PROGRAMS = {
  server: { variable: "SHERD_BIN", command: `${COMPILE} src/start.ts` },
  release: { variable: "SHERD_BIN", command: `scripts/build.sh && install -D dist/sherd "$0" && ${MAKE_STATIC}` },
  crashing: { variable: "CRASHING_BIN", command: `${COMPILE} test/e2e/server/crashing-server.ts` },
  faulty: { variable: "FAULTY_BIN", command: `${COMPILE} test/e2e/cluster/faulty-server.ts && ${MAKE_STATIC}` },
} as const;

export type Program = keyof typeof PROGRAMS;

/**
 * Compiles the programs that `folder` does not have yet, and returns the environment variables that name the programs.
 * If the user has set such a variable, that executable is tested instead. Throws if a program does not compile.
 */
export function compilePrograms(programs: readonly Program[], folder: string): Record<string, string> {
  const variables: Record<string, string> = {};

  for (const program of programs) {
    const { variable, command } = PROGRAMS[program];
    if (process.env[variable]) continue;

    const path = join(folder, program, "sherd");
    variables[variable] = path;
    if (existsSync(path)) continue;

    console.log(`build: the ${program} executable`);
    const { success } = Bun.spawnSync(["sh", "-c", command, path], { stdout: "inherit", stderr: "inherit" });
    if (!success) throw new Error(`the ${program} executable did not compile`);
  }
  return variables;
}
