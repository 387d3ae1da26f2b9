/** Metrics of the TLS certificates that the server presents. */
import type { X509Certificate } from "node:crypto";
import type { Families, MetricRow } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";

export interface CertificateFacts {
  readonly folder: string;
  readonly leaf: Pick<X509Certificate, "validFrom" | "validTo">;
}

export function addCertificateMetrics(metrics: Metrics, facts: () => readonly CertificateFacts[]): void {
  metrics.add("node", (families) => certificateFamilies(families, facts()));
}

function certificateFamilies({ gauge }: Families, certificates: readonly CertificateFacts[]): void {
  const each = (field: "validFrom" | "validTo"): MetricRow[] =>
    certificates.map(({ folder, leaf }) => [{ folder }, Date.parse(leaf[field]) / 1000]);

  gauge("sherd_certificate_start_timestamp_seconds", "When the TLS certificate in use became valid", each("validFrom"));
  gauge("sherd_certificate_expiry_timestamp_seconds", "When the TLS certificate in use expires", each("validTo"));
}
