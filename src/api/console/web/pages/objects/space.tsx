/** The size of folders, and the figures that the tab Space shares with it. */

import { useRights } from "../../api/account.ts";
import { type Amount, sizeOf } from "../../api/space.ts";
import { Button } from "../../ui/controls.tsx";
import { Dialog } from "../../ui/dialog.tsx";
import { formatBytes, plural } from "../../ui/format.ts";
import { Failure } from "../../ui/states.tsx";
import type { SubjectDialogProps } from "./object-dialogs.tsx";
import { type Counting, useCounting } from "./use-counting.ts";

/** One total. Until its count has ended, it is a lower bound. */
export function Figure(props: { label: string; noun: string; amount: Amount | undefined; isFinal: boolean }) {
  const { label, noun, amount, isFinal } = props;
  const bound = isFinal ? "" : "at least ";

  return (
    <div>
      <dt>{label}</dt>
      <dd className="figure">{amount === undefined || Number.isNaN(amount.bytes) ? "–" : formatBytes(amount.bytes)}</dd>
      {amount && <dd className="soft">{bound + plural(amount.count, noun)}</dd>}
    </div>
  );
}

/** Shows whether counts still run, with the button that stops or repeats them. */
export function CountingState({ of }: { of: readonly Counting<unknown>[] }) {
  const isRunning = of.some(({ state }) => state === "running");
  const isStopped = of.some(({ state }) => state === "stopped");

  const toggle = () => {
    for (const counting of of) {
      if (isRunning) counting.stop();
      else counting.restart();
    }
  };

  return (
    <>
      <span className="soft" role="status">
        {isRunning ? "Counting…" : isStopped && "Stopped before the end."}
      </span>
      <Button onClick={toggle}>{isRunning ? "Stop" : "Count again"}</Button>
    </>
  );
}

export function SizeDialog({ bucket, entries, what, onClose }: SubjectDialogProps) {
  const rights = useRights();
  // The old versions of single files are not listed, so a figure for a mixed selection would be too low.
  const hasVersions = entries.every(({ kind, key }) => kind === "folder" && rights.mayListVersions(bucket, key));

  const counting = useCounting((signal) => sizeOf(bucket, entries, hasVersions ? "all versions" : "current", signal));
  const { latest } = counting;
  const isFinal = counting.state === "done";

  return (
    <Dialog title={`Size of ${what}`} onClose={onClose}>
      <dl className="facts figures">
        <Figure label="Current files" noun="file" amount={latest?.files} isFinal={isFinal} />
        {hasVersions && <Figure label="Old versions" noun="version" amount={latest?.oldVersions} isFinal={isFinal} />}
      </dl>
      {counting.state === "failed" && <Failure error={counting.error} needs={`s3:ListBucket on ${bucket}`} />}
      <footer>
        <CountingState of={[counting]} />
      </footer>
    </Dialog>
  );
}
