/** A cluster of four nodes joins a site with many users and buckets, loses a node meanwhile, and then takes changes. */
import { expect, test } from "bun:test";
import { AdminClient } from "../../support/admin-client.ts";
import { callAt, KEYS, startServer } from "../../support/server.ts";
import { SECRET, USER } from "../../support/server-process.ts";
import { each, size, TestCluster, tell } from "./test-cluster.ts";

const USERS = size(10_000, 300);
const BUCKETS = size(300, 20);
const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

test("a cluster that loses a node catches up with a site, and its changes go back from any node", async () => {
  await using cluster = await TestCluster.start();
  await cluster.insist(1, "DELETE", "/bucket");
  await using stack = new AsyncDisposableStack();
  const server = stack.adopt(await startServer(), (one) => one.stop());
  const single = new AdminClient(server);
  const adminOf = (node: number, user = USER, secret = SECRET): AdminClient => {
    const { hostname: host, port } = new URL(cluster.client(node).urlOf("/"));
    return new AdminClient(
      { call: (method, path, options = {}) => callAt({ host, port: Number(port) }, method, path, options) },
      user,
      secret,
    );
  };
  const addUser = (admin: AdminClient, name: string) =>
    admin.call("PUT", "add-user", { query: `accessKey=${name}`, sealed: { secretKey: "a-secret", status: "enabled" } });
  const secondsUntilInSync = async (): Promise<string> => {
    const began = performance.now();
    // On two cores the full form takes longer than `waitFor` allows, so only the test's timeout limits this loop.
    do {
      await Bun.sleep(size(3_000, 300)); // a status compares all users, and would slow down what is measured
    } while ((await single.call("GET", "site-replication/status")).json.InSync !== true);
    return ((performance.now() - began) / 1000).toFixed(1);
  };

  await each(numbers(USERS), 8, async (i) => void (await addUser(single, `user${i}`)));
  await each(numbers(BUCKETS), 8, async (i) => {
    await single.s3("PUT", `/bucket${i}`);
    await single.s3("PUT", `/bucket${i}/k`, { body: `${i}` });
  });
  const sites = [
    { name: "single", endpoints: `http://${server.host}:${server.port}`, accessKey: KEYS.user, secretKey: KEYS.secret },
    { name: "cluster", endpoints: new URL(cluster.client(1).urlOf("/")).origin, accessKey: USER, secretKey: SECRET },
  ];
  expect((await single.call("PUT", "site-replication/add", { sealed: sites })).json).toMatchObject({ success: true });
  await cluster.nodes.node(3).kill();
  await cluster.nodes.start(3);
  tell(`${USERS} users and ${BUCKETS} buckets in sync after ${await secondsUntilInSync()} s`);
  expect((await adminOf(3, `user${USERS - 1}`, "a-secret").s3("GET", "/bucket0/k")).code).toBe("AccessDenied");

  await addUser(adminOf(2), "late");
  await adminOf(4).call("DELETE", "remove-user", { query: "accessKey=user0" });
  await cluster.makeBucket("/late");
  await cluster.put(3, "/late/k", "900 late");
  await cluster.nodes.node(4).kill();
  tell(`changes of three nodes in sync after ${await secondsUntilInSync()} s`);
  const codeOf = async (user: string) => (await new AdminClient(server, user, "a-secret").s3("GET", "/late/k")).code;
  expect([await codeOf("late"), await codeOf("user0")]).toEqual(["AccessDenied", "InvalidAccessKeyId"]);
  expect((await single.s3("GET", "/late", { query: "list-type=2" })).text).toContain("<Key>k</Key>");
});
