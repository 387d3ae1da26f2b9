/** The commit protocol that every Drive implementation must follow (docs/internals/protocol.md, steps D1 to D7). */
import { describe, expect, test } from "bun:test";
import {
  type Change,
  type CommitResponse,
  type CommitTerms,
  type Drive,
  type DriveOutcome,
  PRECOMMITTED,
  type Stamp,
} from "#store/storage/drive/drive.ts";
import { LocalDrive } from "#store/storage/local/local-drive.ts";
import { turns } from "../../support/seeded.ts";
import { commit, KEY, marker, NO_CHANGES, put, remove, said, settled, shown, tags, terms } from "./changes.ts";
import { DRIVE_MAKERS, must } from "./drive-makers.ts";

for (const maker of DRIVE_MAKERS) {
  const on = (name: string, body: (drive: Drive, reopen: () => Promise<Drive>) => Promise<void>): void => {
    test(name, async () => {
      using made = await maker.make();
      must(await made.drive.makeBucket("bucket"));
      await body(made.drive, () => made.reopen());
    });
  };

  describe(`the protocol on a ${maker.name}`, () => {
    on("a key that was never written is absent, at stamp 0, settled", async (drive) => {
      expect(must(await drive.read(KEY))).toEqual({ meta: null, stamp: 0n, prev: null, promised: 0n });
    });

    on(
      "an accepted write is visible and in doubt, with the state that it replaced, until it is settled",
      async (drive) => {
        await settled(drive, 10n, "old");
        expect(await commit(drive, put(20n, "new"), 20n)).toBe("accepted");
        expect(await shown(drive)).toEqual({ tags: ["new"], stamp: 20n, prev: ["old"] });
        expect(must(await drive.doubts(null))).toEqual([expect.objectContaining(KEY)]);
        must(await drive.settle(KEY, 20n));
        expect(await shown(drive)).toEqual({ tags: ["new"], stamp: 20n, prev: "settled" });
        expect(must(await drive.doubts(null))).toEqual([]);
      },
    );

    on(
      "what is copied at once equals a read, and is declined for a key that is absent, in doubt or larger than the buffer",
      async (drive) => {
        const { local } = drive;
        if (local === null) return; // it is in another thread or node
        const into = new Uint8Array(new ArrayBuffer(65_536));
        const mayCopy = async (): Promise<void> => {
          const { meta } = must(await drive.read(KEY));
          const bytes = local.copyNow(KEY, into);
          if (bytes > 0) expect(Buffer.from(into.subarray(0, bytes)).equals(meta ?? new Uint8Array(0))).toBe(true);
          const room = new Uint8Array(new ArrayBuffer((meta?.length ?? 1) - 1));
          expect(local.copyNow(KEY, room)).toBeLessThanOrEqual(0);
        };
        expect(local.copyNow(KEY, into)).toBeLessThanOrEqual(0);
        expect(await commit(drive, put(10n, "one"), 10n)).toBe("accepted");
        expect(local.copyNow(KEY, into)).toBeLessThanOrEqual(0);
        must(await drive.settle(KEY, 10n));
        expect(local.copyNow(KEY, into)).toBeGreaterThan(0); // it was just written: it is in memory
        await mayCopy();
        if (drive instanceof LocalDrive) await drive.flush();
        await mayCopy();
        expect(await commit(drive, remove("null"), 20n)).toBe("accepted");
        must(await drive.settle(KEY, 20n));
        expect(local.copyNow(KEY, into)).toBeLessThanOrEqual(0);
      },
    );

    on("a synchronous read equals a normal one: in doubt, settled, absent, and in the tree", async (drive) => {
      const { local } = drive;
      if (local === null) return;
      const isSame = async (): Promise<boolean> => {
        const now = local.readNow(KEY);
        if (now !== null) expect(now).toEqual(must(await drive.read(KEY)));
        return now !== null;
      };
      await isSame();
      await settled(drive, 10n, "one");
      expect(await isSame()).toBe(true); // it was just written: it is in memory
      expect(await commit(drive, put(20n, "two"), 20n)).toBe("accepted");
      expect(await isSame()).toBe(true);
      expect(local.readNow(KEY)?.prev?.stamp).toBe(10n);
      must(await drive.settle(KEY, 20n));
      must(await drive.fence(KEY, 30n));
      expect(await isSame()).toBe(true);
      if (drive instanceof LocalDrive) await drive.flush();
      await isSame();
      expect(await commit(drive, remove("null"), 40n)).toBe("accepted");
      must(await drive.settle(KEY, 40n));
      expect(await isSame()).toBe(true);
    });

    on(
      "a commit that is started synchronously gets its response later, once; a declined one changes nothing",
      async (drive) => {
        const { local } = drive;
        if (local === null) return;
        let told: DriveOutcome<CommitResponse>[] = [];
        const now = async (
          change: Change,
          stamp: Stamp,
          more: Partial<CommitTerms> = {},
          key = KEY,
        ): Promise<string> => {
          const before = await shown(drive);
          const { promise, resolve } = Promise.withResolvers<void>();
          told = [];
          const waiter = {
            onResponded(outcome: DriveOutcome<CommitResponse>): void {
              told.push(outcome);
              resolve();
            },
          };
          if (!local.commitNow(key, change, terms(stamp, more), waiter)) {
            expect(await shown(drive)).toEqual(before);
            return "not taken";
          }
          expect(told).toEqual([]);
          await promise;
          return said(must(told[0] as DriveOutcome<CommitResponse>));
        };
        await settled(drive, 10n, "old");
        expect(await now(put(20n, "new"), 20n)).toBe("accepted");
        expect(await shown(drive)).toEqual({ tags: ["new"], stamp: 20n, prev: ["old"] });
        expect(await now(put(30n, "x"), 30n)).toBe("not taken"); // in doubt
        must(await drive.settle(KEY, 20n));
        expect(await now(put(20n, "x"), 20n)).toBe("not taken"); // done already
        expect(await now(put(15n, "x"), 15n)).toBe("not taken"); // stale
        expect(await now(put(90n, "x"), 90n, { prior: 10n })).toBe("not taken"); // and 90 is not promised
        expect(await now(remove("11111111-2222-4333-8444-555555555555"), 90n)).toBe("not taken");
        expect(await now(put(90n, "x"), 90n, {}, { bucket: "no-such-bucket", path: "k" })).toBe("not taken");
        expect(await now(remove("null"), 40n, { prior: 20n })).toBe("accepted");
        expect(await now(put(50n, "next"), 50n, { settles: [40n] })).toBe("accepted");
        must(await drive.settle(KEY, 50n));
        expect(await shown(drive)).toEqual({ tags: ["next"], stamp: 50n, prev: "settled" });
        expect(told.length).toBe(1);
      },
    );

    on("a commit changes what is there now, whatever was read before", async (drive) => {
      const other = "11111111-2222-4333-8444-555555555555";
      await settled(drive, 10n, "old");
      must(await drive.read(KEY));
      expect(await commit(drive, put(20n, "new", { versionId: other }), 20n)).toBe("accepted");
      must(await drive.settle(KEY, 20n));
      expect(await commit(drive, remove(other), 30n)).toBe("accepted");
      must(await drive.settle(KEY, 30n));
      expect(await shown(drive)).toEqual({ tags: ["old"], stamp: 30n, prev: "settled" });
      must(await drive.read(KEY));
      expect(await commit(drive, remove("null"), 40n)).toBe("accepted");
      expect(await commit(drive, put(50n, "later"), 50n)).toBe("doubt");
      must(await drive.settle(KEY, 40n));
      expect(await commit(drive, remove("null"), 60n)).toBe("missing");
    });

    on("a stamp at or below the stored or promised one is refused, with the higher stamp", async (drive) => {
      await settled(drive, 10n, "old");
      for (const stamp of [9n, 5n])
        expect(must(await drive.commit(KEY, put(stamp, "late"), terms(stamp)))).toEqual({
          accepted: false,
          reason: "stale",
          stamp: 10n,
        });
      expect(must(await drive.fence(KEY, 30n)).promised).toBe(true);
      expect(must(await drive.commit(KEY, put(30n, "late"), terms(30n)))).toEqual({
        accepted: false,
        reason: "stale",
        stamp: 30n,
      });
      expect(await commit(drive, put(31n, "next"), 31n)).toBe("accepted");
    });

    on("nothing is accepted over a write in doubt, unless the commit names it as settled", async (drive) => {
      expect(await commit(drive, put(10n, "one"), 10n)).toBe("accepted");
      expect(await commit(drive, put(20n, "two"), 20n)).toBe("doubt");
      expect(await commit(drive, put(30n, "two"), 30n, { settles: [5n, 7n] })).toBe("doubt");
      expect(await commit(drive, put(40n, "two"), 40n, { settles: [7n, 10n] })).toBe("accepted");
      expect(await shown(drive)).toEqual({ tags: ["two"], stamp: 40n, prev: ["one"] });
    });

    on("a settle of another stamp leaves the write in doubt", async (drive) => {
      await settled(drive, 10n, "old");
      await commit(drive, put(20n, "new"), 20n);
      must(await drive.settle(KEY, 10n));
      must(await drive.settle(KEY, 25n));
      expect(await shown(drive)).toEqual({ tags: ["new"], stamp: 20n, prev: ["old"] });
    });

    on("a prior that does not match is refused, one that matches is accepted", async (drive) => {
      await settled(drive, 10n, "old");
      expect(await commit(drive, put(20n, "new"), 20n, { prior: 9n })).toBe("precondition-failed");
      expect(await commit(drive, put(21n, "new"), 21n, { prior: 10n })).toBe("accepted");
      expect(await commit(drive, put(5n, "n"), 5n, { prior: 0n, key: { bucket: "bucket", path: "other" } })).toBe(
        "accepted",
      );
    });

    for (const [reason, refused] of [
      ["doubt", (drive: Drive) => commit(drive, put(50n, "x"), 50n)],
      ["precondition-failed", (drive: Drive) => commit(drive, put(50n, "x"), 50n, { settles: [20n], prior: 1n })],
      ["missing", (drive: Drive) => commit(drive, remove(crypto.randomUUID()), 50n, { settles: [20n] })],
    ] as const)
      on(`a refusal is permanent: the same stamp is refused again (${reason})`, async (drive) => {
        await commit(drive, put(20n, "first"), 20n);
        expect(await refused(drive)).toBe(reason);
        must(await drive.settle(KEY, 20n));
        expect(await commit(drive, put(50n, "x"), 50n)).toBe("stale");
        expect(await commit(drive, put(49n, "x"), 49n)).toBe("stale");
        expect(await commit(drive, put(51n, "x"), 51n)).toBe("accepted");
      });

    on("a duplicate COMMIT gets its first response, also when it is settled or has a successor", async (drive) => {
      for (let i = 0; i < 2; i++) expect(await commit(drive, put(20n, "one"), 20n)).toBe("accepted");
      must(await drive.settle(KEY, 20n));
      expect(await commit(drive, put(20n, "one"), 20n)).toBe("accepted");
      await settled(drive, 30n, "two");
      expect(await commit(drive, put(20n, "one"), 20n)).toBe("accepted");
      expect(await shown(drive)).toEqual({ tags: ["two"], stamp: 30n, prev: "settled" });
    });

    on("of two concurrent commits one is accepted, and the other finds it in doubt or is stale", async (drive) => {
      const answers = await Promise.all([commit(drive, put(10n, "one"), 10n), commit(drive, put(11n, "two"), 11n)]);
      expect(answers.filter((a) => a === "accepted")).toHaveLength(1);
      const winner = answers[0] === "accepted" ? "one" : "two";
      expect(await tags(drive)).toEqual([winner]);
    });
  });

  describe(`rollback, fence and roll-forward on a ${maker.name}`, () => {
    on("a rollback restores the previous state; the stamp stays refused, a larger one is accepted", async (drive) => {
      await settled(drive, 10n, "old");
      await commit(drive, put(20n, "new"), 20n);
      expect(must(await drive.rollBack(KEY, 20n, 20n))).toBe(true);
      expect(await shown(drive)).toEqual({ tags: ["old"], stamp: 10n, prev: "settled" });
      expect(must(await drive.doubts(null))).toEqual([]);
      expect(await commit(drive, put(20n, "new"), 20n)).toBe("stale");
      expect(await commit(drive, put(21n, "again"), 21n, { prior: 10n })).toBe("accepted");
    });

    on("a resolver's rollback is shown, and ends quick reads, also after the next write", async (drive) => {
      const copyNow = (): number => drive.local?.copyNow(KEY, new Uint8Array(new ArrayBuffer(65_536))) ?? -1;
      const isRestored = async (): Promise<boolean> => must(await drive.read(KEY)).isRestored === true;
      await settled(drive, 10n, "old");
      await commit(drive, put(20n, "by its writer"), 20n);
      must(await drive.rollBack(KEY, 20n, 20n));
      expect(await isRestored()).toBe(false);
      if (drive.local !== null) expect(copyNow()).toBeGreaterThan(0);

      await commit(drive, put(30n, "by a resolver"), 30n);
      must(await drive.fence(KEY, 40n));
      must(await drive.rollBack(KEY, 40n, 30n));
      expect(await isRestored()).toBe(true);
      expect(copyNow()).toBeLessThanOrEqual(0);

      await settled(drive, 50n, "new");
      expect(await isRestored()).toBe(true);
    });

    on("what was settled is not gone, however many writes have followed", async (drive) => {
      for (let stamp = 10n; stamp < 30n; stamp++) await settled(drive, stamp, "x");
      expect(must(await drive.rollBack(KEY, 10n, 10n))).toBe(false);
    });

    on("rolling back a first write leaves nothing, and rolling back a delete brings the key back", async (drive) => {
      await commit(drive, put(20n, "new"), 20n);
      expect(must(await drive.rollBack(KEY, 20n, 20n))).toBe(true);
      expect(must(await drive.readDirectory("bucket", ""))).toEqual([]);
      await settled(drive, 30n, "kept");
      expect(await commit(drive, remove(), 40n)).toBe("accepted");
      expect(await tags(drive)).toBeNull();
      expect(must(await drive.rollBack(KEY, 40n, 40n))).toBe(true);
      expect(await shown(drive)).toEqual({ tags: ["kept"], stamp: 30n, prev: "settled" });
    });

    on("a rollback of a settled write is refused; one of an unknown write reports it as gone", async (drive) => {
      await settled(drive, 10n, "old");
      expect(must(await drive.rollBack(KEY, 10n, 10n))).toBe(false);
      expect(must(await drive.rollBack(KEY, 5n, 5n))).toBe(true);
      expect(await tags(drive)).toEqual(["old"]);
    });

    on("a fence promises once: a lower or equal resolver is refused, and gets the current state", async (drive) => {
      await settled(drive, 10n, "old");
      await commit(drive, put(20n, "new"), 20n);
      const first = must(await drive.fence(KEY, 30n));
      expect([first.promised, first.state.stamp, first.state.promised]).toEqual([true, 20n, 30n]);
      expect(first.state.prev?.stamp).toBe(10n);
      for (const [stamp, promised] of [
        [30n, false],
        [29n, false],
        [31n, true],
      ] as const)
        expect(must(await drive.fence(KEY, stamp)).promised).toBe(promised);
      expect(must(await drive.read(KEY)).promised).toBe(31n);
    });

    on("a fence does not count at or below the last stamp that was accepted, a rolled-back one too", async (drive) => {
      await commit(drive, put(20n, "new"), 20n);
      must(await drive.rollBack(KEY, 20n, 20n));
      expect(must(await drive.fence(KEY, 20n)).promised).toBe(false);
      expect(must(await drive.fence(KEY, 21n)).promised).toBe(true);
    });

    on("the writer's own rollback does nothing once a resolver has fenced; the resolver's does", async (drive) => {
      await settled(drive, 10n, "old");
      await commit(drive, put(20n, "new"), 20n);
      must(await drive.fence(KEY, 30n));
      expect(must(await drive.rollBack(KEY, 20n, 20n))).toBe(false);
      expect(await tags(drive)).toEqual(["new"]);
      must(await drive.fence(KEY, 40n));
      expect(must(await drive.rollBack(KEY, 30n, 20n))).toBe(false);
      expect(must(await drive.rollBack(KEY, 40n, 20n))).toBe(true);
      expect(await tags(drive)).toEqual(["old"]);
    });

    on("a roll-forward is accepted under the newest fence only", async (drive) => {
      await settled(drive, 10n, "old");
      expect(must(await drive.rollForward(KEY, 30n, 20n, put(20n, "new")))).toBe(false);
      must(await drive.fence(KEY, 30n));
      must(await drive.fence(KEY, 40n));
      expect(must(await drive.rollForward(KEY, 30n, 20n, put(20n, "new")))).toBe(false);
      expect(await tags(drive)).toEqual(["old"]);
      expect(must(await drive.rollForward(KEY, 40n, 20n, put(20n, "new")))).toBe(true);
      expect(await shown(drive)).toEqual({ tags: ["new"], stamp: 20n, prev: ["old"] });
      expect(must(await drive.rollForward(KEY, 40n, 20n, put(20n, "new")))).toBe(true); // it has it
    });

    on("the fast quorum, the basis and a precommit under the newest fence survive a restart", async (first, reopen) => {
      await settled(first, 10n, "old");
      must(await first.commit(KEY, put(20n, "new"), { ...terms(20n), fastQuorum: 13, basis: 0xfedc_ba98 }));
      const drive = await reopen();
      must(await drive.fence(KEY, 30n));
      must(await drive.fence(KEY, 40n));
      expect(must(await drive.precommit(KEY, 30n, 20n))).toBe(false);
      expect(must(await drive.precommit(KEY, 40n, 15n))).toBe(false);
      expect(must(await drive.read(KEY)).fastQuorum).toBe(13);
      expect(must(await drive.precommit(KEY, 40n, 20n))).toBe(true);
      const again = await reopen();
      expect(must(await again.read(KEY))).toMatchObject({ fastQuorum: PRECOMMITTED, basis: 0xfedc_ba98 });
      expect(await shown(again)).toEqual({ tags: ["new"], stamp: 20n, prev: ["old"] });
    });

    on("a rollback that comes before its commit refuses that commit, also after a restart", async (drive, reopen) => {
      expect(must(await drive.rollBack(KEY, 20n, 20n))).toBe(true);
      expect(await commit(await reopen(), put(20n, "late"), 20n)).toBe("stale");
    });

    on("a condition that a roll-forward has ended does not hold again after a restart", async (drive, reopen) => {
      if (!(drive instanceof LocalDrive)) return; // only a flush makes a drive forget
      const older = "11111111-2222-4333-8444-555555555555";
      expect(await commit(drive, put(5n, "older", { versionId: older }), 5n)).toBe("accepted");
      must(await drive.settle(KEY, 5n));
      await settled(drive, 10n, "newer");
      const { stamp: prior, promised } = must(await drive.fence(KEY, 30n)).state;

      expect(must(await drive.rollForward(KEY, 30n, 20n, remove(older)))).toBe(true);
      must(await drive.settle(KEY, 20n));
      await drive.flush();

      expect(await commit(await reopen(), put(50n, "late"), 50n, { prior, promised })).toBe("precondition-failed");
    });

    on("a roll-forward is refused after a removal that found nothing", async (drive) => {
      must(await drive.fence(KEY, 30n));
      expect(await commit(drive, remove("null"), 40n)).toBe("missing");
      expect(must(await drive.rollForward(KEY, 30n, 20n, put(20n, "removed")))).toBe(false);
    });

    on(
      "a roll-forward is refused when something was accepted since the fence, even if that was rolled back",
      async (drive) => {
        must(await drive.fence(KEY, 30n));
        await commit(drive, put(35n, "later"), 35n);
        must(await drive.rollBack(KEY, 35n, 35n));
        expect(must(await drive.rollForward(KEY, 30n, 20n, put(20n, "new")))).toBe(false);
        expect(await tags(drive)).toBeNull();
      },
    );

    on("a roll-forward is refused over a newer state and over a write in doubt", async (drive) => {
      await settled(drive, 25n, "newer");
      must(await drive.fence(KEY, 30n));
      expect(must(await drive.rollForward(KEY, 30n, 20n, put(20n, "old")))).toBe(false);
      const other = { bucket: "bucket", path: "other" };
      await commit(drive, put(5n, "doubt"), 5n, { key: other });
      must(await drive.fence(other, 30n));
      expect(must(await drive.rollForward(other, 30n, 20n, put(20n, "new")))).toBe(false);
      expect(await tags(drive, other)).toEqual(["doubt"]);
    });
  });

  describe(`changes on a ${maker.name}`, () => {
    const V1 = "11111111-1111-4111-8111-111111111111";
    const V2 = "22222222-2222-4222-8222-222222222222";

    on("versions are kept beside each other, a put of the same version replaces it", async (drive) => {
      await commit(drive, put(10n, "one", { versionId: V1 }), 10n);
      await commit(drive, put(20n, "two", { versionId: V2 }), 20n, { settles: [10n] });
      await commit(drive, marker(30n, "33333333-3333-4333-8333-333333333333"), 30n, { settles: [20n] });
      expect(await tags(drive)).toEqual(["marker", "two", "one"]);
      await commit(drive, put(40n, "three", { versionId: V1 }), 40n, { settles: [30n] });
      expect(await tags(drive)).toEqual(["three", "marker", "two"]);
    });

    on("delete-version removes that one; the last one takes the key and its empty directories along", async (drive) => {
      await commit(drive, put(10n, "one", { versionId: V1 }), 10n);
      await commit(drive, put(20n, "two", { versionId: V2 }), 20n, { settles: [10n] });
      expect(await commit(drive, remove(V2), 30n, { settles: [20n] })).toBe("accepted");
      expect(await tags(drive)).toEqual(["one"]);
      expect(await commit(drive, remove(V2), 40n, { settles: [30n] })).toBe("missing");
      expect(await commit(drive, remove(V1), 50n, { settles: [30n] })).toBe("accepted");
      must(await drive.settle(KEY, 50n));
      expect(await tags(drive)).toBeNull();
      expect(must(await drive.readDirectory("bucket", ""))).toEqual([]);
    });

    on("a delete leaves the keys beside and below it alone", async (drive) => {
      const below = { bucket: "bucket", path: "a/key/below" };
      const beside = { bucket: "bucket", path: "a/beside" };
      await settled(drive, 10n, "x");
      await settled(drive, 11n, "below", below);
      await settled(drive, 12n, "beside", beside);
      await commit(drive, remove(), 20n);
      must(await drive.settle(KEY, 20n));
      expect(await tags(drive)).toBeNull();
      expect([await tags(drive, below), await tags(drive, beside)]).toEqual([["below"], ["beside"]]);
    });

    on(
      "patch sets and removes metadata of one version and leaves its time; an unknown one is missing",
      async (drive) => {
        await commit(drive, put(10n, "one", { versionId: V1 }), 10n);
        const metaUsr = new Map([["tag", "patched"]]);
        const patch = {
          kind: "patch",
          versionId: V1,
          writeStamp: 10n,
          metaUsr,
          metaSys: new Map<string, Uint8Array | null>(),
        } as const;
        expect(await commit(drive, patch, 20n, { settles: [10n] })).toBe("accepted");
        expect(await shown(drive)).toEqual({ tags: ["patched"], stamp: 20n, prev: ["one"] });
        expect(must(await drive.rollBack(KEY, 20n, 20n))).toBe(true);
        expect(await tags(drive)).toEqual(["one"]);
        expect(
          await commit(
            drive,
            { kind: "patch", versionId: V2, writeStamp: 10n, metaUsr: NO_CHANGES, metaSys: new Map() },
            30n,
          ),
        ).toBe("missing");
      },
    );

    on("a patch of several versions changes all of them, or none", async (drive) => {
      await commit(drive, put(10n, "one", { versionId: V1 }), 10n);
      await commit(drive, put(20n, "two", { versionId: V2 }), 20n, { settles: [10n] });
      const patch = (versionId: string, writeStamp: bigint, tag: string) =>
        ({ kind: "patch", versionId, writeStamp, metaUsr: new Map([["tag", tag]]), metaSys: new Map() }) as const;
      const both = (writeStamp: bigint) =>
        ({ kind: "patch-versions", patches: [patch(V1, 10n, "a"), patch(V2, writeStamp, "b")] }) as const;
      expect(await commit(drive, both(19n), 30n, { settles: [20n] })).toBe("missing");
      expect(await tags(drive)).toEqual(["two", "one"]);
      expect(await commit(drive, both(20n), 40n)).toBe("accepted");
      expect(await shown(drive)).toEqual({ tags: ["b", "a"], stamp: 40n, prev: ["two", "one"] });
    });

    on("replace sets the whole key to its state on another drive", async (drive) => {
      await settled(drive, 10n, "stale");
      const elsewhere = must(await drive.read(KEY)).meta as Uint8Array;
      await commit(drive, put(20n, "fresh"), 20n);
      must(await drive.settle(KEY, 20n));
      const replace = { kind: "replace", meta: elsewhere, op: "no-op", dataDirs: [] } as const;
      expect(await commit(drive, replace, 30n, { prior: 20n })).toBe("accepted");
      must(await drive.settle(KEY, 30n));
      expect(await tags(drive)).toEqual(["stale"]);
    });

    on("what was settled is there after a restart, and what is in doubt still is", async (drive, reopen) => {
      await settled(drive, 10n, "old");
      await settled(drive, 10n, "other", { bucket: "bucket", path: "other" });
      await commit(drive, put(20n, "new"), 20n);
      const again = await reopen();
      expect(await shown(again)).toEqual({ tags: ["new"], stamp: 20n, prev: ["old"] });
      expect(await tags(again, { bucket: "bucket", path: "other" })).toEqual(["other"]);
      must(await again.fence(KEY, 30n));
      expect(must(await again.rollBack(KEY, 30n, 20n))).toBe(true);
      expect(await tags(again)).toEqual(["old"]);
      expect(await tags(await reopen())).toEqual(["old"]);
    });

    on("a delete in doubt is in doubt after a restart, and can be rolled back or settled", async (drive, reopen) => {
      await settled(drive, 10n, "old");
      await commit(drive, remove(), 20n);
      const again = await reopen();
      expect(must(await again.doubts(null))).toEqual([expect.objectContaining(KEY)]);
      must(await again.fence(KEY, 30n));
      expect(must(await again.rollBack(KEY, 30n, 20n))).toBe(true);
      expect(await tags(again)).toEqual(["old"]);
    });

    on(
      "a read at the same time as a commit shows one whole state: no old bytes at a new stamp, nothing settled too early",
      async (drive) => {
        let last = 10n;
        let named = 10n; // a settle was requested up to here
        await settled(drive, last, "s10");
        const seen: string[] = [];
        let writing = true;
        const reader = async (): Promise<void> => {
          while (writing) {
            await turns(); // a drive may respond from memory: yield to other tasks
            const { tags: now, stamp, prev } = await shown(drive);
            const early = prev === "settled" && stamp > named;
            if (early || now?.[0] !== `s${stamp}` || (prev !== "settled" && prev?.[0] === now[0]))
              seen.push(`${now} at ${stamp}, prev ${prev}`);
          }
        };
        const readers = [reader(), reader()];
        for (let stamp = 11n; stamp < 31n; stamp++) {
          named = last;
          expect(await commit(drive, put(stamp, `s${stamp}`), stamp, { settles: [last] })).toBe("accepted");
          last = stamp;
        }
        writing = false;
        await Promise.all(readers);
        expect(seen).toEqual([]);
      },
    );
  });
}
