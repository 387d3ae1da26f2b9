/** Why two sites cannot be joined. */
import { expect, test } from "bun:test";
import { groupPath, identityPath, mappingPath, policyPath } from "#domain/iam/iam-state.ts";
import { checkJoin, type JoiningSite } from "#features/sites/join-checks.ts";

function site(name: string, hasKms: boolean): JoiningSite {
  const empty = { buckets: [], unversioned: [], identities: [], attachedPolicies: [], sessions: [], secretHashes: {} };
  const alone = { membership: null, takeover: null, former: null };
  return { ...empty, ...alone, name, site: name, hasKms, region: "", nowMs: 0, providers: "", rootUser: "root" };
}

test("the buckets that get versioning are named, with a rule for every site", () => {
  const [one, two] = [site("one", false), site("two", false)];
  expect(checkJoin([one, two])).toEqual([]);

  const notes = checkJoin([
    { ...one, unversioned: ["logs"] },
    { ...two, unversioned: ["cache"] },
  ]).join(" ");
  expect(notes).toContain("logs; cache");
  for (const { name } of [one, two]) expect(notes).toContain(`--noncurrent-expire-days 7 ${name}/BUCKET`);
});

test("the site that lacks a master key is named, with what to set there", () => {
  const sites = [site("one", false), site("two", true)];
  const reason = /^The site "two" has a master key, and the site "one" has none.* Set SHERD_KMS_SECRET_KEY there/;

  expect(() => checkJoin(sites)).toThrow(reason);
  expect(() => checkJoin(sites.toReversed())).toThrow(reason);
});

const LEFT_MS = 1_000;
const LEFT: Partial<JoiningSite> = { former: { groups: ["old"], token: "0000000a", untilMs: LEFT_MS } };

/** A member of a group. `token` lists the site "left" in it. */
function inGroup(group: string, ancestors: string[], token?: string): Partial<JoiningSite> {
  const entry = { id: "left", name: "left", endpoint: "https://left", region: "", bytesPerSecond: 0 };
  const sites = token === undefined ? [] : [{ ...entry, token }];
  return { membership: { group, ancestors, sites, removed: [], revision: { timeMs: 0, site: "" } } };
}

const RELATIVES = {
  "has left too": LEFT,
  "has stayed": inGroup("old", []),
  "has not heard that it left": inGroup("old", [], "0000000a"),
  "has joined a former peer": inGroup("new", ["old"]),
};
const SUBJECTS = [
  ...[identityPath("user", "anna"), identityPath("service", "key"), groupPath("team"), policyPath("wide")],
  ...[mappingPath("user", "anna"), mappingPath("group", "team"), mappingPath("sts", "anna")],
];
const HOLDINGS: Partial<JoiningSite>[] = [
  ...SUBJECTS.map((subject): Partial<JoiningSite> => ({ identities: [[subject, "meaning"]] })),
  { sessions: [["key", "anna", LEFT_MS]] },
];

function joining(ofLeft: Partial<JoiningSite>, ofOther: Partial<JoiningSite>): () => unknown {
  const left = { ...site("left", false), ...LEFT, ...ofLeft };
  return () => checkJoin([{ ...site("other", false), ...ofOther }, left]);
}

test.each(Object.entries(RELATIVES))(
  "a site that has left joins one that %s only with equal identities",
  (_, other) => {
    for (const holding of HOLDINGS) {
      expect(joining(holding, other)).toThrow("is only on left");
      expect(joining({}, { ...other, ...holding })).toThrow("is only on other");
      expect(joining(holding, { ...other, ...holding })).not.toThrow();
    }

    expect(joining({ sessions: [["key", "anna", LEFT_MS + 1]] }, other)).not.toThrow();
  },
);

test("a site that has left joins strangers, and repeats an interrupted join, with their identities", () => {
  for (const holding of HOLDINGS) {
    expect(joining(holding, inGroup("new", []))).not.toThrow();
    expect(joining({}, { ...inGroup("old", [], "0000000b"), ...holding })).not.toThrow();
    expect(joining(holding, inGroup("old", [], "0000000b"))).toThrow("is only on left");
  }
});
