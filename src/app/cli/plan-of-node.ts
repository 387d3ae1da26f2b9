/**
 * `sherd plan` for a cluster. Peers cannot be queried before they run, so only the drives of the node named by `--node`
 * are checked: whether each is usable and in the right position.
 */
import { clusterPlanText } from "#app/config/cluster-plan-text.ts";
import type { PoolLayout } from "#app/config/endpoints.ts";
import type { NodeEndpoints } from "#app/config/node-endpoints.ts";
import type { PlanClassesOf } from "#app/config/plan-text.ts";
import { onRootOf } from "#app/node/takeover/plan-advice.ts";
import { driveFiles, inspectDrive } from "#base/sys/drive-facts.ts";
import { readingAt } from "#store/erasure/read/peek-formats.ts";
import { classifyFormats, type FormatReading } from "#store/storage/slot/format.ts";

export function planOfNode(
  layouts: readonly PoolLayout[],
  classesOf: PlanClassesOf,
  nodes: NodeEndpoints,
  ownName: string | null,
): { readonly text: string; readonly isPossible: boolean } {
  const isOwn = (endpoint: string): boolean => nodes.hostOf(endpoint).name === ownName;
  const stateOf = (endpoint: string): string | null =>
    isOwn(endpoint) ? inspectDrive(nodes.pathOf(endpoint)).state : null;
  const text = `${clusterPlanText(layouts, classesOf, nodes, stateOf)}\n`;

  const names = nodes.hosts.map(({ name }) => name);
  if (ownName === null || !names.includes(ownName)) {
    const advice = `No drives were checked. Pass --node HOST:PORT to check the drives of one node: ${names.join(", ")}`;
    return { text: `${text}${advice}\n`, isPossible: ownName === null };
  }

  const obstacles = layouts.flatMap((layout) => obstaclesIn(layout, nodes, isOwn));
  const verdict = obstacles.length === 0 ? `the drives of ${ownName} can be served` : obstacles.join("\n");

  // The states of the pools are erasure-coded over all nodes, so one node's drives cannot tell.
  const note = layouts.length > 1 ? "`sherd pool status` says whether the pools allow a return to MinIO\n" : "";
  const ownPaths = layouts.flatMap(({ endpoints }) => endpoints.filter(isOwn)).map(nodes.pathOf);
  const onRoot = onRootOf(ownPaths.map((path) => ({ path, ...inspectDrive(path) })));

  return { text: `${text}${note}${[...onRoot, verdict].join("\n")}\n`, isPossible: obstacles.length === 0 };
}

function obstaclesIn(
  { endpoints, setSize }: PoolLayout,
  { pathOf }: NodeEndpoints,
  isOwn: (endpoint: string) => boolean,
): readonly string[] {
  const readings = endpoints.map((endpoint): FormatReading => {
    if (!isOwn(endpoint)) return { kind: "offline" };
    const { problem } = inspectDrive(pathOf(endpoint));
    return problem === null ? readingAt(driveFiles, pathOf(endpoint)) : { kind: "corrupt", reason: problem };
  });

  const reference = readings.find((reading) => reading.kind === "format");
  // Assume that all remote drives have matching formats.
  const assessed = classifyFormats(
    readings.map((reading) => (reading.kind === "offline" && reference !== undefined ? reference : reading)),
    setSize,
  );
  if (assessed.kind === "fatal") return [assessed.reason];

  const verdicts = assessed.kind === "ready" ? assessed.drives : [];
  return endpoints.flatMap((endpoint, i) => {
    const reading = readings[i];
    if (reading?.kind === "corrupt") return [`${endpoint}: ${reading.reason}`];

    const verdict = verdicts[i];
    if (!isOwn(endpoint) || verdict?.kind !== "refused") return [];
    const belongs = verdict.belongsAt === null ? "" : `, ${endpoints[verdict.belongsAt]}`;
    return [`${endpoint}: ${verdict.reason}${belongs}`];
  });
}
