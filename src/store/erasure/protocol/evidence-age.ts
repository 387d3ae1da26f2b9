/** How long the response of a drive is evidence (docs/internals/protocol.md, "Assumptions"). */
import type { ErasureSet } from "../set/erasure-set.ts";

/** How long a response is trusted. The protocol assumes that replacing and rebuilding a drive takes longer. */
export const EVIDENCE_MS = 10_000;

/** True if responses are too old to be evidence. `sentMs` is when the drives were asked, by `Clock.elapsedMs`. */
export function isOutdated({ clock }: Pick<ErasureSet, "clock">, sentMs: number): boolean {
  return clock.elapsedMs() - sentMs >= EVIDENCE_MS;
}
