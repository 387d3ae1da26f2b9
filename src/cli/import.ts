/** `sherd import` and `sherd replicate verify`: connects to both servers, runs `migration/`, and reports. */

import type { Command } from "../config/command-line.ts";
import type { RemoteOperand } from "../config/operands/remote-operand.ts";
import { bytesText } from "../core/formats/bytes-text.ts";
import { counted } from "../core/formats/counted.ts";
import { Generations } from "../core/generations.ts";
import { MigrationError } from "../migration/errors.ts";
import { Import } from "../migration/import-run.ts";
import { type Finding, type ImportCounts, ImportTally, type TallyListener } from "../migration/report.ts";
import { verify } from "../migration/verify.ts";
import { onOneLine } from "../observe/log.ts";
import { connect, type Place, serverTimeMs } from "../remote/copy/server.ts";
import { RemoteError } from "../remote/errors.ts";
import type { CommandRuntime } from "./command.ts";
import { clientOf } from "./endpoint.ts";

export type TwoServers = Extract<Command, { name: "import" | "replicate verify" }>;

/** `--final` gives up if this many passes in a row find changes. */
const FINAL_PASSES_MAX = 3;
/** The least pause between passes of `--follow`, with and without the source's events. */
const PAUSE_MS = { withEvents: 30_000, withoutEvents: 5_000 };
/** A version gets its time shortly before it can be listed. */
const COMMIT_SLACK_MS = 60_000;
const FINDINGS_REMEMBERED = 10_000;

/** Returns the exit code. `stop` interrupts the command. */
export async function importOrVerify(
  command: TwoServers,
  runtime: CommandRuntime,
  print: (text: string) => void,
  stop: AbortSignal,
): Promise<number> {
  const { options } = command;
  const output = new Output(command, runtime, print);
  const open = async (operand: RemoteOperand): Promise<Place> => {
    const { bucket, prefix } = operand;
    const client = clientOf(operand, options, runtime, "S3 server");
    const server = await connect({ ...operand, client, signal: stop });
    return { ...server, bucket, prefix };
  };

  try {
    const from = await open(command.from);
    const to = await open(command.to);
    if (command.name === "replicate verify") return await runVerify(from, to, command, output);

    const run = new Import(from, to, { ...options, removes: options.follow || options.final });
    output.total = await run.estimateVersions();
    return await (options.follow ? follow(run, from, output) : runPasses(run, from, command, output));
  } catch (error) {
    if (!stop.aborted) throw error;
    output.line("interrupted", "Interrupted. Run the same command again to continue.");
    return 1;
  } finally {
    runtime.progress.end();
  }
}

async function runVerify(a: Place, b: Place, { options }: TwoServers, output: Output): Promise<number> {
  const tally = output.newTally();
  await verify(a, b, options, tally);

  const { buckets, versions, equal, problems, bytes } = tally.counts;
  const unit = a.kind === "s3" || b.kind === "s3" ? "current object" : "version";
  const read = options.deep ? `, with ${bytesText(bytes)} of content` : "";
  const verdict =
    problems === 0 ? "no difference" : `${counted(problems, "difference")}; ${counted(equal, unit)} equal`;

  for (const place of [a, b]) adviseOnUnlisted(place, "compared", output);
  output.line(
    "summary",

    `Compared ${counted(versions, unit)} in ${counted(buckets, "bucket")}${read}: ${verdict}.`,
    tally.counts,
  );
  return problems === 0 ? 0 : 1;
}

async function runPasses(run: Import, from: Place, { options, to }: TwoServers, output: Output): Promise<number> {
  let tally: ImportTally;
  let hasChanged: boolean;
  let passes = 0;
  do {
    tally = output.newTally();
    await run.pass(tally);

    const { copied, updated, removed } = tally.counts;
    hasChanged = copied + updated + removed > 0;
    if (options.final && !hasChanged) await run.finish(tally);
    output.line("summary", summaryOf(tally.counts, to.name), tally.counts);
    passes++;
  } while (options.final && hasChanged && passes < FINAL_PASSES_MAX);

  const { problems, skipped, onlyAtTarget } = tally.counts;
  if (options.final && hasChanged) {
    output.line("verdict", `Not finished: clients still write to ${from.name}. Stop them and run --final again.`);
    return 1;
  }

  if (from.bucket === "" && from.kind !== "s3") {
    output.line("advice", "Never copied: server configuration, KMS keys, temporary credentials, incomplete uploads.");
  }
  adviseOnUnlisted(from, "copied", output);

  if (problems > 0) {
    output.line(
      "verdict",
      `Not finished: ${counted(problems, "item")} could not be moved. The lines "not moved" name them.`,
    );
    return 1;
  }

  const except = skipped > 0 ? `, except for the ${counted(skipped, "version")} skipped` : "";
  const nothingElse = skipped + onlyAtTarget === 0 ? ", and no other version" : "";
  const verdict = options.final
    ? `Done: ${to.name} has everything that ${from.name} lists${except}${nothingElse}.`
    : `Copied everything that was listed${except}. Run --final to also apply deletes, lifecycle rules and quotas.`;
  output.line("verdict", verdict);
  return 0;
}

/** Listings are the only source of keys, for the copy and for its check. */
function adviseOnUnlisted({ kind, name }: Place, verb: "copied" | "compared", output: Output): void {
  if (kind === "s3") output.line("advice", `Not ${verb}: older versions and delete markers of ${name}.`);
  if (kind !== "minio") return;
  output.line(
    "advice",
    `Not ${verb}: objects that ${name} serves but does not list. MinIO hides "a/b" if "a" is an object too. ` +
      'Look for them before you erase its drives: see "Objects that MinIO does not list" in docs/import.md.',
  );
}

/** Runs passes and copies events until the source's signal aborts. */
async function follow(run: Import, from: Place, output: Output): Promise<number> {
  const { clock } = from.client;
  let since: string | null = null;

  const passes = async (): Promise<void> => {
    for (;;) {
      const startedMs = clock.elapsedMs();
      const tally = output.newTally();
      try {
        const time = new Date((await serverTimeMs(from)) - COMMIT_SLACK_MS).toISOString().replace(".000", "");
        await run.pass(tally);
        output.total = tally.counts.versions;

        output.line("summary", summaryOf(tally.counts, output.command.to.name), tally.counts);
        if (tally.counts.problems === 0) {
          since = time;
          output.line("verdict", `Up to date: everything listed and written before ${time} is copied.`, { since });
        }
      } catch (error) {
        if (!(error instanceof RemoteError || error instanceof MigrationError)) throw error;
        output.line("failure", `The pass failed and will be repeated: ${error.message}`);
      }

      // With events a pass is only a safety net, and may keep the source busy for half of the time at most.
      const pauseMs = run.hasEvents
        ? Math.max(PAUSE_MS.withEvents, clock.elapsedMs() - startedMs)
        : PAUSE_MS.withoutEvents;
      await clock.sleep(pauseMs, from.signal);
    }
  };

  const ofEvents = new ImportTally({ found: (finding) => output.found(finding), progressed: () => undefined });
  const tasks = [run.followEvents(ofEvents), passes()];
  await Promise.all(tasks).catch((error: unknown) =>
    from.signal.aborted ? Promise.allSettled(tasks) : Promise.reject(error),
  );

  const switched = since === null ? "" : ` If clients have switched already, add --since ${since}.`;
  output.line("interrupted", `Stopped. To finish the move, stop the writers and run --final.${switched}`, { since });
  return 0;
}

function summaryOf(counts: ImportCounts, target: string): string {
  const number = (value: number): string => value.toLocaleString("en-US");
  const parts = [
    `${number(counts.equal)} equal`,
    `${number(counts.copied)} copied (${bytesText(counts.bytes)})`,
    counts.updated > 0 && `${number(counts.updated)} with new tags or locks`,
    counts.skipped > 0 && `${number(counts.skipped)} skipped`,
    counts.removed > 0 && `${number(counts.removed)} removed`,
    counts.onlyAtTarget > 0 && `${number(counts.onlyAtTarget)} only at ${target}`,
    counts.problems > 0 && `${number(counts.problems)} not moved`,
  ].filter((part) => part !== false);

  const identities = counts.identities > 0 ? `${number(counts.identities)} users, groups, policies and keys; ` : "";
  return `${identities}${counted(counts.versions, "version")} in ${counted(counts.buckets, "bucket")}: ${parts.join(", ")}.`;
}

/** Writes findings and results as text or as JSON lines, around the progress bar. */
class Output implements TallyListener {
  /** The expected number of versions, or null. */
  total: number | null = null;
  /** Later passes find the same again. */
  private readonly shown = new Generations<true>(FINDINGS_REMEMBERED);

  constructor(
    readonly command: TwoServers,
    private readonly runtime: CommandRuntime,
    private readonly print: (text: string) => void,
  ) {}

  newTally(): ImportTally {
    this.runtime.progress.restart();
    return new ImportTally(this);
  }

  progressed({ counts }: ImportTally): void {
    const unit = counts.bytes > 0 ? `versions, ${bytesText(counts.bytes)}` : "versions";
    this.runtime.progress.show({ done: counts.versions, total: this.total, unit });
  }

  found(finding: Finding): void {
    const { level, subject, versionId, reason } = finding;
    const problem = this.command.name === "import" ? "not moved" : "differs";
    const label = level === "note" ? "note" : problem;
    const version = versionId === undefined || versionId === "null" ? "" : ` version ${versionId}`;

    // Keys, version ids and reasons come from the other server, and must not control the terminal.
    const text = onOneLine(`${label}: ${JSON.stringify(subject)}${version}: ${reason}`);

    if (this.shown.get(text) !== undefined) return;
    this.shown.set(text, true);

    const line = this.command.options.json ? JSON.stringify({ event: level, subject, versionId, reason }) : text;
    this.runtime.progress.aside(() => this.print(`${line}\n`));
  }

  line(event: string, message: string, fields: object = {}): void {
    this.runtime.progress.end();
    this.print(`${this.command.options.json ? JSON.stringify({ event, message, ...fields }) : onOneLine(message)}\n`);
  }
}
