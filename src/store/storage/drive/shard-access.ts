/** ShardAccess: how a flow reaches the shard files of a drive without its JavaScript (ADR 0143). */

export type ShardAccess = PathAccess | LinkAccess;

/** The drive is mounted on this machine. */
export interface PathAccess {
  readonly kind: "path";
  readonly root: string;
}

/** Another process has the drive. */
interface LinkAccess {
  readonly kind: "link";
  /** The same object for all drives of that process. */
  readonly links: LinkPool;
  /** That process's number for the drive. */
  readonly drive: number;
}

export interface LinkPool {
  /** Lends a link. Null: none is idle, and another is being dialled if the limits allow. */
  take(): ShardLink | null;
  /** Takes a link back once no thread uses it. `isReusable`: its last request has succeeded and is complete. */
  give(link: ShardLink, isReusable: boolean): void;
}

/** The most bytes of one write over a link: LINK_MEMORY_BYTES of `native/flow/link-request.h`. */
export const LINK_MEMORY_BYTES: number = 1024 * 1024 + 8192;

export interface LinkWrite {
  readonly drive: number;
  /** Of a staged shard file, below the drive's root. */
  readonly path: string;
  readonly bytes: Uint8Array;
  readonly offset: number;
  /** Creates the file if its directory exists. */
  readonly creates: boolean;
}

/** A connection that carries shard files, one request at a time. */
export interface ShardLink {
  /** Its state, for the codec. */
  readonly memory: Uint8Array;
  /** Resolves to an errno, or 0 once the drive has the bytes. Null: no thread is free. */
  write(request: LinkWrite): Promise<number> | null;
  /** Makes its present request fail at once, and all later ones. */
  shutdown(): void;
}
