/** Metrics about peers: MinIO's two node counts, and `sherd_node_*` for each peer. */
import type { Families, Row } from "./metrics/families.ts";

export interface OtherNodeFacts {
  /** The host and port by which the operator named the node. */
  readonly name: string;
  readonly isConnected: boolean;
  /** Null = not known. */
  readonly clockAheadMs: number | null;
  /** The peer's settings differ from this node's. The log has the details. */
  readonly isUnlike: boolean;
}

export function nodeFamilies(families: Families, others: readonly OtherNodeFacts[], refused: number): void {
  const { gauge } = families;
  const online = others.filter(({ isConnected }) => isConnected).length;
  gauge("minio_cluster_nodes_online_total", "Online nodes", [[{}, 1 + online]]);
  gauge("minio_cluster_nodes_offline_total", "Offline nodes", [[{}, others.length - online]]);
  const each = (of: (node: OtherNodeFacts) => number | null): Row[] =>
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
  refusalFamilies(families, refused);
}

export function refusalFamilies({ counter }: Families, refused: number): void {
  counter(
    "sherd_node_connections_refused_total",
    "Peer connections rejected for failed authentication, tampering or a malformed RPC",
    [[{}, refused]],
  );
}
