/** The key's erasure set in one pool, as a register, and what pools show together. */
import type { World } from "./world.ts";

/** `content` 0 is a delete marker. `writeStamp` is the modTime, `changed` the stamp of the last change. */
export interface Version {
  id: string;
  content: number;
  tag: number;
  writeStamp: number;
  changed: number;
  isMarked: boolean;
}
export type Change =
  | { kind: "put"; version: Version; upload?: number | undefined }
  | { kind: "patch"; id: string; set: Partial<Version> }
  | { kind: "remove"; id: string };
export interface State {
  versions: readonly Version[];
  stamp: number;
  promised: number;
}
export type Vote = "accepted" | "refused" | "sealed" | "unknown";

export class Pool {
  state: State = { versions: [], stamp: 0, promised: 0 };
  readonly uploads = new Set<number>();
  isSealed = false;
  isOffline = false;
  /** Grows with each removal, and with each restart, after which the removals are unknown. */
  removals = 0;
  /** A change that too few drives accepted. Readers do not see it, and a resolver may still finish it. */
  private doubt: { change: Change; stamp: number } | null = null;

  constructor(private readonly world: World) {}

  /** Returns the state if the set has promised the stamp, else null. No write in doubt can be completed afterwards. */
  fence(stamp: number): State | null {
    if (stamp <= Math.max(this.state.promised, this.state.stamp)) return null;
    if (!this.world.has(this.doubt?.change.kind === "put" ? "half-fence" : "few-roll-forward")) this.doubt = null;
    this.state = { ...this.state, promised: stamp };
    return this.state;
  }

  commit(change: Change, stamp: number, prior: State | null): Vote {
    const before = this.state;
    const upload = change.kind === "put" ? change.upload : undefined;
    this.state = { ...before, promised: Math.max(before.promised, stamp) };
    if (stamp <= Math.max(before.promised, before.stamp) || this.world.fails(0.03)) return "refused";
    if (prior !== null && (prior.stamp !== before.stamp || prior.promised !== before.promised)) return "refused";
    if (change.kind === "put" && (upload === undefined ? this.isSealed : !this.uploads.has(upload))) return "sealed";
    this.doubt = { change, stamp };
    if (this.world.fails(this.world.doubtChance)) return "unknown";
    this.finish();
    return "accepted";
  }

  finish(): void {
    if (this.doubt === null) return;
    const { change, stamp } = this.doubt;
    this.doubt = null;
    const id = change.kind === "put" ? change.version.id : change.id;
    const versions = this.state.versions.filter((version) => version.id !== id);
    const old = this.state.versions.find((version) => version.id === id);
    if (change.kind === "put" && change.upload !== undefined && !this.uploads.delete(change.upload)) return;
    if (change.kind === "put") versions.push(change.version);
    else if (change.kind === "remove") this.removals++;
    else if (old !== undefined) versions.push({ ...old, ...change.set });
    this.state = { ...this.state, versions, stamp };
    this.world.changed({ pool: this.world.pools.indexOf(this), stamp, change });
  }

  seal(): true {
    if (this.doubt?.change.kind === "put" && this.doubt.change.upload === undefined) this.doubt = null;
    this.isSealed = true;
    return true;
  }

  /** The drives forget the key. Its stamp becomes the time of its newest version, its promise the floor of all keys. */
  forget(floor: number): void {
    const { versions, promised } = this.state;
    this.state = {
      versions,
      stamp: Math.max(0, ...versions.map(({ writeStamp }) => writeStamp)),
      promised: Math.max(promised, floor),
    };
  }
}

export interface Copy extends Version {
  pool: number;
}
/** Pool number -> what it showed. */
export type Reading = ReadonlyMap<number, State>;

/** All copies, the newest first. Of equal ones, that of the first pool comes first. */
export function copiesIn(reading: Reading): Copy[] {
  const all = [...reading].flatMap(([pool, { versions }]) => versions.map((version) => ({ ...version, pool })));
  return all.sort((a, b) => b.writeStamp - a.writeStamp || b.changed - a.changed || a.pool - b.pool);
}
const isFirstOfId = (copy: Copy, i: number, all: Copy[]): boolean => all.findIndex(({ id }) => id === copy.id) === i;
export const shownIn = (reading: Reading): Copy[] => copiesIn(reading).filter(isFirstOfId);
export const shadowedIn = (reading: Reading): Copy[] => copiesIn(reading).filter((...at) => !isFirstOfId(...at));
export const pick = <T extends { id: string }>(all: readonly T[], id: string | null): T | undefined =>
  id === null ? all[0] : all.find((version) => version.id === id);
