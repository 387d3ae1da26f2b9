/** What this build sends, compared with the bytes that were checked in. Released builds expect exactly those. */
import { expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { WIRE_VERSIONS } from "#base/core/versions.ts";
import { NODE_CALL } from "#store/cluster/node-calls.ts";
import { PLAIN_CALLS } from "#store/cluster/wire/call-shapes.ts";
import { DATA_CALL } from "#store/cluster/wire/data-calls.ts";
import { frameLines, handshakeLines } from "./wire-samples.ts";

const { lowest, highest } = WIRE_VERSIONS;
const VERSIONS = Array.from({ length: highest - lowest + 1 }, (_, i) => lowest + i);

const ADVICE = `Released nodes expect the checked-in bytes: do not change or remove a line.
- A new call, argument or member: append it with \`since\`, and raise WIRE_VERSIONS.highest.
- A new wire version: bun test/unit/store/cluster/wire-samples.ts VERSION > test/unit/store/cluster/wire-bytes/VERSION.txt
- A new topic, error code or sample: add its line.
See docs/internals/wire.md.`;

function checkedIn(name: string): string[] {
  const path = join(import.meta.dir, "wire-bytes", `${name}.txt`);
  return existsSync(path) ? readFileSync(path, "utf8").trimEnd().split("\n") : [];
}

function differences(expected: readonly string[], sent: readonly string[]): string[] {
  const gone = expected.filter((line) => !sent.includes(line));
  const added = sent.filter((line) => !expected.includes(line));
  return [...gone.map((line) => `no longer sent: ${line}`), ...added.map((line) => `new: ${line}`)];
}

test("the handshake is frozen", async () => {
  const advice =
    "Every release must get through the handshake of every other. Change what follows it, by wire version.";
  expect(differences(checkedIn("handshake"), await handshakeLines()), advice).toEqual([]);
});

test.each(VERSIONS)("wire version %d has the bytes that were checked in", async (version) => {
  expect(differences(checkedIn(`${version}`), await frameLines(version)), ADVICE).toEqual([]);
});

test("every call has a sample", () => {
  const plain = Object.values(PLAIN_CALLS).map(({ number }) => number);
  const sampled = checkedIn(`${highest}`).map((line) => Number(/, call = (\d+)/.exec(line)?.[1]));

  const lacking = [...plain, ...Object.values(DATA_CALL), ...Object.values(NODE_CALL)].filter(
    (number) => !sampled.includes(number),
  );
  expect(lacking, `Add these calls to every-call.ts or wire-samples.ts.\n${ADVICE}`).toEqual([]);
});
