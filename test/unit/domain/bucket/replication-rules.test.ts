/** Parsing of replication rules, and which targets they select. */
import { expect, test } from "bun:test";
import { parseXmlDocument } from "#base/core/formats/xml.ts";
import { storedReplication } from "#domain/bucket/replication.ts";
import { matchRules, replicationRules } from "#domain/bucket/replication-rules.ts";

const on = (name: string): string => `<${name}><Status>Enabled</Status></${name}>`;
const tag = (key: string, value: string): string => `<Tag><Key>${key}</Key><Value>${value}</Value></Tag>`;
const rule = (arn: string, priority: number, more: string, status = "Enabled"): string =>
  `<Rule><ID>${priority}</ID><Status>${status}</Status><Priority>${priority}</Priority>` +
  `<Destination><Bucket>${arn}</Bucket></Destination>${more}</Rule>`;
const document = (...parts: string[]) =>
  parseXmlDocument(
    Buffer.from(`<ReplicationConfiguration>${parts.join("")}</ReplicationConfiguration>`),
    "ReplicationConfiguration",
  );

test("each target gets its matching rule with the highest priority", () => {
  const rules = replicationRules(
    document(
      rule("a", 1, `<Filter><Prefix></Prefix><And></And><Tag></Tag></Filter>${on("DeleteReplication")}`),
      rule("a", 2, "<Filter><Prefix>keep/</Prefix></Filter>"),
      rule("b", 3, `<Filter><And><Prefix>k</Prefix>${tag("x", "1 2")}${tag("y", "")}</And></Filter>`),
      rule("c", 4, "<Filter></Filter>", "Disabled"),
    ),
  );
  const ids = (key: string, tagging: string | null) => matchRules(rules, key, tagging).map(({ id }) => id);
  expect(ids("other", "x=1+2&y=")).toEqual(["1"]);
  expect(ids("keep/1", "x=1+2")).toEqual(["2"]);
  expect(ids("keep/1", "y=&z=3&x=1%202")).toEqual(["3", "2"]);
  expect(ids("keep/1", null)).toEqual(["3", "2"]);
  expect(rules.map(({ purges }) => purges)).toEqual([false, false, false, true]);
});

test("the first schema has the prefix in the rule, a role for all rules, and replicates delete markers", () => {
  const [only] = replicationRules(document("<Role>role</Role>", rule("arn:aws:s3:::b", 0, "<Prefix>p </Prefix>")));
  expect(only).toMatchObject({ arn: "role", prefix: "p ", deleteMarkers: true, purges: false, replicaChanges: true });
});

test("a tag filter excludes delete markers, which have no tags", () => {
  const both = document(rule("a", 1, `<Filter>${tag("x", "1")}</Filter>${on("DeleteMarkerReplication")}`));
  expect(() => storedReplication(both, new Set(["a"]))).toThrow("tag filter");
});
