/**
 * Defines a row of the operation table (operations.ts): which requests mean the operation, what it needs, and its
 * handler.
 */
import type { ServedOperation } from "#base/observe/served-operation.ts";
import type { Rescue } from "#domain/object/context/rescue.ts";
import type { RequestSource } from "#domain/object/context/types.ts";
import type { WantedAccess } from "../auth/access.ts";
import type { Call, S3Reply } from "./call.ts";

export type OperationTarget = "service" | "bucket" | "object";

/**
 * Returns the permissions that the caller needs, or throws AccessDenied. Handlers check permissions that depend on the
 * body.
 */
export type Rights = (call: Call, operation: Operation) => readonly WantedAccess[] | Promise<readonly WantedAccess[]>;

export interface Operation extends ServedOperation {
  readonly method: string;
  readonly target: OperationTarget;
  /** Query keys that the request must have. "k=v" also requires the value. */
  readonly query: readonly string[];
  /** A header that the request must have. */
  readonly header: string | null;
  readonly action: string;
  readonly rights: Rights;
  readonly run: (call: Call) => Promise<S3Reply | null>;
  /** Whether the bucket in the path must exist. */
  readonly needsBucket: boolean;
  /** Returns the other object that the operation reads. The caller needs `s3:GetObject` on it. */
  readonly source: ((call: Call) => Pick<WantedAccess, "bucket" | "key" | "versionId">) | null;
  readonly event: RequestSource["event"];
  /**
   * Whether the operation creates a version, at once or when its upload completes. Then headers can set tags, object
   * lock and an ACL.
   */
  readonly makesVersion: boolean;
  /**
   * The condition key `s3:ObjectCreationOperation`. It is true if the operation commits an object, false if it only
   * begins a multipart upload or adds a part, and undefined if it writes no content.
   */
  readonly createsObject?: boolean | undefined;
  /**
   * Whether the operation reads an object. Then only callers who may list the bucket learn that a key does not exist.
   */
  readonly readsObject: boolean;
  /** Whether the body can be sent in chunks (aws-chunked). */
  readonly streams: boolean;
  /** Whether the response is a stream without an end, which the handler ends when its caller loses the permission. */
  readonly isLive: boolean;
  /** Whether parameters and signature are in a form. */
  readonly isForm: boolean;
  /** Whether clients use the operation to find the region. Then signatures for any region are accepted. */
  readonly reportsRegion: boolean;
  /** How root can use the operation while the bucket's settings cannot be read; null = it is refused. */
  readonly rescue: Rescue | null;
}
