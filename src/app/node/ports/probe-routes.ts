/** The routes for monitoring: health checks and Prometheus metrics. Source: docs/reference/s3.md §6. */

import type { HttpRequest } from "#base/http/server.ts";
import { type Metrics, metricsKindOf } from "#base/observe/metrics/metrics.ts";
import { selectV3, V3_PATH } from "#base/observe/metrics/metrics-v3.ts";
import { bearerIsValid } from "#base/observe/metrics/prometheus-auth.ts";
import type { Kms } from "#domain/kms/kms.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { clusterHealth, rebuildingIn } from "#store/erasure/set/health.ts";
import type { Readiness } from "../readiness/readiness.ts";
import type { Route } from "./router.ts";

const HEALTH_PREFIX = "/minio/health/";
const HEALTH_PATHS: ReadonlySet<string> = new Set(["live", "ready", "cluster", "cluster/read"]);

export interface HealthDeps {
  readonly pools: Pools;
  readonly readiness: Readiness;
  readonly kms: Kms | null;
  /** Whether the drives of all processes of this node have caught up. Default: `readiness` decides. */
  readonly isCaughtUp?: () => Promise<boolean>;
}

export interface MetricsDeps {
  readonly metrics: Metrics;
  /** True: no bearer token is required. */
  readonly isPublic: boolean;
  readonly secretOf: (accessKey: string, request: HttpRequest) => string | undefined;
  readonly nowMs: () => number;
}

interface ProbeResult {
  readonly status: number;
  readonly headers: [string, string][];
}

/** Serves the liveness, readiness and cluster probes. They need no authentication, and their bodies are empty. */
export function healthRoute(deps: HealthDeps): Route {
  return {
    matches: ({ method, rawPath }) =>
      rawPath.startsWith(HEALTH_PREFIX) &&
      (method === "GET" || method === "HEAD") &&
      HEALTH_PATHS.has(rawPath.slice(HEALTH_PREFIX.length)),
    apiOf: () => "health",
    async handle({ request, response }) {
      const isLeaving = request.rawQuery.split("&").includes("maintenance=true");
      const { status, headers } = await health(request.rawPath.slice(HEALTH_PREFIX.length), isLeaving, deps);
      await response.send(status, headers, "");
    },
  };
}

/** Serves MinIO's metrics paths, versions 2 and 3. */
export function metricsRoute(deps: MetricsDeps): Route {
  return {
    matches: ({ rawPath }) =>
      rawPath.startsWith("/minio/") && (metricsKindOf(rawPath) !== null || `${rawPath}/`.startsWith(`${V3_PATH}/`)),
    apiOf: () => "metrics",
    async handle({ request, response }) {
      const { status, type, body } = await metricsResponse(request, deps);
      await response.send(status, [["Content-Type", type]], body);
    },
  };
}

async function metricsResponse(
  request: HttpRequest,
  { metrics, isPublic, secretOf, nowMs }: MetricsDeps,
): Promise<{ status: number; type: string; body: string }> {
  const { rawPath, rawQuery, headers } = request;
  if (!isPublic && !bearerIsValid(headers.get("authorization"), (accessKey) => secretOf(accessKey, request), nowMs())) {
    const body = JSON.stringify({ Code: "AccessDenied", Message: "Access Denied." });
    return { status: 403, type: "application/json", body };
  }

  const text = (status: number, body: string) => ({ status, type: "text/plain; version=0.0.4; charset=utf-8", body });
  const kind = metricsKindOf(rawPath);
  if (kind !== null) return text(200, await metrics.render(kind));

  const selection = selectV3(rawPath.slice(V3_PATH.length));
  if (selection === "unknown") return text(404, "There is no such group of metrics.\n");
  if (selection === "missing") return text(501, "This group of metrics is not implemented.\n");
  return text(200, await metrics.renderV3(selection, /(?:^|&)list(?:$|[=&])/.test(rawQuery)));
}

/** Answers a health probe. With `isLeaving`, the probe checks whether this node can be stopped safely. */
async function health(what: string, isLeaving: boolean, deps: HealthDeps): Promise<ProbeResult> {
  if (what === "live") return { status: 200, headers: [] };

  deps.readiness.probed();
  if (what === "ready") return await readyProbe(deps);
  return await clusterProbe(what === "cluster" ? "write" : "read", isLeaving, deps);
}

async function readyProbe(deps: HealthDeps): Promise<ProbeResult> {
  const { readiness, kms, isCaughtUp = () => readiness.isCaughtUp() } = deps;
  if (kms !== null) {
    const { endpoints } = await kms.status();
    if (!endpoints.some(({ online }) => online)) return { status: 503, headers: [] };
  }

  if (!(await isCaughtUp())) return { status: 503, headers: [["x-minio-server-status", "catching-up"]] };
  if (await readiness.isCutOff()) return { status: 503, headers: [["x-minio-server-status", "no-quorum"]] };
  return { status: 200, headers: [] };
}

async function clusterProbe(
  quorum: "write" | "read",
  isLeaving: boolean,
  { pools, readiness }: HealthDeps,
): Promise<ProbeResult> {
  const now = clusterHealth(pools.activeSets, { isHealing: rebuildingIn(pools.activeSets) });
  const headers: ProbeResult["headers"] = [
    [`x-minio-${quorum}-quorum`, String(quorum === "write" ? now.writeQuorum : now.readQuorum)],
    ["x-minio-storage-class-defaults", "false"], // "true" would mean that the parity settings are not yet loaded
  ];
  if (now.healing > 0) headers.push(["x-minio-healing-drives", String(now.healing)]);

  const { writable, readable } = isLeaving ? await readiness.withoutThisNode() : now;
  // A drive with a damaged commit log counts as online and healing. A set of only such drives accepts no writes.
  const hasIntactDrives = now.sets.every(({ online, healing }) => online > healing);
  const hasQuorum = quorum === "write" ? writable && hasIntactDrives : readable;
  if (hasQuorum) return { status: 200, headers };
  return { status: isLeaving ? 412 : 503, headers };
}
