/** The progress of a resize, on the pages Health and Pools. */
import type { ReactNode } from "react";
import type { ResizeFacts } from "#base/observe/status/resize-facts.ts";
import { formatRate } from "../../charts/charts.ts";
import { timeLeft } from "../../charts/progress.ts";
import { Card, Facts, Progress } from "../../ui/card.tsx";
import { formatBytes } from "../../ui/format.ts";

export function ResizeCard({ resize, aside }: { resize: ResizeFacts; aside?: ReactNode }) {
  const { state, from, to, isTurnedBack, delays } = resize;

  return (
    <Card title={isTurnedBack ? "Resize, reverted" : "Resize"} aside={aside}>
      <div className="stack">
        <p>
          From <code>{from.join(" ")}</code> to <code>{to.join(" ")}</code>
        </p>
        {state === "done" ? (
          <p>Done. The old layout is removed at the next stop or start.</p>
        ) : (
          <Moved resize={resize} />
        )}
        {delays.map((delay) => (
          <p key={delay} className={state === "stuck" ? "bad" : "soft"}>
            Waits: {delay}
          </p>
        ))}
      </div>
    </Card>
  );
}

function Moved({ resize: { state, progress } }: { resize: ResizeFacts }) {
  if (progress === null) return <p>Nothing moves yet.</p>;

  const { share, bytes, bytesLeft, bytesPerSecond, secondsLeft } = progress;

  return (
    <div>
      <Progress
        label="Progress of the resize"
        share={share}
        note={state === "stuck" ? "Stuck" : timeLeft(secondsLeft)}
      />
      <Facts
        of={{
          Moved: formatBytes(bytes),
          Left: bytesLeft === null ? null : formatBytes(bytesLeft),
          Speed: formatRate(bytesPerSecond),
        }}
      />
    </div>
  );
}
