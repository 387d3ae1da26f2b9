/** The commands `admin config …`, `admin cluster …` and `admin kms key status`. */
import { basename } from "node:path";
import { readPieces, replaceFile, statOf } from "#base/sys/user-files.ts";
import { AdminApi, adminRequest, parsed } from "../admin-api.ts";
import { type Call, ClientError } from "../call.ts";
import { remotePlaceOf } from "../places.ts";

const PAIR = /(\w+)=(?:"((?:[^"\\]|\\.)*)"|(\S*))/g;

/** Changes the server's configuration. Without values it lists the sub-systems, or the keys of one. */
export async function setConfig(call: Call): Promise<void> {
  const line = call.operands.slice(1).join(" ");
  if (line.includes("=")) return await change(call, "PUT", "set-config-kv");

  const query = { subSys: call.operand(1).replace(/:.*/, ""), key: call.operand(2) };
  const help = await new AdminApi(call).get("help-config-kv", query);
  await call.say(
    help.keysHelp.map(({ key, description }) => `${key.padEnd(30)}  ${description}`),
    { help },
  );
}

export async function resetConfig(call: Call): Promise<void> {
  await change(call, "DELETE", "del-config-kv");
}

/**
 * Sends the operands as one line of configuration. The server parses the line. Like `mc`, this sends it without the
 * quotes that the shell has removed.
 */
async function change(call: Call, method: "PUT" | "DELETE", operation: string): Promise<void> {
  const { headers } = await new AdminApi(call).sendSealed(method, operation, {}, call.operands.slice(1).join(" "));

  const isApplied = headers.get("x-minio-config-applied") === "true";
  await call.say(["Successfully applied new settings.", ...(isApplied ? [] : [restartAdvice(call)])], { isApplied });
}

function restartAdvice(call: Call): string {
  return `The settings take effect after: ${call.program} admin service restart ${call.operand(0)}`;
}

export async function getConfig(call: Call): Promise<void> {
  const text = await new AdminApi(call).getOpened("get-config-kv", { key: call.operands.slice(1).join(" ") });
  const lines = text.toString().match(/.+/g) ?? [];

  const config = lines
    .filter((line) => !line.startsWith("#"))
    .map((line) => {
      const [, subSystem, target] = /^([^\s:]+)(?::(\S+))?/.exec(line) ?? [];
      const kv = [...line.matchAll(PAIR)].map(([, key, quoted, plain]) => ({ key, value: plain ?? unescaped(quoted) }));
      return { subSystem, target, kv };
    });
  await call.say(lines, { config });
}

function unescaped(quoted = ""): string {
  return quoted.replace(/\\(.)/g, "$1");
}

export async function exportConfig(call: Call): Promise<void> {
  const text = await new AdminApi(call).getOpened("config");
  await call.say(text.toString().match(/.+/g) ?? [], { value: text.toString("base64") });
}

export async function importConfig(call: Call): Promise<void> {
  await new AdminApi(call).sendSealed("PUT", "config", {}, await call.document("-"));
  await call.say(["Imported the settings.", restartAdvice(call)], {});
}

export async function configHistory(call: Call): Promise<void> {
  const api = new AdminApi(call);
  if (call.has("clear")) {
    await api.send("DELETE", "clear-config-history-kv", { restoreId: "all" });
    return await call.say("Cleared the history.", {});
  }

  const query = { count: String(call.integer("count") ?? 10) };
  const found = await api.getSealed("list-config-history-kv", query);

  const entries = found.map(({ data, ...entry }) => ({ ...entry, targets: data }));
  await call.say(
    found.map(({ restoreId, createTime, data }) => `${restoreId}  ${createTime}  ${data}`),
    { entries },
  );
}

export async function restoreConfig(call: Call): Promise<void> {
  const restoreID = call.operand(1);
  await new AdminApi(call).send("PUT", "restore-config-history-kv", { restoreId: restoreID });
  await call.say(["Restored the settings.", restartAdvice(call)], { restoreID });
}

export async function kmsKeyStatus(call: Call): Promise<void> {
  const request = { method: "GET", path: "/minio/kms/v1/key/status", query: { "key-id": call.operand(1) } } as const;
  const status = parsed<"GET /minio/kms/v1/key/status">(await new AdminApi(call).server.call(request));

  const keyId = status["key-id"];
  const problem = status["encryption-error"] ?? status["decryption-error"];
  if (problem !== undefined) throw new ClientError(`the key ${keyId} does not work: ${problem}`);
  await call.say(`The key ${keyId} encrypts and decrypts.`, { keyId });
}

/** Writes a zip file that only its owner can read. An earlier one is kept under another name. */
export async function exportArchive(call: Call, kind: "iam" | "bucket"): Promise<void> {
  const { server, bucket } = remotePlaceOf(call, call.operand(0));
  const usual = kind === "iam" ? `${server.name}-iam-info.zip` : `${server.name}-${bucket || "bucket"}-metadata.zip`;
  const file = call.text("output") ?? basename(usual);
  const options = { rng: call.shell.rng, mode: 0o600 };

  const request =
    kind === "iam" ? adminRequest("GET", "export-iam") : adminRequest("GET", "export-bucket-metadata", { bucket });
  using response = await server.send(request);
  async function* pieces(): AsyncGenerator<Uint8Array> {
    for (let piece = await response.body.next(); piece !== null; piece = await response.body.next()) yield piece;
  }

  const earlier = await statOf(file);
  if (earlier?.isFile() === true) {
    await replaceFile(`${file}.${earlier.mtime.toISOString().replaceAll(":", "")}`, readPieces(file), options);
  }
  await replaceFile(file, pieces(), options);
  await call.say(`Exported to ${file}.`, { file });
}

export async function importIdentities(call: Call): Promise<void> {
  const outcome = await sendArchive(call, "import-iam-v2");

  await call.say(
    Object.entries(outcome.added).map(([kind, names]) => `${kind}: ${names.length} imported`),
    outcome,
  );
  for (const { name, error } of Object.values(outcome.failed).flat()) {
    await call.fail(name, typeof error === "string" ? error : "it was not imported");
  }
}

export async function importBuckets(call: Call): Promise<void> {
  const { buckets } = await sendArchive(call, "import-bucket-metadata");
  const results = Object.entries(buckets ?? {});
  if (results.length === 0) call.warn("The archive has no such buckets, so nothing was imported.");

  for (const [bucket, { error, ...settings }] of results) {
    const problems = Object.entries(settings).flatMap(([name, one]) => {
      return typeof one === "object" && one.error ? [`${name}: ${one.error}`] : [];
    });
    if (error) problems.push(String(error));

    if (problems.length > 0) await call.fail(bucket, problems.join("; "));
    else await call.say(`Imported the settings of ${bucket}.`, { bucket, settings });
  }
}

async function sendArchive<P extends string>(call: Call, operation: P) {
  const { bucket } = remotePlaceOf(call, call.operand(0));
  const file = call.operand(1);
  if ((await statOf(file)) === null) throw new ClientError(`${file} does not exist`);

  const pieces: Buffer[] = [];
  for await (const piece of readPieces(file)) pieces.push(Buffer.from(piece));

  return parsed<`PUT ${P}`>(await new AdminApi(call).send("PUT", operation, { bucket }, Buffer.concat(pieces)));
}
