/** A peer is reported when it stays away, and not when it starts late, stops in order or pauses. */
import { expect, test } from "bun:test";
import { HttpError } from "#base/http/error.ts";
import type { Log } from "#base/observe/log.ts";
import { ConnectionLog } from "#store/cluster/connection-log.ts";

const REFUSED = new HttpError("Unreachable", "connection refused");
const SILENT = new HttpError("Unreachable", "it is not responding");

function connection() {
  const state = { nowMs: 0, isStopping: false };
  const warnings: string[] = [];
  const warn: Log["warn"] = (event, fields) =>
    void warnings.push(`${event}: ${fields?.["message"] ?? fields?.["relay"]}`);
  const log = { info: () => undefined, warn } as unknown as Log;
  const clock = { elapsedMs: () => state.nowMs };
  return { state, warnings, lines: new ConnectionLog({ name: "two", log, clock, isStopping: () => state.isStopping }) };
}

test.each(["has not started", "has stopped"])("a peer that %s is reported after a minute, once", (how) => {
  const { state, warnings, lines } = connection();
  if (how === "has stopped") lines.lost("closed", true);

  state.nowMs = 59_000;
  lines.dialFailed(REFUSED);
  expect(warnings).toEqual([]);

  state.nowMs = 60_000;
  for (const error of [REFUSED, SILENT, REFUSED]) lines.dialFailed(error);
  expect(warnings).toEqual(["node not connected: connection refused"]);
});

test("a lost connection is reported when the next dial fails, unless this node stops", () => {
  const { state, warnings, lines } = connection();
  lines.lost("heartbeat timeout", false);
  lines.connected(null);
  expect(warnings).toEqual([]);

  lines.lost("closed", false);
  lines.dialFailed(REFUSED);
  expect(warnings).toHaveLength(1);

  lines.connected(null);
  state.isStopping = true;
  lines.lost("closed", false);
  lines.dialFailed(REFUSED);
  expect(warnings).toHaveLength(1);
});

test("a refusal is reported when it repeats, also at the start", () => {
  const { warnings, lines } = connection();
  lines.dialFailed(new Error("cluster secret mismatch"));
  expect(warnings).toEqual([]);

  for (let i = 0; i < 5; i++) lines.dialFailed(new Error("cluster secret mismatch"));
  expect(warnings).toEqual(["node not connected: cluster secret mismatch"]);
});

test("a relay is reported only when the direct link stays down", () => {
  const { warnings, lines } = connection();
  lines.connected("three");
  expect(warnings).toEqual([]);

  lines.directDialFailed("three");
  lines.directDialFailed("three");
  expect(warnings).toEqual(["node reached through a relay: three"]);
});
