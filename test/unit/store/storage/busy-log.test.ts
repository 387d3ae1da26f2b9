/** A commit log that in-doubt writes have filled. */
import { expect, test } from "bun:test";
import type { CommitResponse } from "#store/storage/drive/drive.ts";
import { keyOf, must, openDrive, put, simulatedDisk, terms } from "../../../sim/one-drive.ts";
import { SimulatedClock, timed } from "../../../support/seeded.ts";

// Two writers may each hold space that the other needs on another drive. A refusal makes a writer roll back and retry.
test("a commit is refused, and does not fail, while in-doubt writes fill the log", async () => {
  const clock = new SimulatedClock();
  const drive = await openDrive(simulatedDisk(1), { clock, warn: () => undefined });
  must(await drive.makeBucket("bucket"));

  let response: CommitResponse = { accepted: true };
  for (let stamp = 1n; response.accepted && stamp < 1_000n; stamp++) {
    const commit = drive.commit(keyOf(`key-${stamp}`), put(stamp, "x", 2_000), terms(stamp));
    const { value } = await timed(clock, commit, 50);
    response = must(value);
  }

  expect(response).toMatchObject({ accepted: false, reason: "stale" });
});
