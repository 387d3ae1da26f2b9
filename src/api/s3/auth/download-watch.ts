/**
 * DownloadWatch judges a download again when its caller's policies or its bucket's settings have changed. A download
 * has no commit at which its permit would be renewed, and a slow client can keep it open for days.
 */

import { AssertionError, crash } from "#base/core/assert.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { Principal } from "#domain/iam/principal.ts";
import { WireError } from "../wire/wire-error.ts";

/** What a verdict has seen. */
export interface Judged {
  readonly principal: Principal;
  /** Null if there is none, or if its state is not known. */
  readonly bucket: Bucket | null;
}

export interface DownloadDeps {
  /** Returns the caller and the bucket as they are now, or null if the key has expired, which a download outlasts. */
  present(): Promise<Judged | null>;
  /** Checks that the download is allowed. Throws AccessDenied otherwise. */
  authorize(judged: Judged): Promise<void>;
}

export class DownloadWatch {
  isDenied = false;
  private isLooking = false;

  constructor(
    private readonly deps: DownloadDeps,
    private judged: Judged,
  ) {}

  /**
   * Starts to authorize the download again if the caller or the bucket has changed. Call it regularly. `isDenied` has
   * the result a moment later.
   */
  look(): void {
    if (!this.isLooking) this.judgeIfChanged().catch(crash);
  }

  private async judgeIfChanged(): Promise<void> {
    this.isLooking = true;
    try {
      const present = await this.deps.present();
      if (present === null) return;

      if (!isSame(present, this.judged)) await this.deps.authorize(present);
      this.judged = present;
    } catch (error) {
      if (error instanceof AssertionError) throw error;

      // After any other error this node cannot tell, and the next look tries again.
      if (error instanceof WireError && error.code === "AccessDenied") this.isDenied = true;
    } finally {
      this.isLooking = false;
    }
  }
}

/**
 * Returns whether the caller and the bucket's settings are unchanged. The cache reads a bucket again every few seconds,
 * which is no change.
 */
function isSame(a: Judged, b: Judged): boolean {
  if (a.principal !== b.principal) return false;
  return a.bucket === b.bucket || Bun.deepEquals(a.bucket?.metadata, b.bucket?.metadata);
}
