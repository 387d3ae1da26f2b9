/** A node dies during a commit, which leaves a version on just k drives. Nothing may take that for a durable one. */
import { describe, expect, spyOn, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { bad } from "#base/core/fan-out.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { Errno } from "#base/sys/disk.ts";
import { moveKey } from "#store/erasure/move/move-key.ts";
import { rewriteVersion } from "#store/erasure/move/rewrite-version.ts";
import { markKey } from "#store/erasure/pools/mark-key.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { StoredVersion, VersionReader } from "#store/erasure/store.ts";
import { type Drive, DriveError } from "#store/storage/drive/drive.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { deleteKey, getBytes, putBytes, tagKey, tagOf } from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const SHAPE = { nodes: 4, drivesEach: 2, parity: 2, inlineBytesMax: 4096, hasMaintenance: false, tellsSilence: true };
const TWO_POOLS = { drivesEach: 4, pools: 2 };
const BODIES = { inline: Buffer.alloc(900, "small"), files: Buffer.alloc(60_000, "large") };
const KEY = { bucket: "bucket", path: "k" };

class Scene {
  readonly pools: Pools;
  readonly source: ErasureSet;
  readonly target: ErasureSet;

  private constructor(readonly all: SimulatedCluster) {
    this.pools = all.store(1).pools;
    this.source = this.pools.activeSets[0] as ErasureSet;
    this.target = this.pools.activeSets.at(-1) as ErasureSet;
  }

  static async start(body: Buffer, shape = {}): Promise<Scene> {
    const at = new Scene(await SimulatedCluster.start(loadCodec(), 1, { ...SHAPE, ...shape }));
    await at.run(Promise.all(at.all.nodes.map((node) => node.rest())));

    at.pools.chooser.choose = () => Promise.resolve(at.source);
    await at.run(putBytes(at.pools, "k", body));
    at.pools.chooser.choose = () => Promise.resolve(at.target);
    return at;
  }

  /** Also lets the background work end. An error becomes its text. */
  async run<T>(work: Promise<T>): Promise<T | string> {
    const result = await this.all.time.finish(work.catch(String));
    await this.all.time.pass(3_000);
    return result;
  }

  killDuringCommit(nodes: readonly number[]): void {
    const drive = this.target.drives.at(-1) as Drive;
    const commit = drive.commit.bind(drive);
    drive.commit = (...call) => {
      drive.commit = commit;
      const response = commit(...call);
      for (const node of nodes) this.all.node(node).kill();
      return response;
    };
  }

  move(): Promise<number | string> {
    return this.run(moveKey(this.pools, KEY, this.source, { pace: () => Promise.resolve() }));
  }

  ensureDurable(version: StoredVersion): Promise<unknown> {
    return this.run(this.pools.ensureDurable("bucket", "k", version));
  }

  /** Nobody adds parity to the copy, as if the mover had died too. */
  async leaveThinCopy(): Promise<void> {
    spyOn(this.target.underreplicated, "emit").mockImplementationOnce(() => undefined);
    this.killDuringCommit([4]);
    expect(await this.move()).toContain("too few spare shards");
  }

  /** Of a drive that node 2 has in the target. */
  get driveRoot(): string {
    const endpoint = this.all.layouts.at(-1)?.endpoints.find((one) => one.includes("n2")) ?? "";
    return endpoint.slice(endpoint.lastIndexOf("/"));
  }

  async readWithoutDrive(): Promise<Buffer | string | null> {
    this.all.node(2).disk.fail({ prefix: this.driveRoot, effect: Errno.EIO });
    return await this.run(getBytes(this.pools, "k"));
  }

  async versionsByPool(): Promise<number[]> {
    const { pools } = await this.all.time.finish(this.pools.locate(KEY));
    return pools.map(({ reading }) => reading.merged.versions.length);
  }
}

describe.each(Object.entries(BODIES))("%s", (_, body) => {
  test("a mover's copy gets more parity", async () => {
    const at = await Scene.start(body, TWO_POOLS);
    at.killDuringCommit([4]);
    expect(await at.move()).toContain("too few spare shards");

    await at.run(at.all.node(4).start());
    expect(await at.readWithoutDrive()).toEqual(body);
  });

  test("a PUT whose own re-encoding fails gets more parity", async () => {
    const at = await Scene.start(Buffer.from("old"));
    const commitLocked = at.pools.commitLocked.bind(at.pools);
    spyOn(at.pools, "commitLocked")
      .mockImplementationOnce(commitLocked)
      .mockImplementationOnce(() => Promise.reject(new QuorumError("ReadQuorum", "a short outage")));
    at.killDuringCommit([4]);
    expect(await at.run(putBytes(at.pools, "k", body))).toContain("too few spare shards");

    await at.run(at.all.node(4).start());
    expect(await at.readWithoutDrive()).toEqual(body);
  });

  test("a version that comes back from a tier gets more parity", async () => {
    const at = await Scene.start(body);
    const stream: VersionReader["stream"] = (sink, from, length) => sink.write(body.subarray(from, from + length));
    const rewrite = { bucket: "bucket", key: "k", versionId: "null", data: { stream }, edit: () => true };
    at.killDuringCommit([4]);
    expect(await at.run(rewriteVersion(at.pools, rewrite))).toContain("too few spare shards");

    await at.run(at.all.node(4).start());
    expect(await at.readWithoutDrive()).toEqual(body);
  });

  test("only a DELETE drops the source of a copy without spare shards", async () => {
    const at = await Scene.start(body, TWO_POOLS);
    await at.leaveThinCopy();

    expect(await at.run(markKey(at.pools, KEY, true))).toContain("6 of 7 needed drives");
    expect(await at.move()).toContain("6 of 7 needed drives");
    expect(await at.versionsByPool()).toEqual([1, 1]);

    await at.run(deleteKey(at.pools, "k"));
    expect(await at.versionsByPool()).toEqual([0, 0]);
  });

  test("a copy that was lost is made again from its source, and keeps its tags", async () => {
    const at = await Scene.start(body, TWO_POOLS);
    await at.leaveThinCopy();
    await at.run(tagKey(at.pools, "k", "kept=yes"));
    await at.run(at.all.node(4).start());

    const drive = at.target.drives[0] as Drive;
    const stamp = at.target.resources.stamps.above(0n);
    await at.run(drive.commit(KEY, { kind: "delete-version", versionId: "null" }, { stamp, prior: null, settles: [] }));
    await at.run(drive.settle(KEY, stamp));
    const healed = await at.run(healKey(at.target, KEY, at.pools.locks, { deep: false }));
    expect(healed).toMatchObject({ lost: [{ versionId: "null" }] });

    expect(await at.move()).toBeNumber();
    expect(await at.versionsByPool()).toEqual([0, 1]);
    expect(await at.run(tagOf(at.pools, "k"))).toBe("kept=yes");
    expect(await at.readWithoutDrive()).toEqual(body);
  });
});

test("a completed upload is durable only once it has spare shards", async () => {
  const at = await Scene.start(BODIES.inline, { nodes: 5, drivesEach: 1 });
  const upload = { key: "k", id: await at.run(beginUpload(at.pools, "k")) };
  for (const number of [1, 2]) await at.run(sendPart(at.pools, upload, number, BODIES.files));

  at.killDuringCommit([4, 5]);
  expect(await at.run(completeUpload(at.pools, upload))).toContain("too few spare shards");
  const version = (await at.run(at.pools.completedVersion("bucket", "k", upload.id))) as StoredVersion;
  expect(await at.ensureDurable(version)).toContain("3 of 4 needed drives");

  for (const node of [4, 5]) await at.run(at.all.node(node).start());
  spyOn(at.target.drives[4] as Drive, "commit").mockResolvedValue(bad(new DriveError("NoSpace", "full")));
  expect(await at.ensureDurable(version)).toBeUndefined();
  expect(await at.readWithoutDrive()).toEqual(Buffer.concat([BODIES.files, BODIES.files]));
});

test("an inline version that cannot be decoded is refused, and fails no assertion", async () => {
  const at = await Scene.start(BODIES.inline);
  at.all.node(4).kill();
  const version = (await at.run(at.pools.readVersion("bucket", "k"))) as StoredVersion;

  using _ = spyOn(XlMeta.prototype, "inlineData").mockReturnValue(Buffer.from("rotten"));
  expect(await at.ensureDurable(version)).toContain("0 of 7 needed drives");
});

test("the shards of another write of the same id do not count", async () => {
  const at = await Scene.start(BODIES.files);
  const version = (await at.run(at.pools.readVersion("bucket", "k"))) as StoredVersion;
  expect(await at.ensureDurable(version)).toBeUndefined();

  await at.run(putBytes(at.pools, "k", BODIES.inline));
  expect(await at.ensureDurable(version)).toContain("replaced or removed");
});
