/** The commands `share download` and `share upload`. The client signs, and the server stores nothing. */
import { UsageError } from "#app/config/usage-error.ts";
import {
  canonicalQuery,
  canonicalRequestAt,
  encodeS3,
  hmacHex,
  scopeText,
  signCanonical,
  signingKey,
  UNSIGNED_PAYLOAD,
} from "#base/core/sigv4.ts";
import { durationText } from "#base/observe/progress.ts";
import { isRefusal } from "#base/remote/errors.ts";
import { type Call, ClientError } from "../call.ts";
import type { Connection } from "../connection.ts";
import { walk } from "../listing.ts";
import { asAsked, folderPrefix, placeInBucket, type RemotePath } from "../places.ts";
import { urlOf } from "./bucket-settings.ts";
import { headOf } from "./list.ts";

/** The longest that Signature Version 4 allows. */
const VALID_MS_MAX = 7 * 86_400_000;
const ALGORITHM = "AWS4-HMAC-SHA256";

/**
 * Prints presigned download URLs. As with `mc`, the link to a single object names its version, so a later upload does
 * not change what it shows.
 */
export async function shareDownload(call: Call): Promise<void> {
  const validMs = validityMs(call);
  const share = (place: RemotePath): Promise<void> => show(call, place, presigned(place, validMs), validMs);

  await call.forEachOperand(async (operand) => {
    const place = asAsked(call, placeInBucket(call, operand));
    const object = place.key === folderPrefix(place.key) ? null : await headOf(place);
    if (object !== null) return await share({ ...place, versionId: object.headers.get("x-amz-version-id") });
    if (!call.has("recursive")) throw new ClientError("there is no such object; a folder needs --recursive");

    for await (const { key } of walk(place, "follow")) await share({ ...place, key: folderPrefix(place.key) + key });
  });
}

/** Prints a command of curl that sends a form. */
export async function shareUpload(call: Call): Promise<void> {
  const validMs = validityMs(call);

  await call.forEachOperand(async (operand) => {
    const place = placeInBucket(call, operand);
    const { server, bucket, key } = place;
    const isPrefix = call.has("recursive");
    if (!isPrefix && key === folderPrefix(key)) throw new ClientError("name an object, or give --recursive");

    // This finds the region, also for someone who may only write.
    await server
      .call({ method: "HEAD", bucket })
      .catch((error: unknown) => isRefusal(error, 403) || Promise.reject(error));

    const { date, credential, signer, token } = signingOf(server);
    const fields = Object.entries({
      bucket,
      "Content-Type": call.text("content-type") ?? "",
      "x-amz-algorithm": ALGORITHM,
      "x-amz-credential": credential,
      "x-amz-date": date,
      "x-amz-security-token": token,
    }).filter(([, value]) => value !== "");

    const exact = fields.map(([name, value]) => ["eq", `$${name}`, value]);
    const conditions = [...exact, [isPrefix ? "starts-with" : "eq", "$key", key]];
    const expiration = new Date(call.shell.clock.nowMs() + validMs);
    const policy = Buffer.from(JSON.stringify({ expiration, conditions })).toString("base64");

    fields.push(["policy", policy], ["x-amz-signature", hmacHex(signer, policy)], ["key", key]);
    const form = fields.map(([name, value]) => curlField(name, value)).join(" ");
    const command = `curl ${server.alias.url}/${bucket}/ ${form}${isPrefix ? "<NAME>" : ""} -F file=@<FILE>`;
    await show(call, place, command, validMs);
  });
}

/** Formats a form field as an argument of curl. In a value of -F, curl gives `@`, `<` and `;` a meaning. */
function curlField(name: string, value: string): string {
  if (/^[\w/+=.-]*$/.test(value)) return `-F ${name}=${value}`;
  return `--form-string '${name}=${value.replaceAll("'", "'\\''")}'`;
}

function validityMs(call: Call): number {
  const ms = call.durationMs("expire") ?? VALID_MS_MAX;
  if (ms < 1000 || ms > VALID_MS_MAX) throw new UsageError("--expire is between 1s and 7d");
  return ms;
}

function signingOf({ alias, region, shell }: Connection) {
  const { accessKey = "", secretKey = "", sessionToken = "" } = alias;
  if (accessKey === "") throw new ClientError("the alias has no keys to sign with");

  const date = new Date(shell.clock.nowMs()).toISOString().replace(/[-:]|\.\d+/g, "");
  const scope = { accessKey, day: date.slice(0, 8), region, service: "s3" };
  const credential = `${accessKey}/${scopeText(scope)}`;
  return { date, scope, credential, signer: signingKey(scope, secretKey), token: sessionToken };
}

function presigned({ server, bucket, key, versionId = "" }: RemotePath, validMs: number): string {
  const { date, scope, credential, signer, token } = signingOf(server);
  const query = Object.entries({
    "X-Amz-Algorithm": ALGORITHM,
    "X-Amz-Credential": credential,
    "X-Amz-Date": date,
    "X-Amz-Expires": String(Math.floor(validMs / 1000)),
    "X-Amz-Security-Token": token,
    "X-Amz-SignedHeaders": "host",
    versionId,
  }).filter(([, value]) => value !== "");

  const { origin, host } = new URL(server.alias.url);
  const path = encodeS3(`/${bucket}/${key}`, true);
  const headers = new Map([["host", host]]);
  const parts = { method: "GET", query, headers, signedHeaders: ["host"], payloadHash: UNSIGNED_PAYLOAD };

  const signature = signCanonical(canonicalRequestAt(path, parts), scope, date, signer);
  return `${origin}${path}?${canonicalQuery(query)}&X-Amz-Signature=${signature}`;
}

/** Prints a shared URL or command. Scripts read the line `Share:`. */
function show(call: Call, place: RemotePath, share: string, validMs: number): Promise<void> {
  const url = urlOf(place);
  const lines = [`URL: ${url}`, `Expire: ${durationText(validMs / 1000)}`, `Share: ${share}`, ""];
  return call.say(lines, { url, share, timeLeft: validMs * 1e6, contentType: call.text("content-type") });
}
