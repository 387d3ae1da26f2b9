/** The alerts and the dashboard ask for metrics that exist, and the alerts fire when they should. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ALERT_CASES, type AlertCase } from "./alert-cases.ts";
import { ROOT } from "./reference.ts";

const alerts = join(ROOT, "docs/operate/alerts.yaml");
const folder = mkdtempSync(join(tmpdir(), "sherd-alerts-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

test("alerts and dashboard name metrics that exist", () => {
  const reference = readFileSync(join(ROOT, "docs/reference/metrics.md"), "utf8");
  const asked = [alerts, join(ROOT, "docs/operate/dashboard.json")].flatMap((path) => [
    ...readFileSync(path, "utf8").matchAll(/\b(?:minio|sherd)_\w+/g),
  ]);
  const names = new Set(asked.map(([name]) => name));
  expect(names.size).toBeGreaterThan(10);
  expect([...names].filter((name) => !reference.includes(`\`${name}\``))).toEqual([]);
});

test("each alert has a row on the page, a case in which it fires, and one in which it does not", () => {
  const names = Array.from(readFileSync(alerts, "utf8").matchAll(/- alert: (\w+)/g), ([, name = ""]) => name);
  const page = readFileSync(join(ROOT, "docs/operate/monitoring.md"), "utf8");
  expect(Array.from(page.matchAll(/^\| `(Sherd\w+)`/gm), ([, name]) => name)).toEqual(names);

  expect(Object.keys(ALERT_CASES)).toEqual(names);
  const sizes = Object.values(ALERT_CASES).flatMap(({ fires, quiet }) => [fires, quiet].map(Object.keys));
  expect(sizes).not.toContainEqual([]);
});

/** Labels the series as the store `store`, and as its node "a" unless they name another with `@`. */
function inputOf(store: string, lines: AlertCase) {
  return lines.map((line) => {
    const [, name, labels = "", node = "a", values] = /^(\w+)(?:\{(.*)\})?(?:@(\w))? (.*)$/.exec(line) ?? [];
    const target = `job="sherd",store="${store}",instance="${node}",server="${node}",pod="${node}"`;
    return { series: `${name}{${target},${labels}}`, values };
  });
}

test.skipIf(Bun.which("promtool") === null)(
  "each alert fires once when it should, and else never (needs promtool) [slow]",
  () => {
    // Each case is a store of its own, so that one run evaluates them all.
    const cases = Object.entries(ALERT_CASES).flatMap(([alert, { fires, quiet }]) =>
      Object.entries({ ...fires, ...quiet }).map(([what, lines]) => ({
        alert,
        store: `${alert}: ${what}`,
        lines,
        isFiring: what in fires,
      })),
    );
    const fired = cases
      .filter(({ isFiring }) => isFiring)
      .map(({ alert, store }) => ({ labels: `{alertname="${alert}",store="${store}"}`, value: 1 }));

    const expr = 'count by (alertname, store) (max_over_time(ALERTS{alertstate="firing"}[1d]))';
    const all = {
      interval: "1m",
      input_series: cases.flatMap(({ store, lines }) => inputOf(store, lines)),
      promql_expr_test: [{ eval_time: "180m", expr, exp_samples: fired }],
    };
    const file = join(folder, "tests.json"); // JSON is YAML, too
    writeFileSync(file, JSON.stringify({ rule_files: [alerts], tests: [all] }));

    const ran = Bun.spawnSync(["promtool", "test", "rules", file]);
    expect({ code: ran.exitCode, error: ran.stderr.toString() }).toEqual({ code: 0, error: "" });
  },
);
