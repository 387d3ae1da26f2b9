/** The tray shows the task queue below every page. Only tasks that run or need attention have a row. */

import { Check, ChevronDown, ChevronUp, CircleAlert, File, RotateCw, X } from "lucide-react";
import { useEffect, useRef, useState, useSyncExternalStore } from "react";
import { background } from "../api/background.ts";
import { splitKey } from "../api/objects.ts";
import { Button, Icon, IconButton, Name } from "../ui/controls.tsx";
import { formatBytes, formatCount, formatDuration, plural } from "../ui/format.ts";
import { useLeaveWarning } from "../ui/listeners.ts";
import { refreshAll, refreshIdle } from "../ui/queries.ts";
import { href } from "../ui/route.ts";
import { useStore } from "../ui/use-store.ts";
import { tasks } from "./queue.ts";
import { abortUpload, interrupted, loadInterrupted } from "./unfinished-uploads.ts";

const FAILURES_SHOWN = 50;
const REFRESH_MS = 5_000;

export function Tray() {
  useStore(tasks.version);
  const isBusy = useSyncExternalStore(tasks.version.subscribe, () => tasks.isBusy);
  const { totals, failed, conflicts } = tasks;
  useEffect(loadInterrupted, []);
  useLeaveWarning(isBusy);

  useEffect(() => {
    if (!isBusy) return;
    const timer = setInterval(refreshIdle, REFRESH_MS);
    return () => clearInterval(timer);
  }, [isBusy]);

  useEffect(() => tasks.version.subscribe(() => tasks.isBusy || refreshAll()), []);
  const isShown = isBusy || totals.uploads > 0 || failed.size + conflicts.size > 0;

  return (
    <>
      <Interrupted />
      {isShown && <Tasks />}
    </>
  );
}

function wordsOfTasks() {
  const areUploads = tasks.totals.uploads === tasks.totals.tasks;
  return areUploads
    ? { noun: "file", doing: "Uploading", done: "Uploaded" }
    : { noun: "task", doing: "Running", done: "Finished" };
}

/** Returns the tray's headline, such as "Uploading 3 files" or "Finished 1 of 2 tasks, 1 failed". */
function headline(isPaused: boolean): string {
  const { isBusy, totals, failed } = tasks;
  const failures = `${formatCount(failed.size)} failed`;
  if (!isBusy && failed.size > 0 && failed.size === totals.tasks) return failures;

  const { noun, doing, done } = wordsOfTasks();
  const running = isPaused ? "Paused:" : doing;
  const finished = totals.doneTasks === totals.tasks ? done : `${done} ${formatCount(totals.doneTasks)} of`;

  const progress = `${isBusy ? running : finished} ${plural(totals.tasks, noun)}`;
  return failed.size > 0 ? `${progress}, ${failures}` : progress;
}

function Tasks() {
  const isPaused = useStore(tasks.isPaused);
  const [isFolded, setFolded] = useState(false);
  const { isBusy, totals, running, failed } = tasks;
  const doneBytes = [...running.keys()].reduce((sum, task) => sum + task.doneBytes, totals.doneBytes);
  const rate = useRate(doneBytes);

  const isComplete = totals.doneTasks === totals.tasks;

  const leftMs = (1000 * (totals.bytes - doneBytes)) / rate;
  const speed = isBusy && rate > 0 ? `, ${formatBytes(rate)}/s, ${formatDuration(leftMs)} left` : "";

  return (
    <section className="tray" aria-label="Tasks">
      <header>
        <h2 aria-live="polite">{headline(isPaused)}</h2>
        {totals.bytes > 0 && (
          <span className="soft optional">{`${formatBytes(doneBytes)} of ${formatBytes(totals.bytes)}${speed}`}</span>
        )}
        <span className="push row">
          {failed.size > 1 && (
            <Button small onClick={() => tasks.retry([...failed.keys()])}>
              Retry all
            </Button>
          )}
          {isBusy && (
            <Button kind="plain" small onClick={() => tasks.isPaused.set(!isPaused)}>
              {isPaused ? "Resume" : "Pause"}
            </Button>
          )}
          <Button kind="plain" small onClick={() => tasks.clear()}>
            {isBusy ? "Cancel all" : "Close"}
          </Button>
          {!isComplete && (
            <IconButton
              icon={isFolded ? ChevronUp : ChevronDown}
              label={isFolded ? "Unfold" : "Fold"}
              onClick={() => setFolded(!isFolded)}
            />
          )}
        </span>
      </header>
      <progress
        className="thin"
        max={totals.bytes + totals.tasks}
        value={doneBytes + totals.doneTasks}
        aria-label="All tasks"
      />
      <Conflicts />
      {!isFolded && !isComplete && <Rows />}
    </section>
  );
}

function Rows() {
  const { running, failed, totals } = tasks;

  return (
    <ul>
      {[...running.keys()].map((task, index) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: a row is a connection, and tasks pass through it
        <li key={index}>
          <Icon of={File} className="quiet" />
          <span className="name">
            <Name>{task.name}</Name>
          </span>
          <progress
            max={task.totalBytes || 1}
            value={task.totalBytes > 0 ? task.doneBytes : undefined}
            aria-label={task.name}
          />
          <span className="soft num">{task.note}</span>
          <IconButton icon={X} label={`Cancel ${task.name}`} onClick={() => tasks.cancel([task])} />
        </li>
      ))}
      {[...failed].slice(0, FAILURES_SHOWN).map(([task, reason], index) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: tasks can have the same name
        <li key={index} className="failed">
          <Icon of={CircleAlert} className="bad" />
          <span className="name">
            <Name>{task.name}</Name>
          </span>
          <span className="bad">{reason}</span>
          <IconButton icon={RotateCw} label={`Retry ${task.name}`} onClick={() => tasks.retry([task])} />
        </li>
      ))}
      {totals.doneTasks > 0 && (
        <li>
          <Icon of={Check} className="ok" />
          <span className="name">{plural(totals.doneTasks, wordsOfTasks().noun)}</span>
          <span />
          <span className="soft num">done</span>
        </li>
      )}
    </ul>
  );
}

/** One question for all files whose names are taken. */
function Conflicts() {
  const all = [...tasks.conflicts];
  if (all[0] === undefined) return null;

  const choose = (choice: "replace" | "keep both") => {
    for (const task of all) task.resolve?.(choice);
    tasks.retry(all);
  };

  return (
    <div className="banner" role="alert">
      <span>
        <Name>{all[0].name}</Name> {all.length === 1 ? "exists" : `and ${plural(all.length - 1, "other file")} exist`}{" "}
        already. Replacing cannot be undone.
      </span>
      <Button small onClick={() => tasks.cancel(all)}>
        Skip
      </Button>
      <Button small onClick={() => choose("keep both")}>
        Keep both
      </Button>
      <Button small onClick={() => choose("replace")}>
        Replace
      </Button>
    </div>
  );
}

function Interrupted() {
  const uploads = useStore(interrupted);
  if (uploads[0] === undefined) return null;

  const [folder, name] = splitKey(uploads[0].key);
  const path = `${uploads[0].bucket}/${folder}`;

  return (
    <div className="banner">
      <span>
        {plural(uploads.length, "upload was", "uploads were")} interrupted. To resume, upload <Name>{name}</Name> to{" "}
        <a href={href(`/buckets/${path}`)}>
          <Name>{path}</Name>
        </a>{" "}
        again.
      </span>
      <Button small onClick={() => background(Promise.all(uploads.map(abortUpload)))}>
        Discard
      </Button>
    </div>
  );
}

/** Returns bytes per second over the last five seconds, or 0 until there is a second of data. */
function useRate(bytes: number): number {
  const samples = useRef<{ ms: number; bytes: number }[]>([]);
  const nowMs = performance.now();
  samples.current = [...samples.current.filter(({ ms }) => nowMs - ms < 5_000), { ms: nowMs, bytes }];
  const [oldest = { ms: nowMs, bytes }] = samples.current;
  return nowMs - oldest.ms < 1_000 ? 0 : ((bytes - oldest.bytes) * 1000) / (nowMs - oldest.ms);
}
