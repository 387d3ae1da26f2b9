/** A count that may take long: it shows its running totals, can be stopped, and ends with its component. */
import { useEffect, useEffectEvent, useState } from "react";
import { background } from "../../api/background.ts";

type Outcome = { state: "running" | "done" | "stopped" } | { state: "failed"; error: unknown };

export type Counting<T> = Outcome & {
  /** The last totals, or undefined before the first ones. */
  readonly latest: T | undefined;
  readonly stop: () => void;
  readonly restart: () => void;
};

/**
 * Starts `count` at once, and returns its state and latest totals. It is no query, because every change in the console
 * would start a query from the beginning.
 */
export function useCounting<T>(count: (signal: AbortSignal) => AsyncIterable<T>): Counting<T> {
  const [outcome, setOutcome] = useState<Outcome>({ state: "running" });
  const [latest, setLatest] = useState<T>();
  const [round, setRound] = useState(() => new AbortController());
  const startCount = useEffectEvent(count);

  useEffect(() => {
    const { signal } = round;

    const run = async () => {
      try {
        for await (const totals of startCount(signal)) {
          signal.throwIfAborted();
          setLatest(totals);
        }
        if (!signal.aborted) setOutcome({ state: "done" });
      } catch (error) {
        if (!signal.aborted) setOutcome({ state: "failed", error });
      }
    };

    background(run());
    return () => round.abort();
  }, [round]);

  const stop = () => {
    round.abort();
    setOutcome((old) => (old.state === "running" ? { state: "stopped" } : old));
  };

  const restart = () => {
    setOutcome({ state: "running" });
    setLatest(undefined);
    setRound(new AbortController());
  };

  return { ...outcome, latest, stop, restart };
}
