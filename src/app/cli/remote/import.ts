/** `sherd import` and `sherd replicate verify`: connects to both servers, runs `migration/`, and reports. */

import type { Call } from "#app/client/call.ts";
import type { RemotePath } from "#app/client/places.ts";
import { UsageError } from "#app/config/usage-error.ts";
import { MigrationError } from "#app/migration/errors.ts";
import { Import } from "#app/migration/import-run.ts";
import { type Finding, type ImportCounts, ImportTally, type TallyListener } from "#app/migration/report.ts";
import { verify } from "#app/migration/verify.ts";
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { counted } from "#base/core/formats/counted.ts";
import { parseRfc3339 } from "#base/core/formats/go-time.ts";
import { Generations } from "#base/core/generations.ts";
import { onOneLine } from "#base/observe/log.ts";
import { connect, type RemotePrefix, serverTimeMs } from "#base/remote/copy/server.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { type Print, type RemoteCommand, type RunRemote, rootKeys, serverPlaceOf, type UrlKeys } from "./operands.ts";

interface TwoServers {
  readonly from: RemotePath;
  readonly to: RemotePath;
  readonly options: Readonly<Record<"follow" | "final" | "deep" | "json", boolean>> & {
    readonly sinceMs: number | null;
    readonly workers: number;
  };
}

/** `--final` gives up if this many passes in a row find changes. */
const FINAL_PASSES_MAX = 3;
/** The least pause between passes of `--follow`, with and without the source's events. */
const PAUSE_MS = { withEvents: 30_000, withoutEvents: 5_000 };
/** A version gets its time shortly before it can be listed. */
const COMMIT_SLACK_MS = 60_000;
const FINDINGS_REMEMBERED = 10_000;

export const importAll: RunRemote = (given, call, print) => {
  const command = twoServersOf(given, call);
  const { options } = command;
  const output = new Output(command, "not moved", call, print);

  return withBoth(output, async (source, target) => {
    const stop = new AbortController();
    const signal = AbortSignal.any([source.signal, stop.signal]);
    const from = { ...source, signal };
    const to = { ...target, signal };

    const run = new Import(from, to, { ...options, removes: options.follow || options.final });
    output.total = await run.estimateVersions();
    return await (options.follow ? follow(run, from, stop, output) : runPasses(run, from, command, output));
  });
};

export const verifyAll: RunRemote = (given, call, print) => {
  const command = twoServersOf(given, call);
  const output = new Output(command, "differs", call, print);
  return withBoth(output, (a, b) => runVerify(a, b, command, output));
};

/** Resolves the source and the target of the command. Throws UsageError if the operands do not fit together. */
export function twoServersOf(command: RemoteCommand, call: Call): TwoServers {
  const options = optionsOf(call);
  const from = serverPlaceOf(call.operand(0), command, call, () => keysOf("FROM", command), "S3 server");
  const to = serverPlaceOf(call.operand(1), command, call, () => keysOf("TO", command), "S3 server");

  if (from.bucket === "" && to.bucket !== "") {
    throw new UsageError("a whole server does not fit into one bucket: name a bucket on both sides, or on neither");
  }
  if (to.key !== "" && to.key !== from.key) {
    throw new UsageError("keys keep their names: give a prefix on the first side only");
  }

  const bucket = to.bucket || from.bucket;
  const isSameServer = new URL(from.server.alias.url).origin === new URL(to.server.alias.url).origin;
  if (isSameServer && from.bucket === bucket) throw new UsageError("both operands name the same location");
  return { from, to: { ...to, bucket, key: from.key }, options };
}

function optionsOf(call: Call): TwoServers["options"] {
  const switches = { follow: call.has("follow"), final: call.has("final"), deep: call.has("deep") };
  if (switches.follow && switches.final) throw new UsageError("--follow and --final exclude each other");

  const since = call.text("since") || null;
  if (since !== null && parseRfc3339(since) === null) {
    throw new UsageError(`--since "${since}": expected a time such as 2030-01-02T15:04:05Z`);
  }
  if (since !== null && !switches.final) throw new UsageError("--since needs --final");

  const workers = call.integer("workers") ?? 16;
  if (workers < 1 || workers > 64) throw new UsageError("--workers needs a number from 1 to 64");
  return { ...switches, json: call.has("json"), sinceMs: since === null ? null : Date.parse(since), workers };
}

function keysOf(side: "FROM" | "TO", command: RemoteCommand): UrlKeys {
  const accessKey = command.env[`SHERD_${side}_ACCESS_KEY`] ?? "";
  const secretKey = command.env[`SHERD_${side}_SECRET_KEY`] ?? "";
  const source = `SHERD_${side}_ACCESS_KEY and SHERD_${side}_SECRET_KEY`;

  if ((accessKey === "") !== (secretKey === "")) throw new UsageError(`set both ${source}`);
  return accessKey === "" ? { ...rootKeys(command), source } : { accessKey, secretKey, source };
}

/** Connects to both servers, and returns the exit code of `work`, or 1 after a signal. */
async function withBoth(
  output: Output,
  work: (from: RemotePrefix, to: RemotePrefix) => Promise<number>,
): Promise<number> {
  const { command, call } = output;
  const { signal } = call.shell;
  const open = async ({ server, bucket, key }: RemotePath): Promise<RemotePrefix> => {
    const { client } = server.bucket(bucket);
    const found = await connect({ name: server.name, client, signal, bucket, credentialsFrom: server.alias.source });
    return { ...found, bucket, prefix: key };
  };

  try {
    return await work(await open(command.from), await open(command.to));
  } catch (error) {
    if (!signal.aborted) throw error;
    output.line("interrupted", "Interrupted. Run the same command again to continue.");
    return 1;
  }
}

async function runVerify(a: RemotePrefix, b: RemotePrefix, { options }: TwoServers, output: Output): Promise<number> {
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

async function runPasses(
  run: Import,
  from: RemotePrefix,
  { options, to }: TwoServers,
  output: Output,
): Promise<number> {
  let tally: ImportTally;
  let hasChanged: boolean;
  let passes = 0;
  do {
    tally = output.newTally();
    await run.pass(tally);

    const { copied, updated, removed } = tally.counts;
    hasChanged = copied + updated + removed > 0;
    if (options.final && !hasChanged) await run.finish(tally);
    output.line("summary", summaryOf(tally.counts, to.server.name), tally.counts);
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

  if (problems > 0 && options.sinceMs !== null) {
    output.line(
      "advice",
      `--since cannot tell on which side users, settings and tags were changed. Repeat at ${to.server.name} by hand ` +
        `what was changed at ${from.name}. Another import into the same buckets could undo what clients have done.`,
    );
  }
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
    ? `Done: ${to.server.name} has everything that ${from.name} lists${except}${nothingElse}.`
    : `Copied everything that was listed${except}. Run --final to also apply deletes, lifecycle rules and quotas.`;
  output.line("verdict", verdict);
  return 0;
}

/**
 * Tells the user what the source's listings leave out. Listings are the only source of keys, for the copy and for its
 * check.
 */
function adviseOnUnlisted({ kind, name }: RemotePrefix, verb: "copied" | "compared", output: Output): void {
  if (kind === "s3") output.line("advice", `Not ${verb}: older versions and delete markers of ${name}.`);
  if (kind !== "minio") return;
  output.line(
    "advice",
    `Not ${verb}: objects that ${name} serves but does not list. MinIO hides "a/b" if "a" is an object too. ` +
      'Look for them before you erase its drives: see "Objects that MinIO does not list" in docs/migrate/import.md.',
  );
}

/** Runs passes and copies events until the source's signal aborts. A client's write to the target aborts `stop`. */
async function follow(run: Import, from: RemotePrefix, stop: AbortController, output: Output): Promise<number> {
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

        output.line("summary", summaryOf(tally.counts, output.command.to.server.name), tally.counts);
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
  const tasks = [run.watchTarget((name) => stop.abort(name)), run.followEvents(ofEvents), passes()];
  await Promise.all(tasks).catch((error: unknown) =>
    from.signal.aborted ? Promise.allSettled(tasks) : Promise.reject(error),
  );

  if (stop.signal.aborted) {
    output.line(
      "failure",
      `Stopped: a client has changed ${JSON.stringify(stop.signal.reason)} at ${output.command.to.server.name}, and ` +
        `--follow would undo such changes. If clients have switched, run --final --since ${since ?? "with the last time printed"}. ` +
        "If it was a test, run --follow again.",
      { since },
    );
    return 1;
  }

  const switched = since === null ? "" : ` If they cannot pause, switch them now and add --since ${since}.`;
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
    /** The label of a finding that is no mere note. */
    private readonly problem: string,
    readonly call: Call,
    private readonly print: Print,
  ) {}

  newTally(): ImportTally {
    this.call.progress.restart();
    return new ImportTally(this);
  }

  progressed({ counts }: ImportTally): void {
    const unit = counts.bytes > 0 ? `versions, ${bytesText(counts.bytes)}` : "versions";
    this.call.progress.show({ done: counts.versions, total: this.total, unit });
  }

  found(finding: Finding): void {
    const { level, subject, versionId, reason } = finding;
    const label = level === "note" ? "note" : this.problem;
    const version = versionId === undefined || versionId === "null" ? "" : ` version ${versionId}`;

    // Keys, version ids and reasons come from the other server, and must not control the terminal.
    const text = onOneLine(`${label}: ${JSON.stringify(subject)}${version}: ${reason}`);

    if (this.shown.get(text) !== undefined) return;
    this.shown.set(text, true);

    const line = this.command.options.json ? JSON.stringify({ event: level, subject, versionId, reason }) : text;
    this.call.progress.aside(() => this.print(`${line}\n`));
  }

  line(event: string, message: string, fields: object = {}): void {
    this.call.progress.end();
    this.print(`${this.command.options.json ? JSON.stringify({ event, message, ...fields }) : onOneLine(message)}\n`);
  }
}
