/**
 * Serves the paths below /minio/ that are not S3: health, metrics and the admin API. Source: docs/s3.md §6,
 * docs/admin.md §1.
 */

import type { Readiness } from "../background/readiness.ts";
import type { Pools } from "../erasure/pools/pools.ts";
import { clusterHealth, rebuildingIn } from "../erasure/set/health.ts";
import type { Kms } from "../kms/kms.ts";
import { type Metrics, metricsKindOf } from "../observe/metrics.ts";
import { bearerIsValid } from "../observe/prometheus-auth.ts";
import type { HttpExchange } from "../sys/http.ts";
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
  const { rawPath, rawQuery, method, headers } = exchange.request;
  const kind = metricsKindOf(rawPath);
  if (kind !== null) {
    if (!aside.isPublic && !bearerIsValid(headers.get("authorization"), aside.secretOf, aside.nowMs())) {
      await exchange.response.send(
        403,
        [["Content-Type", "application/json"]],
        JSON.stringify({ Code: "AccessDenied", Message: "Access Denied." }),
      );
      return true;
    }
    await exchange.response.send(
      200,
      [["Content-Type", "text/plain; version=0.0.4; charset=utf-8"]],
      await aside.metrics.render(kind),
    );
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

/** `isLeaving`: the client asks whether the store can do without this node. */
async function health(
  what: string,
  isLeaving: boolean,
  { pools, readiness }: Aside,
): Promise<{ status: number; headers: [string, string][] } | null> {
  if (what === "ready" && !readiness.isReady)
    return { status: 503, headers: [["x-minio-server-status", "catching-up"]] };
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
