/** Metrics of parity, fault tolerance, identities and the traffic between nodes, mostly under MinIO's names. */
import type { Families, Row } from "./metrics/families.ts";

export interface StoreFacts {
  readonly standardParity: number;
  readonly reducedParity: number;
  /** Full reloads of the identities. Null: none has succeeded yet. */
  readonly identities: {
    readonly successes: number;
    readonly failures: number;
    readonly lastDurationMs: number | null;
    readonly sinceLastMs: number | null;
  };
  /** Bytes of RPCs and shard links. Null on a single node. */
  readonly traffic: { readonly sentBytes: number; readonly receivedBytes: number } | null;
}

export function storeFamilies({ gauge, counter }: Families, facts: StoreFacts): void {
  const { identities, traffic } = facts;
  const one = (value: number | null | undefined): Row[] => [[{}, value]];
  gauge("minio_node_storage_class_standard_parity", "Parity of the class STANDARD", one(facts.standardParity));
  gauge("minio_node_storage_class_rrs_parity", "Parity of the class REDUCED_REDUNDANCY", one(facts.reducedParity));
  counter("minio_node_iam_sync_successes", "Full reloads of the identities", one(identities.successes));
  counter("minio_node_iam_sync_failures", "Full reloads of the identities that failed", one(identities.failures));
  gauge("minio_node_iam_last_sync_duration_millis", "Duration of the last reload", one(identities.lastDurationMs));
  gauge("minio_node_iam_since_last_sync_millis", "Time since the last reload", one(identities.sinceLastMs));
  counter("minio_inter_node_traffic_sent_bytes", "Bytes sent to peers", one(traffic?.sentBytes));
  counter("minio_inter_node_traffic_received_bytes", "Bytes received from peers", one(traffic?.receivedBytes));
}

type SetCounts = Readonly<
  Record<"poolIndex" | "setIndex" | "online" | "healing" | "readQuorum" | "writeQuorum", number>
>;

export function toleranceFamilies({ gauge }: Families, sets: readonly SetCounts[]): void {
  const tolerances = {
    read: (set: SetCounts) => set.online - set.healing - set.readQuorum,
    write: (set: SetCounts) => set.online - set.writeQuorum,
  };
  for (const [what, toleranceOf] of Object.entries(tolerances)) {
    const each = (of: (tolerance: number) => number): Row[] =>
      sets.map((set) => [{ pool: String(set.poolIndex), set: String(set.setIndex) }, of(toleranceOf(set))]);
    gauge(
      `sherd_erasure_set_${what}_tolerance`,
      `Drives that may still fail before ${what}s stop`,
      each((count) => count),
    );
    gauge(
      `sherd_erasure_set_${what}_health`,
      `1 if the set has its ${what} quorum`,
      each((count) => Number(count >= 0)),
    );
  }
}
