/** A dry run of lifecycle rules: the pass without its commits, summed up by rule. */
import { present } from "#base/core/assert.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import type { Preview } from "#base/responses/lifecycle.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { previewKey } from "#domain/object/expire-key.ts";
import { type Search, searchKeys, searchUploads } from "./search.ts";
import { countingSink, noCounts } from "./tally.ts";

const KEYS_AT_ONCE = 16;
const EXAMPLES_MAX = 20;

/** Yields progress after every page, and the result last. Throws QuorumError if too few drives respond. */
export async function* previewLifecycle(ctx: ObjectContext, search: Search): AsyncGenerator<Preview> {
  const { bucket, atMs } = search;
  const rules = bucket.lifecycle.map(({ id, isEnabled }) => ({
    id,
    isEnabled,
    ...noCounts(),
    examples: [] as string[],
  }));

  const byId = new Map(rules.map((rule) => [rule.id, rule]));
  const sink = countingSink((key, ruleId) => {
    const rule = present(byId.get(ruleId), "the rule of a step");
    if (rule.examples.length < EXAMPLES_MAX && !rule.examples.includes(key)) rule.examples.push(key);
    return rule;
  });

  let keys = 0;
  for await (const page of searchKeys(ctx, search, "")) {
    await forEachLimit(page.due, KEYS_AT_ONCE, (key) => previewKey(ctx, { bucket, key, atMs }, sink));
    keys += page.keys;
    yield { keys, atMs };
  }

  for await (const { ref, ruleId } of searchUploads(ctx, search)) sink.aborted(ref.key, ruleId);
  for (const { examples } of rules) examples.sort();
  yield { keys, atMs, rules };
}
