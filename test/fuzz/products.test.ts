/** Inputs whose cost is a product: rules times versions, aliases times text. And what other servers respond. */
import { expect, test } from "bun:test";
import { zipSync } from "fflate";
import { AdminError } from "#api/admin/errors.ts";
import { unzipped } from "#api/admin/zip-archive.ts";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { realClock } from "#base/sys/clock.ts";
import type { LifecycleRule } from "#domain/bucket/lifecycle.ts";
import { planKey } from "#domain/bucket/lifecycle-plan.ts";
import { targetsOf } from "#domain/bucket/notification.ts";
import { matchRules, type ReplicationRule } from "#domain/bucket/replication-rules.ts";
import { BatchError, definitionOf, describe, readYaml } from "#features/batch/definition.ts";
import { TEMPLATES } from "#features/batch/templates.ts";
import { TierClient } from "#features/tiers/tier-client.ts";
import { attempt, Chance, fuzz, samplesOf } from "./fuzz.ts";

const many = <T>(count: number, make: (at: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at));

/** Expects that `run` stays within the fuzzer's budget for an empty input. */
async function expectCheap(run: () => unknown): Promise<void> {
  expect(await attempt({ samples: samplesOf(""), errors: [], run }, new Chance(1), 0)).toBeNull();
}

const RULE = "{type: object, tags: [{key: k, value: v}]}";
const EXPIRE = "expire:\n  apiVersion: v1\n  bucket: b\n  rules: ";
const PAIRS = `[{key: k, value: &v ${"v".repeat(30_000)}}${", {key: k, value: *v}".repeat(99)}]`;
const BOMBS = [
  `${EXPIRE}[&r {type: object, tags: ${PAIRS}}${", *r".repeat(29)}]`,
  `${EXPIRE}[{type: object, tags: ${PAIRS}}]`,
  `${EXPIRE}[&r {type: object, tags: [${many(100, () => "{key: k}")}]}, *r, *r]`,
  `a: &a {${many(3000, (at) => `k${at}: 1`)}}\nb: [${many(3000, () => "{<<: *a}")}]`,
  `a: &a ${"a".repeat(30_000)}\nb: &b [${many(60, () => "*a")}]\nc: &c [${many(60, () => "*b")}]\n? *c\n: 1`,
  ...["\u00a0", "n".repeat(64)].map(
    (x) =>
      `a: &${x}a ${"a".repeat(30_000)}\nb: &${x}b [${many(100, () => `*${x}a`)}]\n? [${many(100, () => `*${x}b`)}]\n: 1`,
  ),
];

fuzz("definitions of batch jobs", {
  samples: samplesOf(...Object.values(TEMPLATES), `${EXPIRE}[&r ${RULE}, *r, {<<: *r, name: "*.log"}]`),
  errors: [BatchError],
  words: ["&a ", "*a", "*r", "<<: ", "? ", "[", "{", "- ", "\n", "!!binary ", "|", "---\n"],
  run(input) {
    const document = readYaml(Buffer.from(input).toString());
    definitionOf(document);
    describe(document);
  },
});

test("aliases work, but a job that they make large is refused cheaply", async () => {
  const parse = (yaml: string) => definitionOf(readYaml(yaml));
  expect(parse(`${EXPIRE}[&r ${RULE}${", *r".repeat(99)}]`).type).toBe("expire");

  for (const bomb of BOMBS) await expectCheap(() => expect(() => parse(bomb)).toThrow(/too large|aliases|at most/));
});

const TAGS = many(10, (at) => [`${at}`.padEnd(128, "k"), "v".repeat(256)] as const);
/** They differ from TAGS in the last character. */
const OTHER_TAGS = TAGS.with(9, [TAGS[9]?.[0] ?? "", `${"v".repeat(255)}w`]);
const TAGGING = new URLSearchParams(Object.fromEntries(TAGS)).toString();

test("1,000 lifecycle rules with tags are cheap for 150 versions", async () => {
  const rules = many(
    1000,
    (at): LifecycleRule => ({
      id: `${at}`,
      isEnabled: true,
      filter: { prefix: "", tags: at === 999 ? TAGS : OTHER_TAGS, largerThan: null, smallerThan: null },
      expiration: null,
      markerDays: null,
      noncurrent: { days: null, newerKept: 1 },
      abortDays: null,
      transitions: [],
    }),
  );
  const versions = many(150, (at) => ({
    versionId: `${at}`,
    modTimeMs: 0,
    isDeleteMarker: false,
    sizeBytes: 1,
    tagging: `${TAGGING}${"&".repeat(at % 2)}`,
  }));

  await expectCheap(() => expect(planKey(rules, "key", versions, 1).steps.length).toBe(148));
});

test("1,000 rules of notification or replication are cheap for many keys", async () => {
  const events = many(30, (at) => `s3:Other${at}:*`);
  const queues = many(1000, () => ({ target: "1:webhook", events, prefix: "", suffix: "" }));
  await expectCheap(() => many(1000, (at) => targetsOf(queues, "s3:ObjectRemoved:Delete", `${at}`)));

  const rules = many(
    1000,
    (at) => ({ isEnabled: true, prefix: "", arn: `arn:${at}`, tags: [] }) as never as ReplicationRule,
  );
  await expectCheap(() => many(50, (at) => matchRules(rules, `${at}`, TAGGING)));
});

/** A client of a tier that gives this response to every request. */
function tierThatSends(body: Uint8Array, headers: Record<string, string> = {}, status = 200): TierClient {
  const backend = { Endpoint: "http://tier", AccessKey: "a", SecretKey: "s", Bucket: "b", Prefix: "", Region: "" };
  const transport = () => Promise.resolve({ status, headers: new Map(Object.entries(headers)), body: sourceOf(body) });
  return new TierClient(backend as never, { transport, clock: realClock() }, new AbortController().signal);
}

const ONE_BYTE: Parameters<TierClient["write"]>[1] = { stream: (sink) => sink.write(Uint8Array.of(0)) };

fuzz("responses of a tier", {
  samples: samplesOf(
    "<ListBucketResult><Contents><Key>a</Key></Contents></ListBucketResult>",
    "<ListMultipartUploadsResult><Upload><UploadId>1</UploadId></Upload></ListMultipartUploadsResult>",
    "<Error><Code>SlowDown</Code><Message>m</Message></Error>",
    '{"Code":"X","Message":"m"}',
  ),
  errors: [RemoteError],
  words: ["<", "</", "&#0;", "<![CDATA[", "null"],
  run(input, chance) {
    const tier = tierThatSends(input, {}, chance.pick([200, 200, 206, 404, 500]));
    const requests = [
      () => tier.list().next(),
      () => tier.abortUploads("name"),
      () => tier.write("name", ONE_BYTE, 1),
      () => tier.read({ name: "name", versionId: "" }, 9, { write: () => Promise.resolve() }, [0, 9]),
    ];
    return chance.pick(requests)();
  },
});

test("a server cannot make a small request large or endless", async () => {
  const write = (tier: TierClient) => tier.write("name", ONE_BYTE, 1);
  await expect(write(tierThatSends(new Uint8Array(2 * 1024 * 1024)))).rejects.toThrow("sent more than");
  await expect(write(tierThatSends(new Uint8Array(0), { "x-amz-version-id": "v".repeat(2000) }))).rejects.toThrow(
    "an id of",
  );

  const page = Buffer.from("<ListBucketResult><NextContinuationToken>1</NextContinuationToken></ListBucketResult>");
  await expect(tierThatSends(page).list().next()).rejects.toThrow("without an end");
});

test.each([0, 1] as const)("an imported archive cannot understate a member (level %d)", (level) => {
  const archive = Buffer.from(zipSync({ "a/policy.json": new Uint8Array(100_000) }, { level }));
  expect(unzipped(archive).get("a/policy.json")?.length).toBe(100_000);

  archive.writeUInt32LE(1, archive.lastIndexOf("PK\x01\x02") + 24);
  expect(() => unzipped(archive)).toThrow(AdminError);
});

fuzz("archives of imports", {
  samples: [0, 1].map((level) =>
    zipSync({ "a/b": Buffer.from("ab".repeat(40)), c: Buffer.alloc(0) }, { level: level as 0 }),
  ),
  errors: [AdminError],
  run: (input) => void unzipped(input),
});
