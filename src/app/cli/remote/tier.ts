/** `sherd tier`: has a running server verify a remote tier, or bring its data back to the drives. */

import { jsonLines } from "#app/client/json-lines.ts";
import { UsageError } from "#app/config/usage-error.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { SURVEY_LINE } from "#features/tiers/survey.ts";
import type { RunOnServer } from "./operands.ts";

/** The server reports nothing while it reads one large version. */
const TIMEOUT_MS = 24 * 3_600_000;

/** The exit code is 1 if a version has a problem. */
export const tier =
  (verb: "verify" | "recall"): RunOnServer =>
  async ({ server, bucket }, call, print) => {
    const { progress } = call;
    const tierName = call.operand(1).toUpperCase();
    if (!/^\w[^/]*$/.test(tierName)) throw new UsageError(`"${call.operand(1)}" is not the name of a tier`);

    const query = { bucket: bucket || undefined, content: call.has("content") ? "true" : undefined };
    const request = { path: `/minio/admin/v3/tier/${tierName}/${verb}`, query };
    using response = await server.send({ ...request, method: "POST", timeoutMs: TIMEOUT_MS });

    let failed = 0;
    for await (const { versions, problems, notes, isDone } of jsonLines(response.body, SURVEY_LINE)) {
      failed += problems.length;
      for (const text of [...problems, ...notes]) progress.aside(() => print(`${JSON.stringify(text).slice(1, -1)}\n`));
      progress.show({ done: versions, total: null, unit: "versions" });
      if (!isDone) continue;

      progress.end();
      const verified = call.has("content") ? "are intact" : "are there, with the right size";
      print(`${tierName}: ${versions - failed} of ${versions} versions ${verb === "verify" ? verified : "recalled"}\n`);
      return failed === 0 ? 0 : 1;
    }
    throw new RemoteError("BadResponse", `${server.name} stopped early: see its log, and run the command again`);
  };
