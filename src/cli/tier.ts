/** `sherd tier`: has a running server verify a remote tier, or bring its data back to the drives. */
import type { Command } from "../config/command-line.ts";
import { RemoteError } from "../remote/errors.ts";
import { SURVEY_LINE } from "../tiers/survey.ts";
import type { CommandRuntime } from "./command.ts";
import { clientOf } from "./endpoint.ts";
import { jsonLines } from "./json-lines.ts";

/** The server reports nothing while it reads one large version. */
const TIMEOUT_MS = 24 * 3_600_000;

/** Returns the exit code: 1 if a version has a problem. */
export async function tier(
  { verb, server, tierName, options }: Extract<Command, { name: "tier" }>,
  runtime: CommandRuntime,
  print: (text: string) => void,
): Promise<number> {
  const { progress } = runtime;
  const query = { bucket: server.bucket || undefined, content: options.tierContent ? "true" : undefined };
  const request = { path: `/minio/admin/v3/tier/${tierName}/${verb}`, query };
  using response = await clientOf(server, options, runtime).send({ ...request, method: "POST", timeoutMs: TIMEOUT_MS });

  let failed = 0;
  for await (const { versions, problems, notes, isDone } of jsonLines(response.body, SURVEY_LINE)) {
    failed += problems.length;
    for (const text of [...problems, ...notes]) progress.aside(() => print(`${JSON.stringify(text).slice(1, -1)}\n`));
    progress.show({ done: versions, total: null, unit: "versions" });
    if (!isDone) continue;

    progress.end();
    const verified = options.tierContent ? "are intact" : "are there, with the right size";
    print(`${tierName}: ${versions - failed} of ${versions} versions ${verb === "verify" ? verified : "recalled"}\n`);
    return failed === 0 ? 0 : 1;
  }
  throw new RemoteError("BadResponse", `${server.name} stopped early: see its log, and run the command again`);
}
