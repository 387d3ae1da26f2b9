/** Links holds this node's ReplicationLink for each target that it has used, in step with the buckets' settings. */
import type { Bucket } from "#domain/bucket/catalog.ts";
import { type LinkDeps, ReplicationLink, ServerSlots } from "./replication-link.ts";
import type { RuleCache } from "./rule-cache.ts";

export class Links {
  /** By bucket, then by ARN. */
  private readonly links = new Map<string, ReadonlyMap<string, ReplicationLink>>();
  /** By origin. */
  private readonly servers = new Map<string, ServerSlots>();

  constructor(
    private readonly ruleCache: RuleCache,
    private readonly deps: LinkDeps,
  ) {}

  /** The links of a bucket by ARN. Throws if its targets cannot be read. */
  async of(bucket: Bucket): Promise<ReadonlyMap<string, ReplicationLink>> {
    const targets = await this.ruleCache.targets(bucket);
    const known = this.links.get(bucket.name);

    const links = new Map<string, ReplicationLink>();
    for (const target of targets) {
      const slots = this.servers.get(target.endpoint.origin) ?? new ServerSlots();
      this.servers.set(target.endpoint.origin, slots);

      const link = known?.get(target.arn) ?? new ReplicationLink(bucket.name, target, slots, this.deps);
      link.update(target, slots);
      links.set(target.arn, link);
    }

    if (links.size > 0) this.links.set(bucket.name, links);
    else this.forget(bucket.name);
    return links;
  }

  /** The links that exist already, of one bucket or of all. */
  known(bucket: string | null): ReplicationLink[] {
    const maps = bucket === null ? [...this.links.values()] : [this.links.get(bucket)];
    return maps.flatMap((links) => [...(links?.values() ?? [])]);
  }

  forget(bucket: string): void {
    this.links.delete(bucket);
  }
}
