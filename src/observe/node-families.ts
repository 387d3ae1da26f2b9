/** Metrics about the other nodes of a store: MinIO's two counts, and `sherd_node_*` for each node. */
import type { Families, Row } from "./metrics.ts";

export interface OtherNodeFacts {
  /** The host and port by which the operator named the node. */
  readonly name: string;
  readonly isConnected: boolean;
  /** Null = not known. */
  readonly clockAheadMs: number | null;
  /** Its settings differ from those of this node, as the log says. */
  readonly isUnlike: boolean;
}

export function nodeFamilies({ gauge, counter }: Families, others: readonly OtherNodeFacts[], refused: number): void {
  const online = others.filter(({ isConnected }) => isConnected).length;
  gauge("minio_cluster_nodes_online_total", "Nodes that answer", [[{}, 1 + online]]);
  gauge("minio_cluster_nodes_offline_total", "Nodes that do not answer", [[{}, others.length - online]]);
  const each = (of: (node: OtherNodeFacts) => number | null): Row[] =>
    others.map((node) => [{ node: node.name }, of(node)]);
  gauge(
    "sherd_node_connected",
    "1 = this node reaches the other one",
    each(({ isConnected }) => Number(isConnected)),
  );
  gauge(
    "sherd_node_clock_ahead_seconds",
    "How far the clock of the other node is ahead of this one's",
    each(({ clockAheadMs }) => (clockAheadMs === null ? null : clockAheadMs / 1000)),
  );
  gauge(
    "sherd_node_settings_differ",
    "1 = the other node has other settings, which the log names",
    each(({ isUnlike }) => Number(isUnlike)),
  );
  counter(
    "sherd_node_connections_refused_total",
    "Connections that did not prove to be of a node, or that carried changed bytes or a wrong call",
    [[{}, refused]],
  );
}
