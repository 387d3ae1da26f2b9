/**
 * What identities cost when there are 10,000 of each kind: CPU time of all nodes together, memory of the first
 * one, and the turns of the event loop that the nodes report as long. A request about one name must not depend on the
 * count. The drives are filled by one node, and then served by one and by four.
 * `bun bench/macro/identities.ts --start dist/sherd --where /dev/shm [--count 10000] [--nodes 1,4] [--keep FOLDER]`
 */
import { existsSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { zipped } from "#api/admin/zip-archive.ts";
import { type Call, Client, Payload, runLoad } from "./load.ts";
import { freePort, usageOf } from "./server-process.ts";

const { values } = parseArgs({
  options: {
    start: { type: "string", default: "dist/sherd" },
    where: { type: "string", default: "." },
    count: { type: "string", default: "10000" },
    nodes: { type: "string", default: "1,4" },
    /** Drives that stay, and are filled only if they do not exist. */
    keep: { type: "string" },
  },
});
const COUNT = Number(values.count);
const ROOT = "bench-user";
const SECRET = "bench-password";
/** Keys that are made and removed again in each run. A user has at most 5,000 temporary ones. */
const REMOVED = Math.min(COUNT / 10, 5000);
const POLICY = {
  Version: "2012-10-17",
  Statement: [{ Effect: "Allow", Action: ["s3:ListAllMyBuckets"], Resource: ["arn:aws:s3:::*"] }],
};
const ASSUME_ROLE: Call = {
  method: "POST",
  path: "/",
  query: "Action=AssumeRole&DurationSeconds=86400&Version=2011-06-15",
};

const admin = (method: Call["method"], name: string, query?: string): Call => ({
  method,
  path: `/minio/admin/v3/${name}`,
  ...(query === undefined ? {} : { query }),
});
const entries = (count: number, prefix: string, value: (n: number) => object): object =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => [`${prefix}-${n}`, value(n)]));

function importOf(files: Readonly<Record<string, object>>): Call {
  const texts = Object.entries(files).map(
    ([name, value]) => [`iam-assets/${name}.json`, JSON.stringify(value)] as const,
  );
  return { ...admin("PUT", "import-iam"), body: new Payload(zipped(new Map(texts))) };
}

class Nodes implements AsyncDisposable {
  private constructor(
    private readonly children: readonly Bun.Subprocess[],
    private readonly endpoints: readonly string[],
  ) {}

  /** Resolves when every node serves users. */
  static async start(folder: string, count: number): Promise<Nodes> {
    const hosts: string[] = [];
    while (hosts.length < count) hosts.push(`127.0.0.1:${await freePort()}`);
    const drives = [0, 1, 2, 3].map(
      (i) => `${count === 1 ? "" : `http://${hosts[i % count]}`}${join(folder, `d${i}`)}`,
    );
    const env = {
      ...Bun.env,
      SHERD_ROOT_USER: ROOT,
      SHERD_ROOT_PASSWORD: SECRET,
      SHERD_ALLOW_ROOT_DRIVE: "on",
      SHERD_PROMETHEUS_AUTH_TYPE: "public",
    };
    const children = hosts.map((host) =>
      Bun.spawn([resolve(values.start), "server", "--quiet", "--address", host, ...drives], { env, stdout: "ignore" }),
    );
    const nodes = new Nodes(
      children,
      hosts.map((host) => `http://${host}`),
    );
    for (const node of hosts.keys())
      while ((await nodes.send({ method: "GET", path: "/" }, "nobody", node).catch(() => 0)) !== 403) {
        if (children.some(({ exitCode }) => exitCode !== null)) throw new Error("a node has ended");
        await Bun.sleep(200);
      }
    return nodes;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.children) child.kill("SIGTERM");
    await Promise.all(this.children.map(({ exited }) => exited));
  }

  private client(accessKey: string, node: number): Client {
    const endpoint = new URL(this.endpoints[node] as string);
    return new Client({ endpoint, accessKey, secretKey: SECRET, signsPayload: true });
  }

  async send(call: Call, accessKey = ROOT, node = 0): Promise<number> {
    const client = this.client(accessKey, node);
    try {
      return (await client.send(call)).status;
    } finally {
      client.close();
    }
  }

  async repeat(count: number, callOf: (n: number) => Call, accessKey = ROOT): Promise<void> {
    const client = this.client(accessKey, 0);
    let next = 0;
    const call = (): Call | null => (next < count ? callOf(next++) : null);
    const { failures, firstFailure } = await runLoad(client, { clients: 8, seconds: 3600, call });
    client.close();
    if (failures > 0) throw new Error(firstFailure);
  }

  private async totals(): Promise<{ cpuMs: number; turns: number; turnsMs: number }> {
    const cpuMs = this.children.reduce((sum, { pid }) => sum + usageOf(pid).cpuSeconds * 1000, 0);
    const texts = await Promise.all(
      this.endpoints.map(async (at) => (await fetch(`${at}/minio/v2/metrics/node`)).text()),
    );
    // Long turns in which the thread was descheduled are not the server's fault.
    const lines = texts.flatMap((text) => text.split("\n")).filter((line) => !line.includes('"machine"'));
    const sum = (name: string): number =>
      lines
        .filter((line) => line.startsWith(`sherd_event_loop_${name}{`))
        .reduce((all, line) => all + Number(line.split(" ").at(-1)), 0);
    return { cpuMs, turns: sum("long_turns_total"), turnsMs: sum("long_turns_seconds_total") * 1000 };
  }

  /** Reports the cost of each of `count` steps of the work; without work, that since the start. */
  async measure(what: string, count = 1, work?: () => Promise<unknown>): Promise<void> {
    const before = work === undefined ? { cpuMs: 0, turns: 0, turnsMs: 0 } : await this.totals();
    const status = await work?.();
    if (typeof status === "number" && status >= 300) throw new Error(`${what}: status ${status}`);
    const after = await this.totals();
    const memory = (usageOf(this.children[0]?.pid ?? 0).anonymousBytes / 2 ** 20).toFixed(0).padStart(4);
    const each = ((after.cpuMs - before.cpuMs) / count).toFixed(2).padStart(9);
    const long = `${after.turns - before.turns} long turns of ${(after.turnsMs - before.turnsMs).toFixed(0)} ms in all`;
    process.stdout.write(`  ${what.padEnd(44)} ${memory} MiB ${each} ms, ${long}\n`);
  }
}

async function fill(folder: string): Promise<void> {
  await using nodes = await Nodes.start(folder, 1);
  const files = {
    policies: entries(COUNT, "policy", () => POLICY),
    users: entries(COUNT, "user", () => ({ secretKey: SECRET })),
    groups: entries(COUNT, "group", (n) => ({ members: [`user-${n}`] })),
    svcaccts: entries(COUNT, "key", (n) => ({ parent: `user-${n}`, secretKey: SECRET })),
    user_mappings: entries(COUNT, "user", (n) => ({ policy: `policy-${n}` })),
  };
  for (const [name, value] of Object.entries(files))
    await nodes.measure(`import of ${name}, each`, COUNT, () => nodes.send(importOf({ [name]: value })));
  await nodes.measure("AssumeRole, each", COUNT, async () => {
    for (let user = 0; user < 10; user++) await nodes.repeat(COUNT / 10, () => ASSUME_ROLE, `user-${user}`);
  });
}

async function measure(folder: string, count: number): Promise<void> {
  await using nodes = await Nodes.start(folder, count);
  await nodes.measure("start, which a reload repeats");
  const often = (what: string, callOf: (n: number) => Call, accessKey?: string): Promise<void> =>
    nodes.measure(what, 200, () => nodes.repeat(200, callOf, accessKey));
  const once = (what: string, call: Call): Promise<void> => nodes.measure(what, 1, () => nodes.send(call));
  await often("a request by an access key", () => ({ method: "GET", path: "/" }), "key-7");
  await often("user info", (n) => admin("GET", "user-info", `accessKey=user-${n % COUNT}`));
  await often("group info", (n) => admin("GET", "group", `group=group-${n % COUNT}`));
  await often("enable a user", (n) => admin("PUT", "set-user-status", `accessKey=user-${n % COUNT}&status=enabled`));
  await once("list the keys of one user (Argon2)", admin("GET", "list-service-accounts", "user=user-7"));
  await once("who has one policy (Argon2)", admin("GET", "idp/builtin/policy-entities", "policy=policy-7"));
  await once("list users (Argon2)", admin("GET", "list-users"));
  await once("list all keys (Argon2)", admin("GET", "list-access-keys-bulk", "all=true&listType=all"));
  await once("who has which policy (Argon2)", admin("GET", "idp/builtin/policy-entities"));
  await once("list groups", admin("GET", "groups"));
  await once("list policies", admin("GET", "list-canned-policies"));
  await once("export", admin("GET", "export-iam"));

  await nodes.send(
    importOf({ users: { graceWaiter: { secretKey: SECRET } }, policies: entries(200, "unused", () => POLICY) }),
  );
  await often("remove a policy", (n) => admin("DELETE", "remove-canned-policy", `name=unused-${n}`));
  await nodes.measure("AssumeRole, each", REMOVED, () => nodes.repeat(REMOVED, () => ASSUME_ROLE, "leaver"));
  const removal = admin("DELETE", "remove-user", "accessKey=leaver");
  await nodes.measure(`remove a user, for each of its ${REMOVED} keys`, REMOVED, () => nodes.send(removal));
}

const folder = values.keep === undefined ? mkdtempSync(join(resolve(values.where), "bench-")) : resolve(values.keep);
try {
  if (!existsSync(join(folder, "d0"))) {
    mkdirSync(folder, { recursive: true });
    process.stdout.write(`${COUNT} users, groups, policies, attachments, access keys and temporary keys\n`);
    await fill(folder);
  }
  for (const count of values.nodes.split(",").filter(Boolean).map(Number)) {
    process.stdout.write(`${count} node${count === 1 ? "" : "s"}\n`);
    await measure(folder, count);
  }
} finally {
  if (values.keep === undefined) rmSync(folder, { recursive: true, force: true });
}
