/**
 * The oracle for objects. It knows docs/between-sites.md, what clients did, and the lifecycle rules of each site.
 * It sees the sites as a client does, through listings and reads.
 */
import { expect } from "bun:test";
import { type Deployment, type ListedVersion, TIER } from "./deployment.ts";

/** A longer body is stored in shards, goes to the tier, and does not match `expireShort`. */
export const SHORT_BYTES = 100;
const DAY_MS = 86_400_000;
/** An hour, less what the clocks may differ. */
const MARKER_KEPT_MS = 3_590_000;

const rule = (filter: string, name: string, action: string): string =>
  `<Filter>${filter}</Filter><${name}>${action}</${name}>`;

export const LIFECYCLE_RULES = {
  expireShort: rule(
    `<ObjectSizeLessThan>${SHORT_BYTES}</ObjectSizeLessThan>`,
    "Expiration",
    "<Date>2020-01-01T00:00:00Z</Date>",
  ),
  expireDaily: rule("<Prefix>daily</Prefix>", "Expiration", "<Days>1</Days>"),
  loneMarkers: rule("", "Expiration", "<ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker>"),
  keepOne: rule("", "NoncurrentVersionExpiration", "<NewerNoncurrentVersions>1</NewerNoncurrentVersions>"),
  keepADay: rule("", "NoncurrentVersionExpiration", "<NoncurrentDays>1</NoncurrentDays>"),
  toTier: rule(
    `<ObjectSizeGreaterThan>${SHORT_BYTES}</ObjectSizeGreaterThan>`,
    "Transition",
    `<Days>0</Days><StorageClass>${TIER}</StorageClass>`,
  ),
} as const;
export type RuleName = keyof typeof LIFECYCLE_RULES;

/** A version or delete marker that a client has made. */
export interface Write {
  readonly key: string;
  readonly versionId: string;
  /** Null for a delete marker. */
  readonly body: string | null;
  readonly site: Deployment;
  readonly timeNs: bigint;
  /** Where a client has deleted it by its id. */
  purgedAt: Deployment | null;
  /** A lock can delay its purge, for any time. */
  wasLocked: boolean;
  /** It, or its purge, may have been lost with a site. Then nothing is promised about it. */
  isUncertain: boolean;
  /** Sites that can get it only as a copy from one that still has it. */
  readonly missedBy: Set<Deployment>;
}

/** What the oracle knows of one site. */
class Knowledge {
  /** All that it has ever had. */
  readonly rules = new Set<RuleName>();
  /** The clients' versions and markers that it has listed. */
  readonly listed = new Set<Write>();
  /** Those that it has stopped listing after their purge. */
  readonly purged = new Set<Write>();
}

export class Promises {
  readonly writes: Write[] = [];
  private readonly sites = new Map<Deployment, Knowledge>();
  /** For each marker that no client made, the site that has listed it. */
  private readonly expiryMarkers = new Map<string, Deployment>();

  /** All that were written, oldest first. */
  get keys(): string[] {
    return [...new Set(this.writes.map(({ key }) => key))];
  }

  // ---- what clients and operators did

  wrote(made: Pick<Write, "key" | "versionId" | "body" | "site" | "timeNs">): Write {
    const write = { ...made, purgedAt: null, wasLocked: false, isUncertain: false, missedBy: new Set<Deployment>() };
    this.writes.push(write);
    this.of(made.site).listed.add(write);
    return write;
  }

  /** Undefined for a marker of lifecycle. */
  find(versionId: string): Write | undefined {
    return this.writes.find((write) => write.versionId === versionId);
  }

  setRules(site: Deployment, rules: readonly RuleName[]): void {
    for (const name of rules) this.of(site).rules.add(name);
  }

  /** The site is new, or back from a backup: it has not seen what happened so far. */
  forgot(site: Deployment): void {
    this.of(site).listed.clear();
    this.of(site).purged.clear();
    for (const write of this.writes) write.missedBy.add(site);
  }

  /** What the site has not sent is gone. `survivors` has the listings of the other sites of the group. */
  lost(site: Deployment, survivors: ReadonlyMap<Deployment, readonly ListedVersion[]>): void {
    for (const write of this.writes) {
      const lacking = [...survivors].filter(([, listing]) => !has(listing, write)).map(([survivor]) => survivor);
      // The site may also have been the one that was to pass on an older write, to a site that joined later.
      if (write.site === site || write.missedBy.size > 0) {
        for (const survivor of lacking) write.missedBy.add(survivor);
        if (lacking.length === survivors.size) write.isUncertain = true;
      }
      if (write.purgedAt === site) write.isUncertain ||= !this.isPurgedAt(write, [...survivors.keys()]);
    }
  }

  private isPurgedAt(write: Write, sites: readonly Deployment[]): boolean {
    return sites.every((site) => this.of(site).purged.has(write));
  }

  // ---- what holds at any time

  /** Returns the site's listing. */
  async checkAlways(site: Deployment): Promise<readonly ListedVersion[]> {
    const listing = (await site.list()) ?? [];
    const known = this.of(site);

    for (const entry of listing) {
      const write = this.find(entry.versionId);
      if (write === undefined) this.checkExpiryMarker(site, entry);
      else known.listed.add(write);
    }

    for (const write of known.listed) {
      if (write.purgedAt === null || write.isUncertain || write.wasLocked) continue;
      if (!has(listing, write)) known.purged.add(write);
      else expect(known.purged.has(write), `${site.name} lists ${describe(write)} again after its purge`).toBe(false);
    }

    for (const write of known.listed)
      if (write.body === null && write.purgedAt === null && ageMs(site, write) < MARKER_KEPT_MS)
        expect(has(listing, write), `${site.name} keeps ${describe(write)} for an hour`).toBe(true);

    for (const key of this.keys.slice(-2)) await this.checkStaysDeleted(site, key, [...known.listed]);
    return listing;
  }

  private checkExpiryMarker(site: Deployment, { versionId, isMarker }: ListedVersion): void {
    expect(isMarker, `${site.name} lists the version ${versionId}, which no client wrote to this bucket`).toBe(true);

    const maker = this.expiryMarkers.getOrInsert(versionId, site);
    expect(maker.name, `lifecycle's marker ${versionId} stays on its site`).toBe(site.name);
  }

  /** No read returns a version that one of these markers hides. */
  private async checkStaysDeleted(site: Deployment, key: string, writes: readonly Write[]): Promise<void> {
    const markers = writes.filter((write) => write.key === key && this.hidesForGood(write));
    if (markers.length === 0) return;

    const body = await site.read(key);
    const served = this.writes.find((write) => body !== null && write.body === body);
    for (const marker of markers)
      if (served !== undefined && served.timeNs < marker.timeNs)
        throw new Error(`${site.name} serves ${describe(served)}, which ${describe(marker)} has deleted`);
  }

  private hidesForGood(write: Write): boolean {
    if (write.body !== null || write.purgedAt !== null || write.isUncertain) return false;

    // A noncurrent marker can expire, and a client can then delete what replaced it. That is so on a single site too.
    const sites = [...this.sites.keys()];
    return !sites.some((site) => this.mayRemoveAsNoncurrent(site, write));
  }

  // ---- what holds when all sites are in sync

  /** `writes`: those that the site is meant to get. */
  async checkAtRest(site: Deployment, writes: readonly Write[]): Promise<void> {
    const listing = await this.checkAlways(site);

    for (const write of writes.filter(({ isUncertain }) => !isUncertain)) {
      if (write.purgedAt !== null)
        expect(has(listing, write), `${site.name} has purged ${describe(write)}`).toBe(false);
      else if (!has(listing, write))
        expect(this.mayLack(site, write), `${site.name} has ${describe(write)}, or a rule removed it`).toBe(true);
      else if (write.body !== null)
        expect((await site.read(write.key, write.versionId)) === write.body, `${describe(write)} is intact`).toBe(true);
    }

    for (const key of this.keys) {
      const received = writes.filter((write) => !(write.missedBy.has(site) && this.mayLack(site, write)));
      await this.checkStaysDeleted(site, key, received);
      await this.checkCurrent(site, key, listing);
    }
  }

  /** The newest version is served, unless the site's rules expire it, or a newer one that a client has purged since. */
  private async checkCurrent(site: Deployment, key: string, listing: readonly ListedVersion[]): Promise<void> {
    const newest = listing.flatMap((entry) => (entry.key === key ? (this.find(entry.versionId) ?? []) : []))[0];
    if (newest === undefined || newest.body === null) return;
    if ([newest, ...this.successorsOf(newest)].some((write) => this.mayExpire(site, write))) return;

    expect((await site.read(key)) === newest.body, `${site.name} serves ${describe(newest)}`).toBe(true);
  }

  // ---- what lifecycle may do

  private mayLack(site: Deployment, write: Write): boolean {
    const holders = write.missedBy.has(site) ? [...this.sites.keys()] : [site];
    return holders.some((holder) => this.mayRemove(holder, write));
  }

  private mayRemove(site: Deployment, write: Write): boolean {
    const { rules } = this.of(site);
    const mayGoAlone = rules.has("loneMarkers") || this.isDueDaily(site, write);
    return (write.body === null && mayGoAlone) || this.mayRemoveAsNoncurrent(site, write);
  }

  private mayRemoveAsNoncurrent(site: Deployment, write: Write): boolean {
    const { rules } = this.of(site);
    const newer = this.successorsOf(write);
    if (newer.length === 0 && !this.mayExpire(site, write)) return false;

    return (rules.has("keepOne") && newer.length > 0) || (rules.has("keepADay") && isADayOld(site, write));
  }

  private mayExpire(site: Deployment, write: Write): boolean {
    if (write.body === null) return false;
    return (this.of(site).rules.has("expireShort") && write.body.length < SHORT_BYTES) || this.isDueDaily(site, write);
  }

  private isDueDaily(site: Deployment, write: Write): boolean {
    return this.of(site).rules.has("expireDaily") && write.key.startsWith("daily") && isADayOld(site, write);
  }

  private successorsOf({ key, timeNs }: Write): Write[] {
    return this.writes.filter((write) => write.key === key && write.timeNs > timeNs);
  }

  private of(site: Deployment): Knowledge {
    return this.sites.getOrInsertComputed(site, () => new Knowledge());
  }
}

export function has(listing: readonly ListedVersion[], { versionId }: Write): boolean {
  return listing.some((entry) => entry.versionId === versionId);
}

export function describe({ key, versionId, body }: Write): string {
  return `${body === null ? "the marker" : "the version"} ${key}?${versionId.slice(0, 8)}`;
}

function ageMs(site: Deployment, { timeNs }: Write): number {
  return site.clock.nowMs() - Number(timeNs / 1_000_000n);
}

function isADayOld(site: Deployment, write: Write): boolean {
  return ageMs(site, write) >= DAY_MS;
}
