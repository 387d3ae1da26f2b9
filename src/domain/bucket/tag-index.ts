/**
 * TagIndex finds the lifecycle filters whose tags a version has. It parses and looks up each of its tags once.
 * Comparing them with the tags of each rule would take a millisecond for each version under 1,000 rules.
 */
import type { LifecycleFilter, LifecycleRule } from "./lifecycle.ts";

/** A bucket's rules do not change, so each list is indexed once. */
const INDEXES = new WeakMap<readonly LifecycleRule[], TagIndex>();

export class TagIndex {
  private readonly filters: readonly LifecycleFilter[];
  /** Key → value → the positions of the filters that ask for this tag. */
  private readonly positions = new Map<string, Map<string, number[]>>();

  static of(rules: readonly LifecycleRule[]): TagIndex {
    return INDEXES.getOrInsertComputed(rules, () => new TagIndex(rules));
  }

  private constructor(rules: readonly LifecycleRule[]) {
    this.filters = rules.map(({ filter }) => filter).filter(({ tags }) => tags.length > 0);

    for (const [position, { tags }] of this.filters.entries()) {
      for (const [key, value] of tags) {
        const byValue = this.positions.getOrInsertComputed(key, () => new Map());
        byValue.getOrInsertComputed(value, () => []).push(position);
      }
    }
  }

  /** The filters with tags that are all in `tagging`, which is URL-encoded. */
  metBy(tagging: string): ReadonlySet<LifecycleFilter> {
    const met = new Set<LifecycleFilter>();
    const hits = new Array<number>(this.filters.length).fill(0);

    for (const [key, value] of new Map(new URLSearchParams(tagging))) {
      for (const position of this.positions.get(key)?.get(value) ?? []) {
        const filter = this.filters[position] as LifecycleFilter;
        hits[position] = (hits[position] as number) + 1;
        if (hits[position] === filter.tags.length) met.add(filter);
      }
    }
    return met;
  }
}
