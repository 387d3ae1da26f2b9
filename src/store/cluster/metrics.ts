/** Metrics about peers: MinIO's node counts and traffic, and `sherd_node_*` for each peer. */
import type { Families, MetricRow } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";

export interface OtherNodeFacts {
  /** The host and port by which the operator named the node. */
  readonly name: string;
  readonly isConnected: boolean;
  /** Null = not known. */
  readonly clockAheadMs: number | null;
  /** The peer's settings differ from this node's. The log has the details. */
  readonly isUnlike: boolean;
}

export interface PeerSources {
  otherNodes(): readonly OtherNodeFacts[];
  refusedConnections(): number;
  /** Bytes of RPCs and shard links. Null on a single node. */
  readonly traffic: { readonly sentBytes: number; readonly receivedBytes: number } | null;
}

export function addPeerMetrics(metrics: Metrics, sources: PeerSources): void {
  metrics.add("node", (families) => trafficFamilies(families, sources.traffic));
  metrics.add("cluster", (families) => nodeFamilies(families, sources.otherNodes()));
  metrics.add("cluster, by process", (families) => refusalFamilies(families, sources.refusedConnections()));
}

function trafficFamilies({ counter }: Families, traffic: PeerSources["traffic"]): void {
  counter("minio_inter_node_traffic_sent_bytes", "Bytes sent to peers", [[{}, traffic?.sentBytes]]);
  counter("minio_inter_node_traffic_received_bytes", "Bytes received from peers", [[{}, traffic?.receivedBytes]]);
}

function nodeFamilies({ gauge }: Families, others: readonly OtherNodeFacts[]): void {
  const online = others.filter(({ isConnected }) => isConnected).length;
  gauge("minio_cluster_nodes_online_total", "Online nodes", [[{}, 1 + online]]);
  gauge("minio_cluster_nodes_offline_total", "Offline nodes", [[{}, others.length - online]]);

  const each = (of: (node: OtherNodeFacts) => number | null): MetricRow[] =>
    others.map((node) => [{ node: node.name }, of(node)]);
  gauge(
    "sherd_node_connected",
    "1 if this node is connected to the peer",
    each(({ isConnected }) => Number(isConnected)),
  );
  gauge(
    "sherd_node_clock_ahead_seconds",
    "How far the peer's clock is ahead of this node's",
    each(({ clockAheadMs }) => (clockAheadMs === null ? null : clockAheadMs / 1000)),
  );
  gauge(
    "sherd_node_settings_differ",
    "1 if the peer's settings differ from this node's; the log has the details",
    each(({ isUnlike }) => Number(isUnlike)),
  );
}

function refusalFamilies({ counter }: Families, refused: number): void {
  counter(
    "sherd_node_connections_refused_total",
    "Peer connections rejected for failed authentication, tampering or a malformed RPC",
    [[{}, refused]],
  );
}
