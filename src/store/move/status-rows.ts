/** What `sherd status` shows of drains and rebalances. */
import type { PoolMoveFacts } from "#base/observe/status/pool-facts.ts";
import type { StatusFacts } from "#base/observe/status/status-summary.ts";

export function runningMoves(pool: PoolMoveFacts): StatusFacts["moves"] {
  return (["drain", "rebalance"] as const).flatMap((kind) => {
    const move = pool[kind];
    if (move?.outcome !== "running") return [];
    const { bytes, bytesLeft, bytesPerSecond, secondsLeft, isStuck } = move;
    // Other obstacles may name a key, which not everybody who sees the status may list.
    const obstacle = move.awaitsSet === true ? move.obstacle : undefined;
    return [{ pool: pool.index, kind, bytes, bytesLeft, bytesPerSecond, secondsLeft, isStuck, obstacle }];
  });
}
