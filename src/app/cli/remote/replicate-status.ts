/** `sherd replicate status`: the backlog of each target, and what the last comparison with it found. */

import { z } from "zod";
import type { Call } from "#app/client/call.ts";
import { jsonLines } from "#app/client/json-lines.ts";
import type { RemotePath } from "#app/client/places.ts";
import { counted } from "#base/core/formats/counted.ts";
import { durationText } from "#base/observe/progress.ts";
import { RemoteError } from "#base/remote/errors.ts";
import {
  type ComparisonPass,
  type Difference,
  differencesIn,
} from "#features/replication/comparison/comparison-state.ts";
import { TARGET_REPORT, type TargetReport } from "#features/replication/comparison/target-reports.ts";
import type { Print } from "./operands.ts";
import { timeText } from "./time-text.ts";

const LINE = z.union([
  TARGET_REPORT,
  z.object({ bucket: z.string(), error: z.string() }),
  z.object({ isDone: z.literal(true) }),
]);

const KINDS: Readonly<Record<Difference["kind"], string>> = {
  missing: "missing at the target",
  queued: "missing and queued again",
  tags: "with other tags at the target",
  unreadable: "different and not readable here",
};

const ADVICE =
  "Missing versions may have been deleted on purpose, so they were not sent again. " +
  "If the target has lost data, start a resync.";

/**
 * Prints the state of each replication target. Returns the exit code: 0 only if every target is online, was found
 * complete, and has refused nothing.
 */
export async function replicateStatus({ server, bucket }: RemotePath, call: Call, print: Print): Promise<number> {
  const request = { path: "/minio/admin/v3/replication/status", query: { bucket: bucket || undefined } };
  using response = await server.send({ ...request, method: "GET" });

  let lines = 0;
  let isConfirmed = true;
  for await (const line of jsonLines(response.body, LINE)) {
    if ("isDone" in line) {
      if (lines === 0 && !call.has("json")) print("Nothing is replicated.\n");
      return isConfirmed ? 0 : 1;
    }

    lines++;
    isConfirmed &&= !("error" in line) && isHealthy(line);
    const text = "error" in line ? [`${line.bucket}: cannot be read: ${line.error}`] : reportLines(line);
    print(`${call.has("json") ? JSON.stringify(line) : text.join("\n")}\n`);
  }
  throw new RemoteError("BadResponse", `${server.name} stopped early: see its log, and run the command again`);
}

function isHealthy({ verdict, failed, problem, outage }: TargetReport): boolean {
  return verdict.state === "equal" && failed === 0 && problem === "" && outage === "";
}

function reportLines(report: TargetReport): string[] {
  const { bucket, place, running, last, problem, verdict, outage } = report;
  const lines = [`${bucket} to ${place}: ${backlogText(report)}`];

  if (outage !== "") lines.push(`  offline: ${JSON.stringify(outage)}`);
  if (running !== null) lines.push(...passLines(`comparison since ${timeText(running.startedMs)}`, running));
  if (last !== null) lines.push(...passLines(`last comparison ended ${timeText(last.endedMs)}`, last));
  if (last !== null && verdict.state === "unknown") lines.push("  that comparison is out of date");
  if (problem !== "") lines.push(`  not compared${last === null ? "" : " since"}: ${JSON.stringify(problem)}`);
  else if (running === null && last === null) lines.push("  not compared yet");

  if ([running, last].some((pass) => pass !== null && pass.found.missing > 0)) lines.push(`  ${ADVICE}`);
  return lines;
}

function backlogText({ pending, failed, lagMs, isBacklogComplete }: TargetReport): string {
  const parts: string[] = [];
  if (pending > 0) parts.push(`${counted(pending, "version")} pending, ${durationText(lagMs / 1000)} behind`);
  if (failed > 0) parts.push(`${counted(failed, "version")} refused`);
  if (!isBacklogComplete) parts.push("backlog not fully known yet");
  return parts.join(", ") || "nothing pending";
}

function passLines(title: string, pass: ComparisonPass): string[] {
  const { versions, expired, found, examples } = pass;
  const parts = [counted(versions, "version")];
  if (expired > 0) parts.push(`${expired.toLocaleString("en-US")} expired at the target`);
  for (const kind of Object.keys(KINDS) as Difference["kind"][]) {
    if (found[kind] > 0) parts.push(`${found[kind].toLocaleString("en-US")} ${KINDS[kind]}`);
  }
  if (differencesIn(pass) === 0) parts.push("no difference");

  // Quoted, because a key may have control characters.
  const named = examples.map(({ key, versionId, kind }) => `    ${JSON.stringify(key)} ${versionId}: ${KINDS[kind]}`);
  if (differencesIn(pass) > examples.length) named.push("    and more: sherd replicate verify lists all");
  return [`  ${title}: ${parts.join(", ")}`, ...named];
}
