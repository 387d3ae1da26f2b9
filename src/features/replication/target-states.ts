/** TargetStates holds this node's TargetState for each target that it has used, in step with the buckets' settings. */
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { RuleCache } from "./rule-cache.ts";
import { ServerSlots, TargetState, type TargetStateDeps } from "./target-state.ts";

export class TargetStates {
  /** By bucket, then by ARN. */
  private readonly states = new Map<string, ReadonlyMap<string, TargetState>>();
  /** By origin. */
  private readonly servers = new Map<string, ServerSlots>();

  constructor(
    private readonly ruleCache: RuleCache,
    private readonly deps: TargetStateDeps,
  ) {}

  /** The states of a bucket by ARN. Throws if its targets cannot be read. */
  async of(bucket: Bucket): Promise<ReadonlyMap<string, TargetState>> {
    const targets = await this.ruleCache.targets(bucket);
    const known = this.states.get(bucket.name);

    const states = new Map<string, TargetState>();
    for (const target of targets) {
      const slots = this.servers.get(target.endpoint.origin) ?? new ServerSlots();
      this.servers.set(target.endpoint.origin, slots);

      const state = known?.get(target.arn) ?? new TargetState(bucket.name, target, slots, this.deps);
      state.update(target, slots);
      states.set(target.arn, state);
    }

    if (states.size > 0) this.states.set(bucket.name, states);
    else this.forget(bucket.name);
    return states;
  }

  /** The states that exist already, of one bucket or of all. */
  known(bucket: string | null): TargetState[] {
    const maps = bucket === null ? [...this.states.values()] : [this.states.get(bucket)];
    return maps.flatMap((states) => [...(states?.values() ?? [])]);
  }

  forget(bucket: string): void {
    this.states.delete(bucket);
  }
}
