/** The status of a target that has had no event yet. */
import { expect, test } from "bun:test";
import { Emitter } from "../../../src/core/emitter.ts";
import { Delivery, type DeliveryDeps } from "../../../src/events/delivery.ts";
import type { Journal } from "../../../src/events/journal.ts";
import { TargetLink } from "../../../src/events/target-link.ts";
import { createLog } from "../../../src/observe/log.ts";
import { SimulatedClock } from "../../sim/seeded.ts";

test("a target that is down at the start is offline until it accepts a connection", async () => {
  const clock = new SimulatedClock();
  const log = createLog({ json: true, quiet: false, clock, write: () => undefined });
  const journal = { segments: [], appended: new Emitter() } as unknown as Journal;
  const delivery = new Delivery("t:webhook", journal, { clock, log } as unknown as DeliveryDeps);
  const target = { isUp: false, connections: 0 };
  const connect = () => {
    if (!target.isUp) return Promise.reject(new Error("refused"));
    target.connections++;
    return Promise.resolve({ send: () => Promise.resolve() });
  };
  delivery.connectTo(new TargetLink(connect, clock));
  delivery.start();
  await clock.advance(60_000);
  expect(delivery.failure).toBe("refused");
  target.isUp = true;
  await clock.advance(60_000);
  expect([delivery.failure, target.connections]).toEqual([null, 1]);
});
