/**
 * Repeats recorded requests of MinIO's client to a MinIO server, signed and sealed again. Each response has the
 * recorded status and error code, and fields of the same names and types.
 */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { AdminClient, type AdminOptions } from "../../support/admin-client.ts";
import { fixturePath } from "../../support/fixtures.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { type S3Server, startServer } from "../../support/server.ts";

const FOLDER = fixturePath("admin");

interface Recorded {
  readonly request: {
    readonly method: string;
    readonly target: string;
    readonly headers: Readonly<Record<string, string>>;
    readonly plain?: unknown;
    readonly encrypted_base64?: string;
  };
  readonly response: {
    readonly status: number;
    readonly headers: Readonly<Record<string, string>>;
    readonly plain?: unknown;
  };
}

/** In the order in which they were made: later ones need what earlier ones did. */
const SCENARIO = [
  "policy-create",
  "policy-list",
  "policy-info",
  "user-add",
  "user-list",
  "user-info",
  "policy-attach",
  "policy-attach-again",
  "policy-entities",
  "policy-detach",
  "user-disable",
  "user-enable",
  "group-add",
  "group-info",
  "group-list",
  "accesskey-create",
  "accesskey-list",
  "accesskey-info",
  "accesskey-edit",
  "accesskey-remove",
  "svcacct-list",
  "group-disable",
  "service-account-own",
  "service-account-own-rm",
  "config-get",
  "config-set",
  "config-set-bad",
  "config-help",
  "config-history",
  "config-reset",
  "quota-set",
  "quota-info",
  "quota-clear",
  "info",
  "background-heal-status",
  "cluster-heal-unknown-token",
  "cluster-heal-stop-none",
  "storageinfo",
  "datausageinfo",
  "accountinfo",
  "idp-openid-list",
  "service-dry",
  "iam-export",
  "bucket-export",
  "user-remove",
  "user-remove-missing",
  "unknown-version",
];
/**
 * Fields that are not compared: they describe MinIO's runtime, belong to features that only MinIO has, or are there by
 * chance.
 */
const NOT_OURS =
  /^(127\.0\.0\.1:\d+|minioadmin|gc_stats|go_max_procs|runtime_version|minio_env_vars|commitID|kmsStatus|apiCalls|cacheStats|tags|BETWEEN_.*|healing|license|capacity|freeCapacity|usedCapacity|tierStats)$/;

let s3: S3Server;
let root: AdminClient;
beforeAll(async () => {
  s3 = await startServer({ MINIO_SITE_NAME: "" });
  root = new AdminClient(s3);
  for (const bucket of ["fixbucket", "second"]) await s3.call("PUT", `/${bucket}`);
  await s3.call("PUT", "/fixbucket/k", { body: "content" });
});
afterAll(() => s3.stop());

/** Where the second lacks what the first has, or has another type. */
function differences(wanted: unknown, found: unknown, path = "answer"): string[] {
  const kind = (value: unknown): string => (Array.isArray(value) ? "list" : value === null ? "null" : typeof value);
  if (wanted === null || found === null) return []; // Go writes null for an empty list
  if (kind(wanted) !== kind(found)) return [`${path}: ${kind(wanted)} is wanted, not ${kind(found)}`];
  if (Array.isArray(wanted))
    return wanted.length === 0 || (found as unknown[]).length === 0
      ? []
      : differences(wanted[0], (found as unknown[])[0], `${path}[]`);
  if (typeof wanted !== "object") return [];
  return Object.entries(wanted).flatMap(([name, value]) => {
    if (NOT_OURS.test(name)) return [];
    const other = (found as Record<string, unknown>)[name];
    return other === undefined ? [`${path}.${name} is missing`] : differences(value, other, `${path}.${name}`);
  });
}

test.each(SCENARIO)("%s is answered as MinIO did", async (name) => {
  const { exchanges } = JSON.parse(readFileSync(join(FOLDER, `${name}.json`), "utf8")) as { exchanges: Recorded[] };
  for (const { request, response } of exchanges) {
    const [path = "", query = ""] = request.target.split("?");
    if (!path.startsWith("/minio/admin/")) continue;
    const body =
      request.plain === undefined
        ? {}
        : request.encrypted_base64 === undefined
          ? { plain: request.plain }
          : { sealed: request.plain };
    const mapped = query.replaceAll("minioadmin", root.keys.user);
    // The client's Argon2 takes 0.1 s on each side, so the short form uses it for users only.
    const derivation: AdminOptions["derivation"] =
      IS_LONG || /\/(add-user|list-users)$/.test(path) ? "argon2" : "pbkdf2";
    const options = { ...body, derivation, ...(mapped === "" ? {} : { query: mapped }) };
    const answer = path.startsWith("/minio/admin/v3/")
      ? await root.call(request.method, path.slice("/minio/admin/v3/".length), options)
      : await s3.call(request.method, path, options);
    expect({ path, status: answer.status }).toEqual({ path, status: response.status });
    const wanted = response.plain as { Code?: string } | undefined;
    if (answer.status >= 400) expect(answer.text).toContain(`"Code":"${wanted?.Code}"`);
    else if (wanted !== undefined && "json" in answer) expect(differences(wanted, answer.json)).toEqual([]);

    // Unlike MinIO, sherd applies the scanner's speed only at startup, so the client must ask for a restart.
    const needsRestart = typeof request.plain === "string" && request.plain.startsWith("scanner");
    if (response.headers["x-minio-config-applied"] !== undefined)
      expect(answer.headers.get("x-minio-config-applied")).toBe(needsRestart ? undefined : "true");
  }
});
