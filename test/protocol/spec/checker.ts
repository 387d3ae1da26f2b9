/** Builds Spin's checker for a layout, runs it, and reads its report. */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import type { Bounds, Run } from "./bounds.ts";

/** The states have next to no padding, so Spin's compression would only cost time. */
const OPTIONS = ["-DSAFETY", "-DNOREDUCE", "-DNOFAIR", "-DNOBOUNDCHECK", "-DNOCLAIM", "-DNOCOMP"];
const COMPILE = ["gcc", "-O2", "-w", "-fwhole-program", "-march=native", ...OPTIONS];
/** Runs end where nothing more can happen, which is no error here. */
const SEARCH = ["-E", "-n", "-m100000", "-w22"];
const TRAIL = /^(step \d+:|\s+(\[|write \d|the |drives \d))/;

const STEP_NAMES = new Map(
  [...readFileSync(`${import.meta.dir}/steps.pml`, "utf8").matchAll(/^#define ([A-Z_]+) (\d{1,2})$/gm)].map(
    ([, name, number]) => [number, name],
  ),
);

export interface Report {
  readonly states: number;
  /** The steps that lead to a fault; null = there is none within the bounds. */
  readonly trace: string | null;
}

export class Checker implements Disposable {
  private readonly folder: string;
  private readonly built = new Map<string, Promise<string>>();

  constructor() {
    mkdirSync("build", { recursive: true });
    this.folder = mkdtempSync(`${process.cwd()}/build/verify.`);
  }

  /** Explores every state of a run. Throws if the checker has not finished, for instance for lack of memory. */
  async check(bounds: Bounds, run: Run): Promise<Report> {
    const program = await this.programFor(bounds);
    const cwd = mkdtempSync(`${this.folder}/run.`);
    const env = { BOUNDS: run.numbers.join(" ") };

    const report = await output([program, ...SEARCH], cwd, env);
    const states = Number(/([\d.e+]+) states, stored/.exec(report)?.[1]);
    if (report.includes("assertion violated")) {
      return { states, trace: readable(await output([program, "-r", "-S"], cwd, env)) };
    }

    const isComplete = report.includes("errors: 0") && !/not completed|depth too small/.test(report);
    if (!isComplete) throw new Error(`the checker has not finished ${run.text}:\n${report}`);
    return { states, trace: null };
  }

  private programFor(bounds: Bounds): Promise<string> {
    const name = `${bounds.k}+${bounds.m}-${bounds.form}`;
    const program = this.built.get(name) ?? build(`${this.folder}/${name}`, bounds);
    this.built.set(name, program);
    return program;
  }

  [Symbol.dispose](): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}

async function build(folder: string, { k, m, form }: Bounds): Promise<string> {
  cpSync(import.meta.dir, folder, { recursive: true });

  // Spin hands its options to the preprocessor through a shell.
  const rarePath = `-DRARE_PATH=\\"${form}.pml\\"`;
  const complaints = await output(["spin", "-a", `-DK=${k}`, `-DM=${m}`, rarePath, "main.pml"], folder);
  if (complaints !== "") throw new Error(complaints);

  await output([...COMPILE, "-o", "pan", "pan.c"], folder);
  return `${folder}/pan`;
}

async function output(command: string[], cwd: string, env: Record<string, string> = {}): Promise<string> {
  const child = Bun.spawn(command, { cwd, env: { ...process.env, ...env }, stdout: "pipe", stderr: "inherit" });
  const text = await new Response(child.stdout).text();
  if ((await child.exited) !== 0) throw new Error(`${command.join(" ")} has failed:\n${text}`);
  return text;
}

/** The steps by name, with the drives after each. Of the reads that follow every step, only the last are kept. */
function readable(replay: string): string {
  const lines = replay.split("\n").filter((line) => TRAIL.test(line));
  const lastStep = lines.findLastIndex((line) => line.startsWith("step"));

  const kept = lines.filter((line, at) => at > lastStep || !line.startsWith("  drives"));
  return kept.map((line) => line.replace(/^step (\d+)/, (_, number) => STEP_NAMES.get(number) ?? "")).join("\n");
}
