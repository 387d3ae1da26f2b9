/**
 * What this build understands of other builds: their messages, and what they leave on the drives. Two consecutive
 * releases have overlapping ranges, so that they can run in one cluster (docs/operate/upgrade.md).
 */

/** Both ends are included. */
export interface VersionRange {
  readonly lowest: number;
  readonly highest: number;
}

/** The versions of the messages between nodes. Each connection uses the highest one that both ends speak. */
export const WIRE_VERSIONS: VersionRange = { lowest: 12, highest: 12 };

/**
 * The levels of a store that this build can run. A level stands for everything that all nodes must understand before
 * one of them may use it: record types, versions of documents, and rules of the commit protocol.
 */
export const LEVELS: VersionRange = { lowest: 1, highest: 1 };
