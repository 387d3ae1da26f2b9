/**
 * Large objects on four real nodes, plain and with TLS: flows and links move them, and faults of shards, nodes and
 * clients change no byte. All requests go to node 1. The others reach node 4 through a relay, which sees the wire.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import {
  closeSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  writeSync,
} from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { NodeProcesses } from "../../support/node-processes.ts";
import { completion, uploadOf } from "../../support/traffic.ts";
import { waitFor } from "../../support/wait-for.ts";
import { Relay } from "../security/relay.ts";

const MIB = 1024 * 1024;
const HASH_BYTES = 32;
const DATA = randomBytes(6 * MIB + 12_345);
/** More than the buffers between a client and the drives hold. */
const LONG = Buffer.concat(Array.from({ length: 6 }, () => DATA));
const ENV = { MINIO_PROMETHEUS_AUTH_TYPE: "public", SHERD_PROCESSES: "1" };
const RESETS = 6;
/** A node that dies during a call counts as not responding, because the call's outcome is unknown. */
const SLOW_AND_KILLED = /1 not responding, 1 offline|1 offline, 1 not responding|2 not responding/;

const top = mkdtempSync(join(tmpdir(), "sherd-flows-"));
afterAll(() => rmSync(top, { recursive: true, force: true }));

function makeCertificate(folder: string, hosts: readonly string[]): void {
  mkdirSync(join(folder, "CAs"), { recursive: true });
  const key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", "private.key"];
  const names = ["-subj", "/CN=nodes", "-addext", `subjectAltName=${hosts.map((host) => `IP:${host}`).join(",")}`];
  const made = Bun.spawnSync(["openssl", "req", "-x509", "-days", "2", ...key, ...names, "-out", "public.crt"], {
    cwd: folder,
  });

  expect(made.exitCode).toBe(0);
  cpSync(join(folder, "public.crt"), join(folder, "CAs/nodes.crt"));
}

class Store implements AsyncDisposable {
  private constructor(
    readonly nodes: NodeProcesses,
    readonly relay: Relay,
    private readonly isTls: boolean,
  ) {}

  static async start(scheme: "http" | "https"): Promise<Store> {
    const root = join(top, scheme);
    const certs = join(root, "certs");
    const relay = await Relay.open();
    const behindRelay = `${scheme}://127.0.0.1:${relay.port}${root}/d4`;

    const nodes = await NodeProcesses.create(root, {
      scheme,
      options: (_, { endpoints }) => ({
        endpoints: [...endpoints.slice(0, 3), behindRelay],
        flags: scheme === "https" ? ["--certs-dir", certs] : [],
        env: ENV,
      }),
    });
    relay.target = { host: nodes.hostOf(4), port: nodes.port };
    if (scheme === "https") makeCertificate(certs, ["127.0.0.1", ...nodes.numbers.map((one) => nodes.hostOf(one))]);

    await nodes.start(...nodes.numbers);
    expect((await nodes.client(1).put("/flows", "")).status).toBe(200);
    return new Store(nodes, relay, scheme === "https");
  }

  async put(key: string, body: Uint8Array): Promise<void> {
    expect((await this.nodes.client(1).put(`/flows/${key}`, body)).status).toBe(200);
  }

  async expectObject(key: string, body: Uint8Array): Promise<void> {
    const { status, bytes } = await this.nodes.client(1).get(`/flows/${key}`);
    expect([key, status, bytes.equals(body)]).toEqual([key, 200, true]);
  }

  /** `label`: the value of one of the metric's labels. */
  async metric(name: string, label: string, node = 1): Promise<number> {
    const url = `${this.nodes.urlOf(node)}/minio/v2/metrics/node`;
    const text = await (await fetch(url, { tls: { rejectUnauthorized: false } })).text();
    const value = new RegExp(`^${name}\\{[^}]*"${label}"[^}]*\\} (\\S+)$`, "m").exec(text)?.[1];

    expect(value).toBeDefined();
    return Number(value);
  }

  /** Repeats `request` until flows of this kind move `bytes` in it. The first may find no link, and dials them. */
  async repeatUntilFlowing(kind: string, bytes: number, request: () => Promise<void>): Promise<void> {
    await waitFor(`flows of the kind ${kind}`, async () => {
      const before = await this.metric("sherd_flow_bytes_total", kind);
      await request();
      return (await this.metric("sherd_flow_bytes_total", kind)) - before >= bytes;
    });
  }

  /** Stores DATA under a key for which this node has a data shard. */
  async putWithDataOn(node: number, name: string): Promise<{ readonly key: string; readonly file: string }> {
    for (let attempt = 0; ; attempt++) {
      const key = `${name}-${attempt}`;
      await this.put(key, DATA);

      const cwd = this.nodes.foldersOf(node)[0] as string;
      const files = (): string[] => [...new Bun.Glob(`flows/${key}/*/part.1`).scanSync({ cwd, absolute: true })];
      const file = await waitFor(`the shard of ${key}`, () => files()[0]);
      if (DATA.includes(readFileSync(file).subarray(HASH_BYTES, 2 * HASH_BYTES))) return { key, file };
    }
  }

  /** Sends the head of a request. `tcp` is the connection below TLS, or the same one. */
  request(method: string, key: string, bodyBytes: number): { readonly socket: Socket; readonly tcp: Socket } {
    const tcp = connect(this.nodes.port, this.nodes.hostOf(1)).on("error", () => undefined);
    const socket = this.isTls ? connectTls({ socket: tcp, rejectUnauthorized: false }) : tcp;
    const signed = this.nodes.client(1).sign(method, `/flows/${key}`);
    const headers = Object.entries({ ...signed, "content-length": bodyBytes, connection: "close" });

    socket.on("error", () => undefined);
    socket.write(`${method} /flows/${key} HTTP/1.1\r\n${headers.map((pair) => `${pair.join(": ")}\r\n`).join("")}\r\n`);
    return { socket, tcp };
  }

  /** What a node has open: shard files, and sockets other than links. */
  async descriptors(node: number): Promise<{ readonly shards: number; readonly sockets: number }> {
    const dialled = await this.metric("sherd_shard_links", "dialled", node);
    const served = await this.metric("sherd_shard_links", "served", node);

    const folder = `/proc/${this.nodes.node(node).pid}/fd`;
    const targets = readdirSync(folder).map((name) => targetOf(join(folder, name)));
    const sockets = targets.filter((target) => target.startsWith("socket:")).length - dialled - served;
    return { shards: targets.filter((target) => target.includes("/part.")).length, sockets };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.nodes[Symbol.asyncDispose]();
    this.relay[Symbol.dispose]();
  }
}

/** "" if the descriptor was closed meanwhile. */
function targetOf(link: string): string {
  try {
    return readlinkSync(link);
  } catch {
    return "";
  }
}

function send(socket: Socket, bytes: Uint8Array): Promise<unknown> {
  return new Promise((resolve) => socket.write(bytes, resolve));
}

async function readAll(socket: Socket): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync<Buffer>(socket));
}

describe.each(["http", "https"] as const)("over %s", (scheme) => {
  let store: Store;
  beforeAll(async () => {
    store = await Store.start(scheme);
  });
  afterAll(() => store[Symbol.asyncDispose]());

  test("a PUT and a GET use flows and links", async () => {
    // Three of the four shards are remote, and each is half of the object.
    await store.repeatUntilFlowing("link_write", DATA.length, () => store.put("whole", DATA));
    if (scheme === "http") await store.repeatUntilFlowing("upload", DATA.length / 2, () => store.put("whole", DATA));
    await store.repeatUntilFlowing("download", 6 * MIB, () => store.expectObject("whole", DATA));

    expect(await store.metric("sherd_shard_links", "dialled")).toBeGreaterThan(0);
    expect(await store.metric("sherd_shard_links", "served", 2)).toBeGreaterThan(0);
  });

  test("no flow decodes the chunks of an anonymous upload", async () => {
    const client = store.nodes.client(1);
    const rule = { Effect: "Allow", Principal: "*", Action: "s3:PutObject", Resource: "arn:aws:s3:::flows/public" };
    const body = JSON.stringify({ Version: "2012-10-17", Statement: [rule] });
    expect((await client.call("PUT", "/flows", { query: "policy", body })).status).toBe(204);

    const before = await store.metric("sherd_flow_bytes_total", "upload");
    const { status } = await fetch(`${store.nodes.urlOf(1)}/flows/public`, {
      method: "PUT",
      headers: {
        "x-amz-content-sha256": "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
        "x-amz-decoded-content-length": `${DATA.length}`,
      },
      body: Buffer.concat([Buffer.from(`${DATA.length.toString(16)}\r\n`), DATA, Buffer.from("\r\n0\r\n\r\n")]),
      tls: { rejectUnauthorized: false },
    });

    expect([status, await store.metric("sherd_flow_bytes_total", "upload")]).toEqual([200, before]);
    await store.expectObject("public", DATA);
  });

  test("a multipart upload and a range across its parts use flows and links", async () => {
    const client = store.nodes.client(1);
    const query = uploadOf(await client.call("POST", "/flows/parts", { query: "uploads" }));
    const bodies = [DATA, DATA.subarray(MIB + 1)];
    const putPart = (body: Uint8Array, index: number) =>
      client.call("PUT", "/flows/parts", { query: `partNumber=${index + 1}&${query}`, body });

    await store.repeatUntilFlowing("link_write", DATA.length, async () => {
      expect((await putPart(DATA, 0)).status).toBe(200);
    });
    const body = completion(await Promise.all(bodies.map(putPart)));
    expect((await client.call("POST", "/flows/parts", { query, body })).status).toBe(200);

    const [from, to] = [2 * MIB + 77, 10 * MIB + 5];
    await store.repeatUntilFlowing("download", 4 * MIB, async () => {
      const { bytes } = await client.call("GET", "/flows/parts", { headers: { range: `bytes=${from}-${to - 1}` } });
      expect(bytes.equals(Buffer.concat(bodies).subarray(from, to))).toBe(true);
    });
  });

  test("links show neither data nor names on the wire", async () => {
    const { key, file } = await store.putWithDataOn(4, "secret");
    await store.repeatUntilFlowing("link_write", 1.4 * DATA.length, () => store.put(`${key}-again`, DATA));
    await store.repeatUntilFlowing("download", DATA.length, () => store.expectObject(key, DATA));

    const shard = readFileSync(file);
    const seen = Buffer.concat(store.relay.seen.splice(0));
    expect(seen.length).toBeGreaterThan(2 * shard.length);
    for (let at = 100; at < shard.length - 16; at += 500_000)
      expect(seen.includes(shard.subarray(at, at + 16))).toBe(false);
    for (const words of [key, "part.1", ".minio.sys"]) expect(seen.includes(words)).toBe(false);
  });

  test("clients that reset their connections leave no descriptor and no staged file", async () => {
    await store.put("long", LONG);
    const before = await Promise.all(store.nodes.numbers.map((node) => store.descriptors(node)));

    for (let round = 0; round < RESETS; round++) {
      const download = store.request("GET", "long", 0);
      await once(download.socket, "readable");
      download.tcp.resetAndDestroy();

      const upload = store.request("PUT", "never", LONG.length);
      await send(upload.socket, DATA.subarray(0, 3 * MIB));
      upload.tcp.resetAndDestroy();
    }

    for (const node of store.nodes.numbers) {
      // The client of this test may keep a connection more than before.
      const socketsMax = (before[node - 1]?.sockets ?? 0) + RESETS / 3;
      await waitFor(`node ${node} to close its descriptors`, async () => {
        const { shards, sockets } = await store.descriptors(node);
        return shards === 0 && sockets <= socketsMax;
      });

      const cwd = join(store.nodes.foldersOf(node)[0] as string, ".minio.sys/tmp");
      const isStaged = (name: string): boolean => /^[\da-f-]{36}\./.test(name);
      await waitFor(`node ${node} to remove staged files`, () => !readdirSync(cwd).some(isStaged));
    }
    expect((await store.nodes.client(1).get("/flows/never")).status).toBe(404);
  });

  describe.each([
    ["local", 1],
    ["remote", 2],
  ])("an object is read whole if a %s data shard", (_, node) => {
    test("is corrupt", async () => {
      const { key, file } = await store.putWithDataOn(node, `corrupt-${node}`);
      const descriptor = openSync(file, "r+");
      writeSync(descriptor, "bitrot", Math.floor(statSync(file).size / 2));
      closeSync(descriptor);

      await store.expectObject(key, DATA);
    });

    test("is missing", async () => {
      const { key, file } = await store.putWithDataOn(node, `missing-${node}`);
      rmSync(file);

      await store.expectObject(key, DATA);
    });

    test("hangs", async () => {
      const { key, file } = await store.putWithDataOn(node, `hanging-${node}`);
      const fifo = join(top, `${scheme}-fifo-${node}`);
      expect(Bun.spawnSync(["mkfifo", fifo]).exitCode).toBe(0);
      expect(Bun.spawnSync(["ln", "-f", fifo, file]).exitCode).toBe(0);

      await store.expectObject(key, DATA);

      // With a writer, all who wait for the FIFO go on.
      const writer = openSync(fifo, "r+");
      rmSync(file, { force: true });
      closeSync(writer);
    });
  });

  /** Kills node 3 during a download of `key` and an upload. Returns the response to the upload. */
  async function transferAcrossKill(key: string): Promise<string> {
    await store.repeatUntilFlowing("download", DATA.length, () => store.expectObject(key, LONG));

    const download = store.request("GET", key, 0).socket;
    const upload = store.request("PUT", "uploaded", LONG.length).socket;
    await Promise.all([once(download, "readable"), send(upload, LONG.subarray(0, LONG.length / 2))]);
    await store.nodes.node(3).kill();

    upload.write(LONG.subarray(LONG.length / 2));
    const [downloaded, uploaded] = await Promise.all([readAll(download), readAll(upload)]);

    expect(downloaded.subarray(-LONG.length).equals(LONG)).toBe(true);
    return uploaded.toString();
  }

  test("a download and an upload outlive a node that is killed", async () => {
    const { key } = await store.putWithDataOn(3, "outliving");
    await store.put(key, LONG);

    // On a loaded machine the upload may have left out a slow drive before the kill. 2 + 2 cannot spare both.
    const response = await waitFor("an upload that loses only the killed node", async () => {
      const outcome = await transferAcrossKill(key);
      if (!SLOW_AND_KILLED.test(outcome)) return outcome;

      await store.nodes.start(3);
      return null;
    });

    expect(response).toStartWith("HTTP/1.1 200 ");
    await store.expectObject("uploaded", LONG);
  });
});
