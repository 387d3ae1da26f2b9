/** How long the response of a drive is evidence (docs/internals/protocol.md, "Assumptions"). */
import type { ErasureSet } from "../set/erasure-set.ts";

/** After this many ms the drive may have been replaced and rebuilt. */
export const EVIDENCE_MS = 10_000;

/** `sentMs`: when the drives were asked, by `Clock.elapsedMs`. */
export function isOutdated({ clock }: Pick<ErasureSet, "clock">, sentMs: number): boolean {
  return clock.elapsedMs() - sentMs >= EVIDENCE_MS;
}
