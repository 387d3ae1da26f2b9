/** MovePacer on a clock that advances between any two readings, as a real clock does on a busy machine. */
import { expect, test } from "bun:test";
import { type Clock, realClock } from "#base/sys/clock.ts";
import { KeyPacer, MovePacer } from "#store/move/move-pacer.ts";

/** At this limit, each byte costs a millisecond. */
const BYTES_PER_SECOND = 1_000;

/** Returns a pacer whose node serves a client, and the list of the pacer's sleeps in ms. */
function pacerWithGaps(gapMs: number): { pacer: MovePacer; clock: Clock; sleepsMs: readonly number[] } {
  const sleepsMs: number[] = [];
  let nowMs = 0;
  const clock: Clock = {
    ...realClock(),
    elapsedMs() {
      nowMs += gapMs;
      return nowMs;
    },
    sleep(ms) {
      sleepsMs.push(ms);
      nowMs += ms;
      return Promise.resolve();
    },
  };

  const load = { inFlight: 1, begun: 1 };
  const keyPacer = new KeyPacer({ clock, load, eventLoopLag: () => 0, threadCpuMs: () => 0 });
  const pacer = new MovePacer({ clock, keyPacer, bytesPerSecond: () => BYTES_PER_SECOND });
  return { pacer, clock, sleepsMs };
}

test.each([0, 0.5, 3, 40])(
  "a move keeps its limit and never sleeps a negative time, with gaps of %d ms",
  async (gapMs) => {
    const { signal } = new AbortController();
    const burstBytes = 5;

    for (let bytes = 1; bytes <= 2_500; bytes++) {
      const { pacer, clock, sleepsMs } = pacerWithGaps(gapMs);
      await pacer.take(bytes, signal);

      expect(sleepsMs.filter((ms) => ms < 0)).toEqual([]);
      expect(clock.elapsedMs()).toBeGreaterThanOrEqual(bytes - burstBytes);
    }
  },
);
