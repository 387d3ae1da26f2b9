/**
 * Changes whose bucket or group is not what it was: a list of sites that cannot be read, a bucket that is made again.
 */
import { expect, test } from "bun:test";
import { Emitter } from "#base/core/emitter.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { VersionWrite } from "#domain/object/write-version.ts";
import type { SiteDeps } from "#features/sites/site-group.ts";
import { SiteReplication } from "#features/sites/site-replication.ts";
import { rejectionOf } from "../rejection-of.ts";
import { BUCKET } from "./site.ts";
import { Sites } from "./sites.ts";

test("while the list of sites cannot be read, changes that no site would get are refused", async () => {
  const [site] = (await Sites.start({ rules: "none" })).all;
  const versionId = await site.put("k");
  const { replicator } = site.server;
  let read = (): Promise<null> => Promise.reject(new QuorumError("ReadQuorum", "the set is offline"));
  const stubs = { iam: { changes: new Emitter(), options: {} }, documents: { read: () => read() } };
  const sites = new SiteReplication({ ...replicator.deps, ...stubs, id: "a", replicator } as unknown as SiteDeps);

  await sites.open();
  expect(String(await rejectionOf(site.put("k")))).toMatch("503");
  expect(String(await rejectionOf(site.delete("k", versionId)))).toMatch("503");
  expect((await site.call("GET", "k")).status).toBe(200);

  read = () => Promise.resolve(null);
  await sites.open();
  await site.delete("k", versionId);
});

test("a write that was admitted to a removed bucket does not reach its successor", async () => {
  const [site] = (await Sites.start({ rules: "none" })).all;
  const by = { accessKey: null, signal: new AbortController().signal };
  const write = new VersionWrite(site.server.objects, await site.bucket(), { bucket: BUCKET, key: "k", by });

  await site.call("DELETE", "");
  await site.call("PUT", "");

  const commit = write.commit("none", () => ({ kind: "delete-marker", versionId: crypto.randomUUID() }));
  expect(String(await rejectionOf(site.do(commit)))).toMatch("does not exist");
});
