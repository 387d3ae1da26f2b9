/** The alerts and the dashboard ask for metrics that exist, and the alerts fire when they should. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT } from "./reference.ts";

const alerts = join(ROOT, "docs/operations/alerts.yaml");
const folder = mkdtempSync(join(tmpdir(), "sherd-alerts-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

test("alerts and dashboard name metrics that exist", () => {
  const reference = readFileSync(join(ROOT, "docs/reference/metrics.md"), "utf8");
  const asked = [alerts, join(ROOT, "docs/operations/dashboard.json")].flatMap((path) => [
    ...readFileSync(path, "utf8").matchAll(/\b(?:minio|sherd)_\w+/g),
  ]);
  const names = new Set(asked.map(([name]) => name));
  expect(names.size).toBeGreaterThan(10);
  expect([...names].filter((name) => !reference.includes(`\`${name}\``))).toEqual([]);
});

/** Each metric as it is at first and after ten minutes, and the alert that is due then. */
const CASES = [
  ['up{job="sherd"}', "1x5 0x200", "SherdUnavailable"],
  ["minio_cluster_health_status", "1x5 0x200", "SherdUnavailable"],
  ["minio_cluster_drive_offline_total", "0x5 1x200", "SherdDriveOffline"],
  ["sherd_objects_below_full_redundancy", "0x5 7x200", "SherdObjectsAtRisk"],
  ["sherd_lost_versions", "0x5 1x200", "SherdObjectsLost"],
  ["sherd_quarantine_versions", "0x5 1x200", "SherdObjectsLost"],
  ["minio_cluster_capacity_usable_free_bytes", "50x5 9x200", "SherdFull"],
  ["sherd_queue_stuck", "0x5 1x200", "SherdQueueStuck"],
  ['sherd_resize_state{state="waiting"}', "0x5 1x200", "SherdResizeStuck"],
] as const;

test.skipIf(Bun.which("promtool") === null)("each alert fires when it should, and not before (needs promtool)", () => {
  const tests = CASES.map(([series, values, alert]) => ({
    interval: "1m",
    input_series: [
      { series, values: values.replaceAll(/(\d+)x/g, "$1+0x") },
      { series: "minio_cluster_capacity_usable_total_bytes", values: "100+0x200" },
    ],
    promql_expr_test: [4, 100].map((minute) => ({
      eval_time: `${minute}m`,
      expr: `count(ALERTS{alertname="${alert}", alertstate="firing"})`,
      exp_samples: minute < 5 ? [] : [{ labels: "{}", value: 1 }],
    })),
  }));
  const file = join(folder, "tests.json"); // JSON is YAML, too
  writeFileSync(file, JSON.stringify({ rule_files: [alerts], tests }));
  const ran = Bun.spawnSync(["promtool", "test", "rules", file]);
  expect({ code: ran.exitCode, error: ran.stderr.toString() }).toEqual({ code: 0, error: "" });
});
