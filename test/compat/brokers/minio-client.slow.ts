/** Events with MinIO's own programs: a takeover of its targets and queues, and `mc` on four nodes of which one dies. */
import { expect, test } from "bun:test";
import { existsSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { MINIO, startMinio } from "../../support/minio.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { reservePort } from "../../support/reserve-port.ts";
import { KEYS, startServer } from "../../support/server.ts";
import { SECRET, USER } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";
import { WebhookReceiver } from "../../support/webhook-receiver.ts";
import { isInstalled, Sandbox } from "./real-server.ts";

const MC = process.env["SHERD_COMPAT_MC"] || "mc";

function clientOf(box: Sandbox, url: string, user: string, secret: string) {
  const command = `env MC_HOST_s=${url.replace("//", `//${user}:${secret}@`)} ${MC} --config-dir ${box.dir}/mc`;
  return { command, run: async (words: string) => await Bun.$`sh -c ${`${command} ${words}`}`.cwd(box.dir).text() };
}

if (MINIO === null || !isInstalled(MC)) console.log("skip minio: not installed");
else {
  test("a takeover keeps targets, rules, undelivered events and the ids of Elasticsearch's documents", takeover);
  test("mc watches all nodes, and the events of a node that never returns arrive", cluster);
}

async function takeover(): Promise<void> {
  await using box = new Sandbox();
  await using hook = new WebhookReceiver();
  const indexed: string[] = [];
  await using index = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ method, url }) {
      if (url.includes("/_doc/") && method !== "HEAD") indexed.push(decodeURIComponent(new URL(url).pathname));
      const body = { version: { number: "7.17.0", build_flavor: "default" }, indices: [{ name: "keys" }] };
      return Response.json(body, { headers: { "X-Elastic-Product": "Elasticsearch" } });
    },
  });
  const root = join(box.dir, "store");
  const queue = join(box.dir, "queue/minio-webhook-old");
  const port = reservePort();
  const old = clientOf(box, `http://127.0.0.1:${port}`, KEYS.user, KEYS.secret);
  const minio = { port, drives: `${root}/d{1...4}` };

  await using unconfigured = await startMinio(minio);
  await old.run("mb s/bucket");
  await old.run(
    `admin config set s notify_webhook:old endpoint=${hook.url} auth_token=sesame queue_dir=${box.dir}/queue`,
  );
  await old.run(`admin config set s notify_elasticsearch:old url=${index.url.origin} index=keys format=namespace`);
  await unconfigured.stop();

  await using configured = await startMinio(minio);
  await old.run("event add s/bucket arn:minio:sqs::old:webhook --event put");
  await old.run("event add s/bucket arn:minio:sqs::old:elasticsearch --event put");
  hook.respond = () => 503;
  await old.run("cp server.crt 's/bucket/a b/ü'");
  await waitFor(
    "MinIO to queue an event",
    async () => indexed.length > 0 && existsSync(queue) && readdirSync(queue).length > 0,
  );
  await configured.stop();

  hook.respond = () => 200;
  const s3 = await startServer({}, root);
  try {
    await hook.record("ObjectCreated:Put", "bucket/a b/ü");
    indexed.splice(1);
    await s3.call("PUT", "/bucket/a%20b/%C3%BC", { body: "new" });
    await hook.until((events) => events.some(({ Records }) => Records[0].s3.object.size === 3));
    await waitFor("the delivery of MinIO's queue", async () => indexed.length > 1 && readdirSync(queue).length === 0);
    expect([hook.headers.get("authorization"), indexed[1]]).toEqual(["Bearer sesame", indexed[0]]);
  } finally {
    await s3.stop();
  }
}

async function cluster(): Promise<void> {
  await using box = new Sandbox();
  await using hook = new WebhookReceiver();
  await using nodes = await NodeProcesses.create(box.dir);
  await nodes.start(1, 2, 3, 4);
  const [one, two] = [clientOf(box, nodes.urlOf(1), USER, SECRET), clientOf(box, nodes.urlOf(2), USER, SECRET)];
  await waitFor("a write quorum", () => one.run("mb --ignore-existing s/bucket").catch(() => null));
  await one.run(`admin config set s notify_webhook:hook endpoint=${hook.url}`);
  await two.run("event add s/bucket arn:minio:sqs::hook:webhook --event put,delete --prefix in/");
  expect(await one.run("event ls s/bucket")).toContain("arn:minio:sqs::hook:webhook");

  mkdirSync(join(box.dir, "copy"));
  await box.start(`${two.command} mirror --watch s/bucket copy`, () => Promise.resolve(true));
  await box.start(`${one.command} --json watch s/bucket > watched`, () => Promise.resolve(true));
  // Neither command says when it is listening.
  await waitFor("mirror and watch to listen", async () => {
    await nodes.client(3).put("/bucket/probe", "x");
    return existsSync(join(box.dir, "copy/probe")) && box.run("touch watched; cat watched").includes("/bucket/probe");
  });
  await waitFor("the mirrored key", async () => {
    await nodes.client(4).put("/bucket/later", "x");
    return existsSync(join(box.dir, "copy/later"));
  });

  hook.respond = () => 503;
  const acknowledged: string[] = [];
  const write = async (client: number): Promise<void> => {
    for (let i = 0; ; i++) {
      const { status } = await nodes.client(4).put(`/bucket/in/${client}-${i}`, "x");
      if (status === 0) return;
      if (status === 200 && acknowledged.push(`bucket/in/${client}-${i}`) === 200) await nodes.node(4).kill();
    }
  };
  await Promise.all([1, 2, 3, 4].map(write));
  hook.respond = () => 200;
  await hook.until((events) => new Set(acknowledged).isSubsetOf(new Set(events.map(({ Key }) => Key))));
  await waitFor("a quorum without the killed node", () => two.run("event rm s/bucket --force").catch(() => null));
  expect(await one.run("event ls s/bucket")).toBe("");
}
