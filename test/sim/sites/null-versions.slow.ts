/** Sites that each have an object from before versioning under the same key. None of them may be lost (ADR 0078). */
import { expect, spyOn, test } from "bun:test";
import { QuorumError } from "#base/core/quorum-error.ts";
import { displacedId } from "#domain/object/context/null-versions.ts";
import type { Site } from "./site.ts";
import { asMinio } from "./site-network.ts";
import { Sites, type SitesPlan } from "./sites.ts";

const SSE = { "x-amz-server-side-encryption": "AES256" };
const textOf = ({ name }: Site): string => `${name} `.repeat(3_000);

/** The first site has the oldest version. It is an encrypted, compressed upload. */
async function unconnected(plan: SitesPlan = {}) {
  const beforeVersioning = async ({ all, time }: Sites): Promise<void> => {
    for (const site of all) {
      if (site === all[0])
        await site.putParts("k.txt", [Buffer.from(textOf(site))], { ...SSE, "x-amz-tagging": "t=1" });
      else await site.put("k.txt", textOf(site));
      await time.pass(1_000);
    }
  };
  const sites = await Sites.start({ ...plan, rules: "none", beforeVersioning });
  return { sites, a: sites.all[0], b: sites.all[1] };
}

/** Whose content each version has, newest first. */
async function authors(sites: Sites, site: Site): Promise<(string | undefined)[]> {
  const names = [];
  for (const { versionId } of await site.versions("k.txt")) {
    const text = (await site.call("GET", "k.txt", { query: { versionId } })).body.toString();
    names.push(sites.all.find((author) => textOf(author) === text)?.name);
  }
  return names;
}

test("three sites end with all three versions under the same ids, and later changes follow them", async () => {
  const { sites, a, b } = await unconnected({ aheadMs: [0, 0, 0], shapes: [{ drivesEach: 8, pools: 2, sets: 2 }] });
  await sites.connect();
  expect(await sites.converged("k.txt")).toEqual([
    expect.stringMatching(/^null /),
    expect.any(String),
    expect.stringContaining("t=1"),
  ]);
  for (const site of sites.all) expect(await authors(sites, site)).toEqual(["site-c", "site-b", "site-a"]);
  const [, middle = "", oldest = ""] = (await a.versions("k.txt")).map(({ versionId }) => versionId);
  await b.tag("k.txt", oldest, "2");
  await a.delete("k.txt", middle);
  await a.delete("k.txt", "null");
  expect(await sites.converged("k.txt")).toEqual([expect.stringContaining("t=2")]);
});

test("the purge of one site's null version spares the other's older one", async () => {
  const { sites, a, b } = await unconnected();
  await sites.partitioned(async () => {
    await sites.connect();
    await b.delete("k.txt", "null");
  });
  await sites.converged("k.txt");
  expect(await authors(sites, a)).toEqual(["site-a"]);
});

test.each(["tag", "delete"] as const)("a %s between the copy and the replacement is not lost", async (change) => {
  const { sites, a, b } = await unconnected();
  const { store } = a.server.objects;
  const commit = store.commit.bind(store);
  // Stops like a crash: the copy is committed, and the replacement fails.
  store.commit = async (request) => {
    if ((await store.readAllVersions(request.bucket, request.key)).length > 1) throw new Error("crash");
    return await commit(request);
  };
  await b.replicateTo(a);
  await sites.time.pass(2_000);
  sites.network.cut(b, a);
  await sites.time.pass(100);
  store.commit = commit;
  expect(await authors(sites, a)).toEqual(["site-a", "site-a"]);
  await a.replicateTo(b);
  await sites.time.pass(2_000);
  await (change === "tag" ? a.tag("k.txt", "null", "2") : a.delete("k.txt", "null"));
  sites.network.mendAll();
  expect((await sites.converged("k.txt")).slice(1)).toEqual(change === "tag" ? [expect.stringContaining("t=2")] : []);
});

test("a null version stays until its copy is durable", async () => {
  const { sites, a, b } = await unconnected();
  const refusal = new QuorumError("WriteQuorum", "no spare shard");
  const check = spyOn(a.server.objects.store, "ensureDurable").mockImplementation(() => Promise.reject(refusal));
  await b.replicateTo(a);
  await sites.time.pass(60_000);
  expect(await authors(sites, a)).toEqual(["site-a", "site-a"]);

  check.mockRestore();
  await sites.settle();
  expect(await authors(sites, a)).toEqual(["site-b", "site-a"]);
});

test("MinIO, which would overwrite or purge its own null version, gets ours under another id", async () => {
  const { sites, a, b } = await unconnected();
  sites.network.middlebox = asMinio;
  const derived = displacedId((await a.versions("k.txt"))[0]?.modTimeNs ?? 0n);
  await a.replicateTo(b);
  await sites.settle();
  await a.delete("k.txt", "null");
  await sites.settle();
  const ids = sites.writes.flatMap(({ target }) => /versionId=([^&]*)/.exec(target)?.[1] ?? []);
  expect([ids, await authors(sites, b)]).toEqual([[derived, derived], ["site-b"]]);
});
