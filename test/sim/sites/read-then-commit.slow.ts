/**
 * Requests that read a version, stage new content, and commit only if the version is unchanged. Background work between
 * the read and the commit must not make such a request fail. A change by another client must.
 */
import { afterAll, beforeAll, describe, expect, spyOn, test } from "bun:test";
import { present } from "#base/core/assert.ts";
import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { messageOf } from "#base/core/message-of.ts";
import { BuiltinKms } from "#domain/kms/builtin-kms.ts";
import { resealObjectKey } from "#domain/object/context/object-key.ts";
import { remoteDataOf, restoredUntilMs } from "#domain/object/context/remote-data.ts";
import type { Encryption } from "#domain/object/context/types.ts";
import { patchVersion } from "#domain/object/patch-version.ts";
import { CONFIG_PLACE, readTiers, writeTiers } from "#features/tiers/tier-config.ts";
import { moveKey } from "#store/erasure/move/move-key.ts";
import { markKey } from "#store/erasure/pools/mark-key.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { type Deployment, TIER } from "./deployment.ts";
import { BUCKET, CREDENTIALS } from "./site.ts";
import { World } from "./world.ts";

type Headers = Record<string, string>;
/** Something that happens to a key. */
type Step = (key: string) => Promise<unknown>;

interface Interference {
  /** The headers of the PUT that creates the object. */
  readonly headers?: Headers;
  /** Runs before the request is sent. */
  readonly prepare?: Step;
  /** Runs while the request is paused. */
  readonly run: Step;
}

const FOUR_NODES = { nodes: 4, drivesEach: 2, pools: 2, parity: 2 };
const CLUSTERS = [
  { name: "one node", shape: { drivesEach: 4, pools: 2 }, downNodes: [] },
  { name: "four nodes with one down", shape: FOUR_NODES, downNodes: [4] },
  ...(IS_LONG ? [{ name: "four nodes", shape: FOUR_NODES, downNodes: [] }] : []),
];
/** The request has read the version's metadata at both pauses, and its content only at the second. */
const PAUSES = ["before staging", "after staging"] as const;
const INLINE = "inline";
const IN_FILES = "in files".repeat(2_000);
const SSE_S3 = { "x-amz-server-side-encryption": "AES256" };
const SSE_KMS = { "x-amz-server-side-encryption": "aws:kms" };
const CONFLICT = "409 ConditionalRequestConflict";
const WAIT_MS_MAX = 300_000;

let world: World;
let site: Deployment;
let keyCount = 0;

const BACKGROUND_WORK: Record<string, Interference> = {
  "a move to the other pool": { run: move },
  "a move back to the first pool": { prepare: move, run: move },
  "a new pool mark": { prepare: move, run: mark },
  "a re-encoding": { run: reencode },
  "a key rotation": { headers: SSE_S3, run: (key) => rotate(key, { kind: "SSE-S3" }) },
  "a transition": { run: transition },
  "a restore": { prepare: transition, run: restore },
};

const CLIENT_CHANGES: Record<string, Interference> = {
  "other content of the same size": { run: (key) => site.put(key, INLINE.toUpperCase()) },
  "the same content again": { run: (key) => site.put(key, INLINE) },
  "new tags": { run: (key) => site.tag(key, "null", "new") },
  "removed tags": { headers: { "x-amz-tagging": "t=old" }, run: (key) => site.tag(key, "null", "") },
  "a new ACL": { run: (key) => site.call("PUT", key, { query: { acl: "" }, headers: { "x-amz-acl": "public-read" } }) },
  "a new KMS context": {
    headers: SSE_KMS,
    run: (key) => rotate(key, { kind: "SSE-KMS", keyId: "key", context: btoa('{"a":"b"}') }),
  },
};

describe.each(CLUSTERS)("$name", ({ shape, downNodes }) => {
  beforeAll(async () => {
    world = new World();
    site = await world.add("site", shape);
    const kms = BuiltinKms.parse(`key:${Buffer.alloc(32).toBase64()}`, site.cluster);
    for (const { objects } of site.running) Object.assign(objects.transforms, { kms });

    await site.call("PUT", "", { headers: { "x-amz-object-ownership": "ObjectWriter" } });
    await site.addTier();
    for (const node of downNodes) site.cluster.node(node).kill();
  });
  afterAll(() => world.end());

  test.each(Object.entries(BACKGROUND_WORK))("an append succeeds during %s", async (_, work) => {
    for (const pause of PAUSES) {
      for (const content of [INLINE, IN_FILES]) {
        const key = await newObject(content, work.headers);
        await work.prepare?.(key);

        const outcome = await interleave(key, () => append(key, content.length), work.run, pause);
        expect(outcome, `${content.length} bytes, ${pause}`).toBe("200");
        expect(await site.read(key)).toBe(`${content}+`);
      }
    }
  });

  test("an append succeeds at any step of a concurrent move", async () => {
    const measured = await newObject(IN_FILES);
    const startedMs = world.time.now;
    await move(measured);
    const moveMs = world.time.now - startedMs;

    const steps = IS_LONG ? 40 : 4;
    for (let step = 0; step < steps; step++) {
      const key = await newObject(IN_FILES);
      const appending = world.network.sleep((moveMs * step) / steps).then(() => append(key, IN_FILES.length));
      await site.do(startMove(BUCKET, key));

      expect(await site.do(appending), `step ${step}`).toBe("200");
      expect(await site.read(key)).toBe(`${IN_FILES}+`);
    }
  });

  test.each(Object.entries(CLIENT_CHANGES))("an append is refused after %s and a move", async (_, change) => {
    const key = await newObject(INLINE, change.headers);
    const changeAndMove = () => change.run(key).then(() => move(key));

    expect(await interleave(key, () => append(key, INLINE.length), changeAndMove)).toContain(CONFLICT);
    expect(await site.read(key)).toHaveLength(INLINE.length);
  });

  test("an append at offset 0 is refused if an empty object is created or deleted", async () => {
    const create: Step = (key) => site.put(key);
    const remove: Step = (key) => site.delete(key);
    for (const change of [create, remove]) {
      expect(await interleave("empty", () => append("empty", 0), change)).toContain(CONFLICT);
    }
  });

  test.each([...PAUSES])("a conditional PUT and a copy in place succeed during a move %s", async (pause) => {
    const key = await newObject(IN_FILES, SSE_S3);
    const { headers } = await site.call("HEAD", key);
    const condition = { "if-match": headers.get("etag") ?? "", ...SSE_S3 };
    const source = { "x-amz-copy-source": `/${BUCKET}/${key}` };

    expect(await interleave(key, () => put(key, "", { ...condition, ...source }), move, pause)).toBe("200");
    expect(await interleave(key, () => put(key, "new", condition), move, pause)).toBe("200");
    expect(await site.read(key)).toBe("new");
  });

  test("a change of the tier configuration succeeds after a move, and is refused after another change", async () => {
    const { objects } = site.server;
    const seen = await site.do(readTiers(objects));
    const write = () => site.do(writeTiers(objects, seen, () => undefined));

    expect(await site.do(startMove(CONFIG_PLACE.bucket, CONFIG_PLACE.key))).toBeGreaterThan(0);
    await write();
    expect(await write().catch(messageOf)).toBe("the tiers were changed meanwhile");
  });

  describe("with versioning", () => {
    beforeAll(async () => {
      const enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
      await site.putXml("", { versioning: "" }, enabled);
    });

    test.each([
      ["moved", move],
      ["expired", expireMarker],
    ])("an append at offset 0 succeeds while the delete marker is %s", async (key, work) => {
      const versionId = await site.put(key);
      await site.delete(key);
      await site.delete(key, versionId);

      expect(await interleave(key, () => append(key, 0), work)).toBe("200");
      expect(await site.read(key)).toBe("+");
    });

    test("an append succeeds while the version is replicated", async () => {
      const target = await world.addWithBucket("target");
      await site.replicateTo(target, { enables: [] });
      world.cut(site, target);
      const versionId = await site.put("sent", INLINE);

      const replicate = async (): Promise<void> => {
        world.network.mendAll();
        await advanceTimeUntil(async () => (await site.status("sent", versionId)) === "COMPLETED");
      };
      expect(await interleave("sent", () => append("sent", INLINE.length), replicate)).toBe("200");
      await advanceTimeUntil(async () => (await target.read("sent")) === `${INLINE}+`);
    });
  });
});

// ---- requests

/** Creates an object under a new key, and returns the key. */
async function newObject(content: string, headers: Headers = {}): Promise<string> {
  keyCount++;
  const key = `${keyCount}.object`;
  await site.put(key, content, headers);
  return key;
}

/** Sends a PUT without advancing the time. Returns "200" or the error message. */
function put(key: string, content: string, headers: Headers): Promise<string> {
  const request = { method: "PUT", bucket: BUCKET, key, headers, body: Buffer.from(content) } as const;
  const response = site.clientOf(CREDENTIALS).call({ ...request, timeoutMs: WAIT_MS_MAX });
  return response.then(({ status }) => String(status), messageOf);
}

function append(key: string, offset: number): Promise<string> {
  return put(key, "+", { "x-amz-write-offset-bytes": String(offset) });
}

/** Sends a request, pauses it on whichever node serves it, runs `work`, and returns the outcome of the request. */
async function interleave(
  key: string,
  send: () => Promise<string>,
  work: Step,
  pause: (typeof PAUSES)[number] = "after staging",
): Promise<string> {
  const paused = Promise.withResolvers<void>();
  const resumed = Promise.withResolvers<void>();
  const wait = (): Promise<void> => {
    paused.resolve();
    return resumed.promise;
  };

  const spies = site.running.map(({ objects: { store } }) => {
    const stage = store.stage.bind(store);
    return spyOn(store, "stage").mockImplementation(async (request) => {
      if (request.key === key && pause === "before staging") await wait();
      const staged = await stage(request);
      if (request.key === key && pause === "after staging") await wait();
      return staged;
    });
  });

  const outcome = send();
  await site.do(paused.promise);
  for (const spy of spies) spy.mockRestore();

  await work(key);
  resumed.resolve();
  return await site.do(outcome);
}

// ---- background work

/** Moves a key out of its pool, as a drain, a rebalance and a resize do. Returns the number of commits. */
async function startMove(bucket: string, path: string): Promise<number> {
  const { pools } = site.parts.store;
  const { versions } = await pools.locate({ bucket, path });
  const { set } = present(versions[0], "a version to move");
  return await moveKey(pools, { bucket, path }, set, { pace: () => Promise.resolve() });
}

async function move(key: string): Promise<void> {
  expect(await site.do(startMove(BUCKET, key))).toBeGreaterThan(0);
}

async function mark(key: string): Promise<void> {
  expect(await site.do(markKey(site.parts.store.pools, { bucket: BUCKET, path: key }, true))).toBe("marked");
}

/** Commits new shards under the same id, time and metadata, as `addParity` does after a writer has died. */
async function reencode(key: string): Promise<void> {
  const { store } = site.server.objects;
  await using reader = present(await site.do(store.openVersion(BUCKET, key)), "a version to re-encode");
  const staged = present(await site.do(store.stageCopy(BUCKET, key, reader)), "the new shards");

  const { versionId, modTimeNs, metaUsr, metaSys } = reader.version;
  const decide = () => ({ kind: "put", versionId, modTimeNs, metaUsr, metaSys, staged }) as const;
  await site.do(store.commit({ bucket: BUCKET, key, reads: "latest", decide, signal: NEVER_ABORTED }));
  await site.do(Promise.resolve(staged[Symbol.asyncDispose]()));
}

/** Encrypts the object key again, as a batch job for key rotation does. */
async function rotate(key: string, encryption: Encryption): Promise<void> {
  const { objects } = site.server;
  const target = { bucket: BUCKET, key, by: { accessKey: null, signal: NEVER_ABORTED } };
  const version = await latest(key);

  const metaSys = await site.do(resealObjectKey(objects.transforms, target, version.metaSys, encryption));
  await site.do(patchVersion(objects, target, () => ({ metaSys })));
}

async function transition(key: string): Promise<void> {
  const action = `<Transition><StorageClass>${TIER}</StorageClass></Transition>`;
  await site.setLifecycle(`<Filter><Prefix>${key}</Prefix></Filter>${action}`);
  await advanceTimeUntil(async () => {
    await site.do(site.parts.tiers.work.transitionKey({ bucket: BUCKET, key }));
    return remoteDataOf(await latest(key)) !== null;
  });
  await site.setLifecycle();
}

async function restore(key: string): Promise<void> {
  const body = Buffer.from("<RestoreRequest><Days>1</Days></RestoreRequest>");
  await site.call("POST", key, { query: { restore: "" }, body });
  await advanceTimeUntil(async () => restoredUntilMs(await latest(key)) !== null);
}

async function expireMarker(key: string): Promise<void> {
  const action = "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>";
  await site.setLifecycle(`<Filter><Prefix>${key}</Prefix></Filter>${action}`);
  await advanceTimeUntil(async () => (await site.versions(key)).length === 0);
}

async function latest(key: string): Promise<StoredVersion> {
  const [version] = await site.versions(key);
  return present(version, "a version of the key");
}

/** Advances the simulated time until the condition holds. */
async function advanceTimeUntil(condition: () => Promise<boolean>): Promise<void> {
  const endMs = world.time.now + WAIT_MS_MAX;
  while (!(await condition())) {
    expect(world.time.now).toBeLessThan(endMs);
    await world.time.pass(200);
  }
}
