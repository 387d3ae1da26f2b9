/** Pools: how full each is, and draining and rebalancing with their progress. */
import { useQuery } from "@tanstack/react-query";
import { Scale } from "lucide-react";
import type { MoveFacts, PoolMoveFacts } from "#base/observe/status/pool-facts.ts";
import { useRights } from "../../api/account.ts";
import { admin } from "../../api/admin.ts";
import { formatRate } from "../../charts/charts.ts";
import { movedShare, timeLeft } from "../../charts/progress.ts";
import { Card, Facts, formatShare, Progress } from "../../ui/card.tsx";
import { Button, Name, Time } from "../../ui/controls.tsx";
import { ConfirmDialog, FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Select } from "../../ui/fields.tsx";
import { formatBytes, formatCount, plural } from "../../ui/format.ts";
import { PageHead } from "../../ui/page.tsx";
import { runChange } from "../../ui/queries.ts";
import { Loaded } from "../../ui/states.tsx";
import { ResizeCard } from "./resize-card.tsx";

const SPEEDS = [1, 10, 50, 100, 200, 500, 1024].map((mebibytes) => mebibytes * 2 ** 20);

/** The usual limits and the current one, from the slowest to none. */
function speedOptions(current: number): [string, string][] {
  const rates = [...new Set([...SPEEDS, current])].filter((rate) => rate > 0).sort((a, b) => a - b);
  return [
    ...rates.map((rate): [string, string] => [String(rate), formatRate(rate).replace(/\.0+ /, " ")]),
    ["0", "None"],
  ];
}

/**
 * Starts a rebalance, and throws if nothing needs to move. The server accepts a rebalance that has nothing to move, and
 * ends it at once. The page would show no trace of it.
 */
async function startRebalance(): Promise<void> {
  await admin("POST", "rebalance/start");

  const { pools } = await readPools();
  if (pools.every(({ rebalance }) => rebalance === null))
    throw new Error("Nothing needs to move: no pool is more than five percentage points fuller than all together.");
}

function readPools() {
  return admin("GET", "pools/moves");
}

export function PoolsPage() {
  const rights = useRights();
  const [dialog, open] = useDialog();

  const query = useQuery({
    queryKey: ["pools"],
    queryFn: readPools,
    refetchInterval: 2_000,
  });

  const { pools = [], bandwidth = 0, resize } = query.data ?? {};
  const isResizing = resize !== undefined;
  const isRebalancing = pools.some(({ rebalance }) => rebalance?.outcome === "running");

  const rebalance = () =>
    open((close) => (
      <FormDialog name="rebalance" title="Rebalance" action="Start" onSubmit={startRebalance} onClose={close}>
        <p>Objects move from fuller pools to emptier ones until all are equally full. Clients are not interrupted.</p>
      </FormDialog>
    ));

  return (
    <>
      <PageHead title="Pools">
        {pools.length > 1 && !isResizing && (
          <Button
            icon={Scale}
            denied={rights.denied("admin:Rebalance")}
            onClick={isRebalancing ? () => runChange(admin("POST", "rebalance/stop")) : rebalance}
          >
            {isRebalancing ? "Stop rebalancing" : "Rebalance"}
          </Button>
        )}
      </PageHead>
      {pools.length > 1 && (
        <div className="tools inline-fields">
          <Select
            label="Speed limit for each set"
            value={String(bandwidth)}
            onChange={(bytes) => runChange(admin("POST", "pools/bandwidth", { query: { bytes } }))}
            options={speedOptions(bandwidth)}
          />
        </div>
      )}
      <Loaded query={query} needs="admin:ServerInfo">
        {() => (
          <div className="page">
            {resize && <ResizeCard resize={resize} />}
            {pools.map((pool) => (
              <Pool key={pool.index} pool={pool} isOnly={pools.length === 1} isResizing={isResizing} />
            ))}
            <p className="quiet">
              To add drives or nodes, restart every node with the new arguments, and the old ones in{" "}
              <code>--resize-from</code>. To add a pool, append its drives to the arguments instead.
            </p>
          </div>
        )}
      </Loaded>
      {dialog}
    </>
  );
}

/** Shows the card of a pool with its actions. A resize gives its own orders, and has its own card. */
function Pool({ pool, isOnly, isResizing }: { pool: PoolMoveFacts; isOnly: boolean; isResizing: boolean }) {
  const { index, argument, state, totalBytes, freeBytes, drain, rebalance } = pool;
  const denied = useRights().denied("admin:Decommission");
  const [dialog, open] = useDialog();

  const name = `pool ${index + 1}`;
  const order = (verb: string) => admin("POST", `pools/${verb}`, { query: { pool: argument } });

  const confirm = () =>
    open((close) => (
      <ConfirmDialog
        name="drain-pool"
        title={`Drain ${name}`}
        action="Drain"
        onSubmit={() => order("decommission")}
        onClose={close}
      >
        <p>
          Everything in <code>{argument}</code> moves to the other pools, and it takes no new objects. Clients are not
          interrupted, and you can stop the drain.
        </p>
      </ConfirmDialog>
    ));

  const isDraining = drain?.outcome === "running";
  const share = 1 - freeBytes / Math.max(1, totalBytes);

  return (
    <Card
      title={`Pool ${index + 1}`}
      note={<code className="quiet">{argument}</code>}
      aside={
        <>
          <span className={isDraining ? "tag gold" : "tag"}>{state}</span>
          {!isOnly && !isResizing && state !== "sealed" && drain?.outcome !== "complete" && (
            <Button small denied={denied} onClick={isDraining ? () => runChange(order("cancel")) : confirm}>
              {isDraining ? "Stop draining" : "Drain"}
            </Button>
          )}
        </>
      }
    >
      <div className="stack">
        {totalBytes > 0 && !(isResizing && isDraining) && (
          <div className="mend-row">
            <b>{formatShare(share)}</b>
            <progress aria-label={`Used space of ${name}`} value={share} />
            <span className="soft">
              {formatBytes(totalBytes - freeBytes)} of {formatBytes(totalBytes)}, with other files
            </span>
          </div>
        )}
        {isDraining && (isResizing ? <Failures move={drain} /> : <Move label={`Drain of ${name}`} move={drain} />)}
        {rebalance?.outcome === "running" && <Move label={`Rebalance of ${name}`} move={rebalance} />}
        {rebalance?.outcome === "complete" && state === "open" && (
          <p>The rebalance has finished: {amountOf(rebalance.versions, rebalance.bytes)} moved to other pools.</p>
        )}
        {drain?.outcome === "complete" && !isResizing && (
          <p>
            This pool is empty: {amountOf(drain.versions, drain.bytes)} moved. Remove it from the command line of every
            node, and restart them.
          </p>
        )}
      </div>
      {dialog}
    </Card>
  );
}

/** Formats an amount of data, such as "1,200 versions (3.10 GiB)". */
function amountOf(versions: number | null, bytes: number): string {
  return versions === null ? formatBytes(bytes) : `${plural(versions, "version")} (${formatBytes(bytes)})`;
}

function Move({ label, move }: { label: string; move: MoveFacts }) {
  const { bytes, bytesLeft, secondsLeft, uploads, failedKeys, obstacle } = move;

  return (
    <div>
      <p className="label">{label}</p>
      <Progress
        label={label}
        share={movedShare(bytes, bytesLeft)}
        note={move.isStuck ? "Stuck" : timeLeft(secondsLeft)}
      />
      <Facts
        of={{
          Moved: amountOf(move.versions, bytes),
          Left: bytesLeft === null ? null : amountOf(move.versionsLeft, bytesLeft),
          Speed: formatRate(move.bytesPerSecond),
          Started: <Time ms={move.startedMs} />,
          "Open uploads to wait for": uploads > 0 && formatCount(uploads),
          "Idle uploads expire": move.uploadsExpireMs !== undefined && new Date(move.uploadsExpireMs).toLocaleString(),
          "Objects to retry": failedKeys > 0 && formatCount(failedKeys),
          Delay: obstacle || null,
        }}
      />
      <Failures move={move} />
    </div>
  );
}

function Failures({ move }: { move: MoveFacts }) {
  return move.failures.map(({ bucket, key, message }) => (
    <p key={`${bucket}/${key}`} className="bad">
      <Name>{`${bucket}/${key}: ${message}`}</Name>
    </p>
  ));
}
