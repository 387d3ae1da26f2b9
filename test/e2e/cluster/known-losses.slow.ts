/** Cases in which other servers were seen to lose data, by their numbers in test/sim/README.md. */
import { expect, test } from "bun:test";
import { bytesOf, completion, uploadOf } from "../../support/traffic.ts";
import { census } from "./census.ts";
import { ALL, contentOf, each, IS_SHORT, pathsOf, size, TestCluster, tell } from "./test-cluster.ts";

const VERSIONED = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const TWO_POOLS = { pools: 2, drivesEach: 2 };

/** This many drives of the nodes 3 and 4 fail. */
async function fail(cluster: TestCluster, drives: number, at: "commit" | "rename"): Promise<void> {
  await cluster.afflict(4, { failing: { drives, at } });
  await cluster.afflict(3, { failing: { drives: drives - 4, at } });
}

/**
 * Without five of sixteen drives, a write is re-encoded for the others (ADR 0057). Without eight, it fails.
 */
const succeeds = (drives: number): boolean => drives <= 5;

test("1: an overwrite that fails on 4, 5 or 8 of 16 drives leaves the old object or the new one", async () => {
  await using cluster = await TestCluster.start();
  await cluster.makeBucket("/versioned");
  expect((await cluster.insist(1, "PUT", "/versioned", { query: "versioning", body: VERSIONED })).status).toBe(200);
  const kinds = [
    [1_000, "commit"],
    [4_194_304, "commit"],
    [4_194_304, "rename"],
  ] as const;
  const cases = (IS_SHORT ? ["bucket"] : ["bucket", "versioned"]).flatMap((bucket) =>
    (IS_SHORT ? [5] : [4, 5, 8]).flatMap((drives) => kinds.map(([bytes, at]) => ({ bucket, drives, bytes, at }))),
  );
  const shown = new Map<string, string>();
  for (const { bucket, drives, bytes, at } of cases) {
    const path = `/${bucket}/doomed-${drives}-${bytes}-${at}`;
    const [old, fresh] = [`${bytes} old`, `${bytes} new`];
    await cluster.put(2, path, old);
    await cluster.becomesWhole([path]);
    await fail(cluster, drives, at);
    if (succeeds(drives)) await cluster.put(1, path, fresh);
    else expect((await cluster.client(1).put(path, bytesOf(fresh))).status, path).toBe(503);
    const meanwhile = await cluster.client(2).get(path);
    await fail(cluster, 0, at);
    const content = await cluster.shows(ALL, path, fresh, ...(succeeds(drives) ? [] : [old]));
    if (meanwhile.status !== 503) expect(contentOf(meanwhile, old, fresh), path).toBeOneOf([content, old]);
    shown.set(path, content);
  }
  await cluster.becomesWhole(shown.keys());
  for (const [path, content] of shown) await cluster.shows(ALL, path, content);
});

test("2: a node that is killed while it overwrites loses nothing, and others read its keys", async () => {
  await using cluster = await TestCluster.start();
  let unread = 0;
  for (let kills = 0; kills < size(24, 2); kills++) {
    const traffic = cluster.traffic([1], 12, 0);
    await cluster.keepsAlive(traffic, 40);
    await Promise.all([traffic.stop(), cluster.nodes.node(1).kill()]);
    for (const path of traffic.known.keys()) if ((await cluster.client(2).get(path)).status === 503) unread++;
    await cluster.nodes.start(1);
    expect(await traffic.audit([cluster.client(2), cluster.client(3)])).toEqual([]);
  }
  tell(`${unread} keys got 503 while the node was dead`);
  await cluster.audit();
});

test("3: with two pools, readers and deleters that race the first write of a key do no harm", async () => {
  await using cluster = await TestCluster.start(TWO_POOLS);
  const content = (i: number): string => `${i % 8 === 0 ? 400_000 : 2_000} ${i}`;
  const paths = pathsOf("raced", size(1_600, 60));
  await each(paths, 2, async (path, i) => {
    let isWritten = false;
    const read = async (number: number): Promise<void> => {
      while (!isWritten) {
        const answer = await cluster.insist(number, "GET", path);
        if (answer.status !== 404) expect(contentOf(answer, content(i))).toBe(content(i));
      }
    };
    const writing = cluster.put(1 + (i % 4), path, content(i)).finally(() => {
      isWritten = true;
    });
    await Promise.all([writing, read(1 + ((i + 1) % 4)), read(1 + ((i + 2) % 4))]);
  });
  await each(pathsOf("deleted", size(250, 20)), 2, async (path, i) => {
    await Promise.all([
      cluster.put(1, path, content(i)),
      cluster.put(4, path, "9 rival"),
      cluster.insist(3, "DELETE", path),
    ]);
    if ((await cluster.insist(2, "GET", path)).status !== 404) await cluster.shows(ALL, path, content(i), "9 rival");
    expect((await cluster.insist(2, "DELETE", path)).status).toBe(204);
    expect((await cluster.insist(3, "GET", path)).status).toBe(404);
  });
  await each(pathsOf("once", size(250, 20)), 2, async (path) => {
    const create = (number: number) =>
      cluster.client(number).put(path, bytesOf(`9 ${number}`), { "if-none-match": "*" });
    const answers = await Promise.all(ALL.map(create));
    const winners = ALL.filter((_, i) => answers[i]?.status === 200);
    expect(winners.length, `nodes that created ${path}`).toBeLessThan(2);
    for (const number of winners) await cluster.shows([2], path, `9 ${number}`);
  });
  await each(paths, 4, async (path, i) => void (await cluster.shows([1 + ((i + 3) % 4)], path, content(i))));
});

test("4: a node that freezes during conditional writes neither blocks nor undoes competing writes", async () => {
  await using cluster = await TestCluster.start();
  let slowestMs = 0;
  let refused = 0;
  const rival = async (path: string, tries = 3): Promise<number> => {
    const { status } = await cluster.client(2).put(path, bytesOf("900 rival"));
    return status === 503 && tries > 1 ? await rival(path, tries - 1) : status;
  };
  for (let round = 0; round < size(6, 1); round++) {
    const paths = pathsOf(`held-${round}`, 12);
    for (const path of paths) await cluster.put(2, path, "900 first");
    const condition = { "if-match": new Bun.CryptoHasher("md5").update(bytesOf("900 first")).digest("hex") };
    const held = paths.map((path, i) =>
      cluster.client(1).put(path, bytesOf(`${i % 4 === 3 ? 2e6 : 900} held`), condition),
    );
    await Promise.race(held); // the other writes are in flight
    cluster.nodes.node(1).signal("SIGSTOP");
    const began = performance.now();
    const rivals = await Promise.all(paths.map((path) => rival(path)));
    // A write that reached only two of the other nodes cannot be decided without the frozen node
    // (docs/deploy/cluster.md).
    const taken = paths.filter((_, i) => rivals[i] === 200);
    refused += paths.length - taken.length;
    for (const path of taken) await cluster.shows([3], path, "900 rival");
    slowestMs = Math.max(slowestMs, Math.round(performance.now() - began));
    await Bun.sleep(round * 700);
    cluster.nodes.node(1).signal("SIGCONT");
    for (const { status } of await Promise.all(held)) expect(status).toBeOneOf([200, 409, 412, 503]);
    await cluster.becomesWhole(paths);
    for (const path of taken) await cluster.shows(ALL, path, "900 rival");
  }
  tell(`twelve rivals and their readers took ${slowestMs} ms at most, ${refused} were refused`);
  if (!IS_SHORT) expect(refused).toBeLessThan(36);
});

test("6: with two pools, an overwritten object never shows its old content while a pool is offline", async () => {
  await using cluster = await TestCluster.start(TWO_POOLS);
  const paths = pathsOf("moved", size(150, 30));
  await each(paths, 4, (path) => cluster.put(1, path, "900 old"));
  await each(paths, 4, (path) => cluster.put(4, path, "900 new"));
  for (const [away, reader] of [
    [[3, 4], 1],
    [[1, 2], 3],
  ] as const) {
    const held = [...(await census(cluster.nodes, away, paths)).values()];
    expect(held.flat().join(""), "the pool has some of the keys").not.toBe("");
    for (const number of away) await cluster.nodes.node(number).kill();
    await each(paths, 8, async (path) => {
      const answer = await cluster.client(reader).get(path);
      if (answer.status !== 503) expect(contentOf(answer, "900 new", "900 old")).toBe("900 new");
    });
    await cluster.nodes.start(...away);
    for (const path of paths) await cluster.shows([reader], path, "900 new");
  }
});

test("8: a Complete that fails on 5 or 8 of 16 drives can be repeated on another node", async () => {
  await using cluster = await TestCluster.start();
  for (const [drives, at] of [
    [5, "commit"],
    [5, "rename"],
    [8, "commit"],
    [8, "rename"],
  ] as const) {
    const path = `/bucket/doomed-${drives}-${at}`;
    const whole = bytesOf("6000000 parts");
    const query = uploadOf(await cluster.insist(1, "POST", path, { query: "uploads" }));
    const parts = [whole.subarray(0, 5_500_000), whole.subarray(5_500_000)].map((body, i) =>
      cluster.insist(2 + i, "PUT", path, { query: `partNumber=${i + 1}&${query}`, body }),
    );
    const complete = { query, body: completion(await Promise.all(parts)) };
    await fail(cluster, drives, at);
    const first = await cluster.client(1).call("POST", path, complete);
    expect(first.text, path).toContain(succeeds(drives) ? "<CompleteMultipartUploadResult" : "<Error>");
    await fail(cluster, 0, at);
    expect((await cluster.insist(2, "POST", path, complete)).text).toContain("<CompleteMultipartUploadResult");
    await cluster.becomesWhole([path]);
    await cluster.shows(ALL, path, "6000000 parts");
  }
});
