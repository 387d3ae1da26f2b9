/** Why two sites cannot be joined. */
import { expect, test } from "bun:test";
import { checkJoin, type JoiningSite } from "#features/sites/join-checks.ts";

function site(name: string, hasKms: boolean): JoiningSite {
  const empty = { buckets: [], identities: [], attachedPolicies: [], secretHashes: {} };
  const alone = { membership: null, takeover: null };
  return { ...empty, ...alone, name, site: name, hasKms, region: "", nowMs: 0, providers: "", rootUser: "root" };
}

test("the site that lacks a master key is named, with what to set there", () => {
  const sites = [site("one", false), site("two", true)];
  const reason = /^The site "two" has a master key, and the site "one" has none.* Set SHERD_KMS_SECRET_KEY there/;

  expect(() => checkJoin(sites)).toThrow(reason);
  expect(() => checkJoin(sites.toReversed())).toThrow(reason);
});
