/** The interface through which object operations report bucket events. `events/` implements it. */
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { Caller, VersionInfo } from "./types.ts";

/** What an event says about a version that has content. */
export type EventContent = Pick<VersionInfo, "sizeBytes" | "etag" | "metadata" | "internal">;

export interface ObjectEvent {
  /** Such as `s3:ObjectCreated:Put`. */
  readonly name: string;
  readonly bucket: Pick<Bucket, "name" | "notification">;
  readonly key: string;
  /** The client, or the part of the server that acted. */
  readonly by: Caller | "ILM-Expiry" | "ILM-Transition" | "Replication";
  readonly versionId?: string | undefined;
  /** The stamp of the commit, or the version's time for a read, in ns since 1970. Default: now. */
  readonly sequencer?: bigint | undefined;
  readonly content?: EventContent | undefined;
}

/** A change that the server is about to make on its own, and by which it can be recognized after a crash. */
export interface Intent extends ObjectEvent {
  readonly outcome: {
    /** "superseded": it is no longer the latest version. */
    readonly state: "removed" | "superseded" | "transitioned" | "restored";
    readonly versionId: string;
    readonly modTimeNs: bigint;
  };
}

export interface EventSink {
  /** Whether a rule of the bucket or a listener may want events. If false, callers need not build any. */
  isWanted(bucket: ObjectEvent["bucket"]): boolean;
  /**
   * Publishes events, and resolves when they are durable for all targets that want them. Throws QuorumError if too few
   * drives respond.
   */
  publish(events: readonly ObjectEvent[]): Promise<void>;
  /** Like `publish`, for reads: it neither waits nor fails. */
  publishLater(event: ObjectEvent): void;
  /**
   * Runs a change that no client would retry, and publishes the events that it returns. The intents are durable
   * before it starts. If the node crashes or `change` throws, those whose outcome is found on the drives are delivered.
   */
  publishAround(intents: readonly Intent[], change: () => Promise<readonly ObjectEvent[]>): Promise<void>;
}

export const NO_EVENTS: EventSink = {
  isWanted: () => false,
  publish: () => Promise.resolve(),
  publishLater: () => undefined,
  async publishAround(_, change) {
    await change();
  },
};
