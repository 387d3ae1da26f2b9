/**
 * Copies users, groups, policies and access keys through the admin API's export and import. Only entries that differ
 * are sent. No identity is removed at the target: those that exist only there are reported. Throws RemoteError.
 */
import { zipSync } from "fflate";
import { z } from "zod";
import { unzip } from "#base/core/formats/unzip.ts";
import { fetchBody, type Server } from "#base/remote/copy/server.ts";
import { RemoteError } from "#base/remote/errors.ts";
import type { ImportTally } from "./report.ts";

const FOLDER = "iam-assets/";
const ARCHIVE_BYTES_MAX = 256 * 1024 * 1024;
/** The target commits each entry, and responds after the last one. */
const ENTRIES_PER_REQUEST = 200;
/** MinIO's site replication owns this key, which has all rights. */
const SITE_ACCOUNT = "site-replicator-0";

const ENTRIES = z.record(z.string(), z.record(z.string(), z.unknown()));
const FAILURES = z.object({
  failed: z.record(z.string(), z.array(z.object({ name: z.string(), error: z.string() })).nullable()).default({}),
});

type Entry = Readonly<Record<string, unknown>>;
type Entries = ReadonlyMap<string, Entry>;

/** In the order of their dependencies. `fields` are those that are compared. */
const FILES = [
  { file: "policies.json", noun: "policy", fields: ["Statement"] },
  { file: "users.json", noun: "user", fields: ["secretKey", "status"] },
  { file: "groups.json", noun: "group", fields: ["members", "status"] },
  {
    file: "svcaccts.json",
    noun: "access key",
    fields: ["parent", "secretKey", "sessionPolicy", "status", "name", "description", "expiration"],
  },
  { file: "user_mappings.json", noun: "policies of user", fields: ["policy"] },
  { file: "group_mappings.json", noun: "policies of group", fields: ["policy"] },
  { file: "stsuser_mappings.json", noun: "policies of external user", fields: ["policy"] },
] as const;

/** For each file of attached policies, the file of those to whom they are attached. */
const HOLDERS: Readonly<Record<string, string>> = {
  "user_mappings.json": "users.json",
  "group_mappings.json": "groups.json",
};

export interface IdentityRules {
  /** Clients use the target, so an entry may have been changed or removed there. Differences are only reported. */
  readonly isInUse: boolean;
  /** A user or group that has no policies at the source loses those at the target. */
  readonly revokes: boolean;
}

export async function copyIdentities(
  from: Server,
  to: Server,
  rules: IdentityRules,
  tally: ImportTally,
): Promise<void> {
  const { isInUse, revokes } = rules;
  const [source, target] = await Promise.all([exportOf(from), exportOf(to)]);
  const differs = `it differs at ${from.name}; ${to.name} keeps its own`;

  for (const { file, noun, fields } of FILES) {
    const wanted = new Map(source(file));
    const present = target(file);
    if (file === "svcaccts.json") wanted.delete(SITE_ACCOUNT);

    const normalized = (entry: Entry): string => canonical(fields.map((field) => ({ [field]: entry[field] })));
    const changed = [...wanted].filter(([name, entry]) => {
      const there = present.get(name);
      return there === undefined || normalized(there) !== normalized(entry);
    });

    let failed = 0;
    for (let at = 0; at < changed.length; at += ENTRIES_PER_REQUEST) {
      const batch = changed.slice(at, at + ENTRIES_PER_REQUEST);
      const failures = isInUse
        ? batch.map(([name]) => ({ name, error: present.has(name) ? differs : `only ${from.name} has it` }))
        : await importEntries(to, file, batch);
      for (const { name, error } of failures) tally.problem(`${noun} ${name}`, error);
      failed += failures.length;
    }
    tally.add("identities", wanted.size - failed);

    for (const [name, entry] of present) {
      const subject = `${noun} ${name}`;
      const isRevoked = revokes && source(HOLDERS[file] ?? "").has(name);
      if (wanted.has(name)) {
        const members = new Set(membersOf(wanted.get(name)));
        const extra = membersOf(entry).filter((one) => !members.has(one));
        for (const member of extra) tally.note(subject, `${member} is a member only at ${to.name}`);
      } else if (isRevoked && isInUse) {
        tally.problem(subject, differs);
      } else if (isRevoked) {
        await detachPolicies(to, name, file === "group_mappings.json");
        tally.note(subject, `detached, because it has none at ${from.name}`);
      } else {
        tally.note(subject, `only ${to.name} has it; remove it there if it is obsolete`);
      }
    }
  }
}

async function detachPolicies(to: Server, userOrGroup: string, isGroup: boolean): Promise<void> {
  const query = { policyName: "", userOrGroup, isGroup: String(isGroup) };
  await fetchBody(to, { method: "PUT", path: "/minio/admin/v3/set-user-or-group-policy", query });
}

function membersOf(entry: Entry | undefined): string[] {
  return Array.isArray(entry?.["members"]) ? entry["members"].map(String) : [];
}

async function exportOf(server: Server): Promise<(file: string) => Entries> {
  const archive = await fetchBody(server, { method: "GET", path: "/minio/admin/v3/export-iam" }, ARCHIVE_BYTES_MAX);

  try {
    const unpacked = unpack(archive);
    const files = new Map<string, Entries>();
    for (const { file } of FILES) {
      const text = Buffer.from(unpacked.get(FOLDER + file) ?? []).toString() || "null";
      files.set(file, new Map(Object.entries(ENTRIES.parse(JSON.parse(text) ?? {}))));
    }
    return (file) => files.get(file) ?? new Map();
  } catch {
    // Without its cause: a parser's message could quote a secret key.
    throw new RemoteError("BadResponse", `the identities that ${server.name} exports cannot be read`);
  }
}

/** Unpacks only the files that are needed. */
function unpack(archive: Uint8Array): ReadonlyMap<string, Uint8Array> {
  const names = new Set(FILES.map(({ file }) => FOLDER + file));
  return unzip(archive, { bytesMax: ARCHIVE_BYTES_MAX, filesMax: names.size }, (name) => names.has(name));
}

async function importEntries(
  to: Server,
  file: string,
  entries: readonly (readonly [string, Entry])[],
): Promise<{ readonly name: string; readonly error: string }[]> {
  const body = zipSync({ [FOLDER + file]: Buffer.from(JSON.stringify(Object.fromEntries(entries))) }, { level: 0 });
  const response = await fetchBody(to, {
    method: "PUT",
    path: "/minio/admin/v3/import-iam-v2",
    body,
    timeoutMs: 300_000,
  });

  const { failed } = FAILURES.parse(JSON.parse(response.toString()));
  return Object.values(failed).flatMap((failures) => failures ?? []);
}

/** Writes JSON so that order, empty values and a list of one make no difference, as they make none in a policy. */
function canonical(value: unknown): string {
  if (Array.isArray(value)) return value.length === 1 ? canonical(value[0]) : value.map(canonical).sort().join(",");
  if (value === null || value === undefined || value === "") return "";
  if (typeof value !== "object") return JSON.stringify(value);

  const fields = Object.entries(value).map(([name, field]) => [JSON.stringify(name), canonical(field)]);
  const texts = fields.filter(([, text]) => text !== "").map(([name, text]) => `${name}:[${text}]`);
  return texts.length === 0 ? "" : `{${texts.sort().join(",")}}`;
}
