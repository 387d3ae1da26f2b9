/** What `sherd status` reports about the TLS certificates that the server presents. Pure. */
import type { Finding } from "#base/observe/status/status-summary.ts";
import type { CertificateFacts } from "./certificate-metrics.ts";

const NOTICE_MS_MAX = 14 * 86_400_000;
/** Short-lived certificates are renewed when a third of their life is left, so the notice must come later. */
const NOTICE_SHARE = 1 / 4;

/** Reports the certificates of `node` that have expired or soon will, as the rule SherdCertificateExpiring does. */
export function certificateFindings(certificates: readonly CertificateFacts[], node: string, nowMs: number): Finding[] {
  return certificates.flatMap(({ folder, leaf }): Finding[] => {
    const expiryMs = Date.parse(leaf.validTo);
    const lifeMs = expiryMs - Date.parse(leaf.validFrom);
    if (expiryMs - nowMs >= Math.min(NOTICE_MS_MAX, NOTICE_SHARE * lifeMs)) return [];

    const hasExpired = expiryMs <= nowMs;
    const verb = hasExpired ? "expired" : "expires";
    const time = new Date(expiryMs).toISOString().slice(0, 16).replace("T", " ");
    const text = `The TLS certificate in ${folder} on ${node} ${verb} at ${time} UTC.`;

    const kind = `certificate ${node} ${folder} ${verb}`;
    const action = "Put a renewed certificate into that folder. sherd uses it without a restart.";
    return [{ state: hasExpired ? "degraded" : "safe", kind, headline: text, text, action }];
  });
}
