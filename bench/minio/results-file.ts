/** ResultsFile: recorded results in bench/results, as one JSON object on each line. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

export class ResultsFile<Result> {
  private readonly path: string;

  constructor(name: string) {
    this.path = join(import.meta.dir, "../results", `${name}.jsonl`);
  }

  /** A file that does not exist has no results. */
  read(): Result[] {
    const lines = existsSync(this.path) ? readFileSync(this.path, "utf8").split("\n") : [];
    return lines.filter((line) => line !== "").map((line) => JSON.parse(line) as Result);
  }

  /** Appends a result, and removes the earlier results that it replaces. */
  save(result: Result, replaces: (earlier: Result) => boolean): void {
    const results = [...this.read().filter((earlier) => !replaces(earlier)), result];
    mkdirSync(dirname(this.path), { recursive: true });
    writeFileSync(this.path, results.map((one) => `${JSON.stringify(one, withoutNoise)}\n`).join(""));
  }
}

function withoutNoise(_name: string, value: unknown): unknown {
  return typeof value === "number" ? Number(value.toFixed(3)) : value;
}
