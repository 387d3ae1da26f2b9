/** The shape of a deployment: its pools and their sets. UploadHost is the part of Pools that uploads.ts uses. */
import type { Locks } from "#base/core/locks.ts";
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import type { LocatedKey } from "../read/locate.ts";
import type { BackgroundWork } from "../set/background-work.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import type { PlacementAlgorithm } from "../set/placement.ts";
import type { CommitRequest, Committed } from "../store.ts";
import type { KnownLayout, PoolName } from "./layout.ts";

export interface Pool extends PoolName {
  readonly sets: readonly ErasureSet[];
  readonly placement: PlacementAlgorithm;
  /** Its sets are too small for a storage class that the operator has configured. */
  isParityLowered?: boolean;
}

export interface PoolsOptions {
  readonly pools: readonly Pool[];
  /** Default: all pools are open. */
  readonly layout?: KnownLayout;
  readonly deploymentId: string;
  readonly background: BackgroundWork;
  /** Listings show what the sets that are left have, instead of failing. Default: false. */
  readonly isReadOnly?: boolean;
}

export interface UploadHost {
  readonly activeSets: readonly ErasureSet[];
  readonly locks: Locks;
  readonly background: BackgroundWork;
  setsOf(key: ObjectPath): readonly ErasureSet[];
  /** Chooses the set for a new key. */
  placeNew(path: ObjectPath): Promise<ErasureSet>;
  /** Reads the key for a reader. */
  locate(path: ObjectPath): Promise<LocatedKey>;
  commit(request: CommitRequest): Promise<Committed | null>;
}
