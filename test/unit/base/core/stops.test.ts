/** The order in which a server's stops run. */
import { expect, test } from "bun:test";
import { Stops } from "#base/core/stops.ts";

test("a stage begins when the one before has ended, and its stops run concurrently", async () => {
  const stops = new Stops();
  const seen: string[] = [];
  const secondHasBegun = Promise.withResolvers<void>();

  stops.add("store", (cause) => void seen.push(`store, for a ${cause}`));
  stops.add("targets", async () => {
    await secondHasBegun.promise;
    seen.push("targets");
  });
  stops.add("targets", () => secondHasBegun.resolve());
  stops.add("drain", () => void seen.push("drain"));
  await stops.run("shutdown");

  expect(seen).toEqual(["drain", "targets", "store, for a shutdown"]);
});

test("the store is not closed under jobs that could not be stopped", async () => {
  const stops = new Stops();
  let isClosed = false;
  stops.add("jobs", () => Promise.reject(new Error("still running")));
  stops.add("store", () => {
    isClosed = true;
  });

  await expect(stops.run("shutdown")).rejects.toThrow("still running");
  expect(isClosed).toBe(false);
});
