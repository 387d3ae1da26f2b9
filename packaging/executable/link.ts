/**
 * Adds the startup code in this folder to an executable from scripts/compile.ts.
 *   bun link.ts static INPUT OUTPUT     OUTPUT checks the machine, and contains glibc. load-glibc.c explains how
 *   bun link.ts dynamic INPUT OUTPUT    OUTPUT checks the machine, and uses the machine's glibc
 * CC is the C compiler for INPUT's architecture. GLIBC is a folder with libraries to embed instead of the compiler's.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import {
  type Executable,
  firstFreeAddress,
  PAGE_BYTES_MAX,
  PT_DYNAMIC,
  PT_INTERP,
  PT_NOTE,
  parseExecutable,
  withStartupCode,
} from "./elf.ts";
import { glibcVersionIn } from "./glibc-version.ts";

/** The libraries that Bun depends on. embedded.S includes them. */
const LIBRARIES = ["libc.so.6", "libm.so.6", "libdl.so.2", "libpthread.so.0"];
/** Older versions load modules from the machine even to read /etc/hosts. */
const OLDEST_GLIBC = "2.34";

const COMMON_FLAGS = [
  ...["-O1", "-std=gnu11", "-Wall", "-Wextra", "-s"],
  ...["-nostdlib", "-ffreestanding", "-fno-stack-protector"],
  `-Wl,--build-id=none,-z,noexecstack,-z,max-page-size=${PAGE_BYTES_MAX}`,
];

function linkDynamic(program: Executable, work: string): Buffer {
  const startup = compileStartupCode(program, work, ["-DIS_STATIC=0", "-Wl,--entry=enter_from_linker"]);

  // The notes hold only Bun's build ID and an ABI tag, and a program starts without them.
  return withStartupCode(program, startup, [PT_NOTE]);
}

function linkStatic(program: Executable, work: string): Buffer {
  const { release } = glibcVersionIn(readLibrary("libc.so.6"));
  if (Bun.semver.order(`${release}.0`, `${OLDEST_GLIBC}.0`) < 0) {
    throw new Error(`the static executable needs glibc ${OLDEST_GLIBC} or later, not ${release}`);
  }

  const linkerPath = contentsOf(program, PT_INTERP).toString().replace("\0", "");
  const linker = readLibrary(basename(linkerPath));
  const preloadPathOffset = linker.indexOf("/etc/ld.so.preload\0");
  assert(preloadPathOffset >= 0, "the dynamic linker must contain the path /etc/ld.so.preload");

  writeFileSync(join(work, "headers"), program.headers);
  writeFileSync(join(work, "ld.so"), linker);
  for (const name of LIBRARIES) writeFileSync(join(work, name), readLibrary(name));
  cc([...COMMON_FLAGS, "-shared", "-fPIC", source("name-services.c"), "libc.so.6", "-o", "name-services.so"], work);

  const startup = compileStartupCode(program, work, [
    "-DIS_STATIC=1",
    `-DDYNAMIC_BYTES=${contentsOf(program, PT_DYNAMIC).length}`,
    `-DPRELOAD_PATH_OFFSET=${preloadPathOffset}`,
    "-Wl,--entry=enter_from_kernel",
    source("load-glibc.c"),
    source("embedded.S"),
  ]);
  return withStartupCode(program, startup, [PT_INTERP, PT_DYNAMIC]);
}

/** Compiles the startup code for the addresses directly above `program`. */
function compileStartupCode(program: Executable, work: string, moreArguments: readonly string[]): Executable {
  // Some compilers default to the instructions whose absence this code must report.
  const processor = cc(["-dumpmachine"]).startsWith("x86_64") ? ["-march=x86-64"] : [];
  const addresses = [`-DBUN_ENTRY=${program.entry}`, `-Wl,--defsym=START_ADDRESS=${firstFreeAddress(program)}`];
  const layout = ["-static", "-fno-pie", "-T", source("layout.ld")];
  const sources = [source("entry.S"), source("check-machine.c")];

  cc([...COMMON_FLAGS, ...processor, ...addresses, ...layout, ...sources, ...moreArguments, "-o", "startup"], work);
  return parseExecutable(readFileSync(join(work, "startup")));
}

function contentsOf(program: Executable, segmentType: number): Buffer {
  const segment = program.segments.find(({ type }) => type === segmentType);
  assert(segment !== undefined, "the input must be dynamically linked");
  return program.bytes.subarray(segment.offset, segment.offset + segment.fileBytes);
}

function readLibrary(name: string): Buffer {
  const folder = process.env["GLIBC"];
  const path = folder ? join(folder, name) : cc([`-print-file-name=${name}`]);
  if (!existsSync(path)) throw new Error(`${path} is missing; set GLIBC to a folder with glibc's libraries`);
  return readFileSync(path);
}

function source(name: string): string {
  return join(import.meta.dir, name);
}

/** Runs the C compiler and returns its output. As in make, CC may include options. */
function cc(args: readonly string[], cwd = "."): string {
  const [compiler = "", ...options] = (process.env["CC"] || "gcc").trim().split(/\s+/);
  return execFileSync(compiler, [...options, ...args], { cwd, encoding: "utf8" }).trim();
}

function main([kind, input, output]: readonly string[]): void {
  if ((kind !== "static" && kind !== "dynamic") || input === undefined || output === undefined) {
    throw new Error("the arguments are: static|dynamic INPUT OUTPUT");
  }

  const program = parseExecutable(readFileSync(input));
  const work = mkdtempSync(join(tmpdir(), "sherd-link-"));
  try {
    const linked = kind === "static" ? linkStatic(program, work) : linkDynamic(program, work);

    // A running executable can be removed, but not overwritten.
    rmSync(output, { force: true });
    writeFileSync(output, linked, { mode: 0o755 });
  } finally {
    rmSync(work, { recursive: true });
  }
}

try {
  main(process.argv.slice(2));
} catch (error) {
  process.stderr.write(`link: ${(error as Error).message}\n`);
  process.exitCode = 1;
}
