/** Metrics of SFTP. Its requests and bytes are counted as those of S3. */
import type { Families } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";

/** Counted since the start of this node. */
export interface SftpFacts {
  readonly isUp: boolean;
  readonly port: number;
  readonly connections: number;
  readonly logins: number;
  readonly refusedLogins: number;
  readonly restarts: number;
}

export function addSftpMetrics(metrics: Metrics, facts: () => SftpFacts): void {
  metrics.add("node", (families) => sftpFamilies(families, facts()));
}

function sftpFamilies({ gauge, counter }: Families, facts: SftpFacts): void {
  gauge("sherd_sftp_up", "1 while the SFTP process listens", [[{ port: String(facts.port) }, Number(facts.isUp)]]);
  gauge("sherd_sftp_connections", "Open SFTP connections", [[{}, facts.connections]]);
  counter("sherd_sftp_logins_total", "SFTP logins", [
    [{ result: "accepted" }, facts.logins],
    [{ result: "refused" }, facts.refusedLogins],
  ]);
  counter("sherd_sftp_restarts_total", "Times the SFTP process has ended unexpectedly", [[{}, facts.restarts]]);
}
