/**
 * Serves the paths below /minio/ that are not S3: health, metrics and the admin API. Source: docs/s3.md §6,
 * docs/admin.md §1.
 */

import type { Readiness } from "../background/readiness.ts";
import type { Pools } from "../erasure/pools/pools.ts";
import { clusterHealth, rebuildingIn } from "../erasure/set/health.ts";
import type { HttpExchange, HttpRequest } from "../http/server.ts";
import type { Kms } from "../kms/kms.ts";
import { type Metrics, metricsKindOf } from "../observe/metrics.ts";
import { selectV3, V3_PATH } from "../observe/metrics-v3.ts";
import { bearerIsValid } from "../observe/prometheus-auth.ts";
import { type AdminOptions, isAdminPath, serveAdmin } from "./serve.ts";

export interface Aside {
  readonly pools: Pools;
  readonly readiness: Readiness;
  readonly metrics: Metrics;
  readonly kms: Kms | null;
  readonly isPublic: boolean;
  readonly secretOf: (accessKey: string) => string | undefined;
  readonly nowMs: () => number;
  readonly admin: AdminOptions;
}

/** Answers a request if its path is one of these. Returns false if the request is for S3. */
export async function serveAside(exchange: HttpExchange, aside: Aside): Promise<boolean> {
  const { rawPath, rawQuery, method } = exchange.request;
  if (metricsKindOf(rawPath) !== null || `${rawPath}/`.startsWith(`${V3_PATH}/`)) {
    const { status, type, body } = await metricsAnswer(exchange.request, aside);
    await exchange.response.send(status, [["Content-Type", type]], body);
    return true;
  }
  if (!rawPath.startsWith("/minio/health/") || (method !== "GET" && method !== "HEAD")) {
    if (isAdminPath(rawPath)) {
      await serveAdmin(exchange, aside.admin);
      return true;
    }
    return false;
  }
  const what = rawPath.slice("/minio/health/".length);
  if (what === "ready" && aside.kms !== null && !(await aside.kms.status()).endpoints.some((e) => e.online)) {
    await exchange.response.send(503, [], "");
    return true;
  }
  const answer = await health(what, rawQuery.split("&").includes("maintenance=true"), aside);
  if (answer === null) return false;
  await exchange.response.send(answer.status, answer.headers, "");
  return true;
}

async function metricsAnswer(
  { rawPath, rawQuery, headers }: HttpRequest,
  { metrics, isPublic, secretOf, nowMs }: Aside,
): Promise<{ status: number; type: string; body: string }> {
  const text = (status: number, body: string) => ({ status, type: "text/plain; version=0.0.4; charset=utf-8", body });
  if (!isPublic && !bearerIsValid(headers.get("authorization"), secretOf, nowMs()))
    return {
      status: 403,
      type: "application/json",
      body: JSON.stringify({ Code: "AccessDenied", Message: "Access Denied." }),
    };
  const kind = metricsKindOf(rawPath);
  if (kind !== null) return text(200, await metrics.render(kind));
  const selection = selectV3(rawPath.slice(V3_PATH.length));
  if (selection === "unknown") return text(404, "There is no such group of metrics.\n");
  if (selection === "missing") return text(501, "This group of metrics is not implemented.\n");
  return text(200, await metrics.renderV3(selection, /(?:^|&)list(?:$|[=&])/.test(rawQuery)));
}

/** `isLeaving`: the client asks whether the store can do without this node. */
async function health(
  what: string,
  isLeaving: boolean,
  { pools, readiness }: Aside,
): Promise<{ status: number; headers: [string, string][] } | null> {
  if (what === "ready" && !readiness.isReady)
    return { status: 503, headers: [["x-minio-server-status", "catching-up"]] };
  if (what === "ready" && (await readiness.isCutOff()))
    return { status: 503, headers: [["x-minio-server-status", "no-quorum"]] };
  if (what === "live" || what === "ready") return { status: 200, headers: [] };
  if (what !== "cluster" && what !== "cluster/read") return null;
  const now = clusterHealth(pools.allSets, { isHealing: rebuildingIn(pools.allSets) });
  const { writable, readable } = isLeaving ? await readiness.withoutThisNode() : now;
  const good = what === "cluster" ? writable : readable;
  const quorum: [string, string] =
    what === "cluster"
      ? ["x-minio-write-quorum", String(now.writeQuorum)]
      : ["x-minio-read-quorum", String(now.readQuorum)];
  const headers: [string, string][] = [quorum, ["x-minio-storage-class-defaults", "true"]];
  if (now.healing > 0) headers.push(["x-minio-healing-drives", String(now.healing)]);
  const failure = isLeaving ? 412 : 503;
  return { status: good ? 200 : failure, headers };
}
