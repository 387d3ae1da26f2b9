/** TierRegistry caches the configured tiers, and makes their clients. */
import { Emitter } from "#base/core/emitter.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Transport } from "#base/sys/net/transport.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import type { ChangeRegister } from "#store/erasure/membership/change-register.ts";
import { TierClient } from "./tier-client.ts";
import { type Backend, backendOf, CONFIG_PLACE, readTiers, type TierConfig, writeTiers } from "./tier-config.ts";

type Configs = ReadonlyMap<string, TierConfig>;
/** Of the stored configuration. "unknown": it has not been read, or too few drives have responded to rule it out. */
type Presence = "present" | "absent" | "unknown";

export class TierRegistry {
  /** Emits when any node may have changed the tiers. */
  readonly changes = new Emitter();
  private cached: Promise<Configs> | null = null;
  private presence: Presence = "unknown";

  /** Creates the registry, which follows changes of the configuration. `signal` ends all requests to tiers. */
  constructor(
    private readonly objects: ObjectContext,
    private readonly register: ChangeRegister,
    private readonly transport: Transport,
    private readonly signal: AbortSignal,
  ) {
    register.listen(async (paths) => {
      if (paths !== null && !paths.includes(CONFIG_PLACE.key)) return;
      this.cached = null;
      if (this.presence !== "present") await this.followChange();
      this.changes.emit();
    });
  }

  get mayExist(): boolean {
    return this.presence !== "absent";
  }

  /** Finds out whether there is a configuration, unless that is known. Without a quorum it stays unknown. */
  async detect(): Promise<void> {
    if (this.presence !== "unknown") return;

    const found = await presenceIn(this.objects);
    // A tier may have been added during the read.
    if (this.presence === "unknown") this.presence = found;
  }

  /** Returns the cached configuration of all tiers. Throws like `readTiers`. */
  async all(): Promise<Configs> {
    this.cached ??= readTiers(this.objects).then(({ tiers }) => tiers);
    try {
      return await this.cached;
    } catch (error) {
      this.cached = null;
      throw error;
    }
  }

  /** Applies `edit` to the stored tiers, and waits until every node uses the result. */
  async change(edit: (tiers: Map<string, TierConfig>) => Promise<void>, confirm: () => void): Promise<void> {
    const { tiers, modTimeNs } = await readTiers(this.objects);
    const changed = new Map(tiers);
    await edit(changed);

    this.presence = "present";
    await writeTiers(this.objects, { tiers: changed, modTimeNs }, confirm).finally(() => {
      this.cached = null;
    });

    // A node that does not know of tiers would overwrite a tiered version unread, and orphan its data.
    await this.register.announce([CONFIG_PLACE.key], true);
    await this.register.awaitRevocations();
    this.changes.emit();
  }

  /** Returns a client for a tier. Throws TierUnavailable if there is no such tier of a supported type. */
  async clientOf(name: string): Promise<TierClient> {
    const config = (await this.all()).get(name);
    const backend = config === undefined ? null : backendOf(config);
    if (backend === null) {
      throw new ObjectError("TierUnavailable", `The tier ${name} is not configured, or not of the type s3 or minio.`);
    }
    return this.connect(backend);
  }

  connect(backend: Backend): TierClient {
    return new TierClient(backend, { transport: this.transport, clock: this.objects.clock }, this.signal);
  }

  /**
   * Checks again whether any tier is configured. An unreadable configuration counts as one with tiers, which only costs
   * a read before each overwrite. An error must not reach the ChangeRegister: it would stop renewing the lease of all
   * caches, on which every sign-in depends.
   */
  private async followChange(): Promise<void> {
    const found = await presenceIn(this.objects).catch((): Presence => "unknown");
    if (found !== "absent" && this.presence !== "present") this.presence = found;
  }
}

async function presenceIn({ store }: ObjectContext): Promise<Presence> {
  try {
    const version = await store.readVersion(CONFIG_PLACE.bucket, CONFIG_PLACE.key);
    return version === null ? "absent" : "present";
  } catch (error) {
    if (error instanceof QuorumError) return "unknown";
    throw error;
  }
}
