/** What the admin API shows of the other nodes of a cluster. */
import type { Build } from "#base/core/build.ts";

/** The peers, as this node sees them. */
export interface NodesSeen {
  others(): readonly {
    /** host:port */
    readonly name: string;
    readonly isConnected: boolean;
    /** As last reported. Its version is "" if the peer has not responded yet. */
    readonly build: Build;
    /** Names both builds if the peer has no wire version in common with this node. Otherwise null. */
    readonly incompatibility: string | null;
    /** According to the peer's clock. 0 if it has not responded yet. */
    readonly startedMs: number;
  }[];
  /** Returns the node that has the drive, and the drive's directory there. */
  placeOf(endpoint: string): { readonly node: string; readonly path: string };
}
