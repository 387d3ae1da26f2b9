/** `sherd client` in the test's process: against a real server, and against one that misbehaves. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { COMMAND_TABLE } from "#app/client/command-table.ts";
import { runMc } from "#app/client/run.ts";
import { realClock } from "#base/sys/clock.ts";
import { realRng } from "#base/sys/rng.ts";
import { Interrupted, type Shell } from "#base/sys/shell.ts";
import { startLdapServer } from "../../support/ldap-server.ts";
import { PROGRAM } from "../../support/program.ts";
import { KEYS, type S3Server, startServer } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";

const SIGNER = { ...KEYS, region: "eu-west-1" };
const home = mkdtempSync(join(tmpdir(), "sherd-client-"));
let server: S3Server;
let respond: (request: Request, url: URL) => Response | Promise<Response>;
const fake = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: (request) => respond(request, new URL(request.url)) });

beforeAll(async () => {
  server = await startServer({ MINIO_REGION: "eu-west-1", MINIO_KMS_SECRET_KEY: `key:${btoa("k".repeat(32))}` });
});
afterAll(async () => {
  await fake.stop(true);
  await server.stop();
  rmSync(home, { recursive: true });
});

function environment(): Record<string, string> {
  return {
    MC_HOST_s: `http://${KEYS.user}:${KEYS.secret}@127.0.0.1:${server.port}`,
    MC_HOST_twin: `http://${KEYS.user}:${KEYS.secret}@127.0.0.1:${server.port}`,
    // The client cannot tell that this URL leads to the same server.
    MC_HOST_other: `http://${KEYS.user}:${KEYS.secret}@localhost:${server.port}`,
    MC_HOST_anyone: `http://127.0.0.1:${server.port}`,
    MC_HOST_fake: `http://key:fake-secret@127.0.0.1:${fake.port}`,
  };
}

/** `~` stands for the test's folder. Retries do not wait. */
async function mc(line: string, changes: Partial<Shell> & { readonly stdin?: string } = {}) {
  let out = "";
  let error = "";
  const code = await runMc("mc", line.replaceAll("~", home).split(" "), {
    env: environment(),
    homeFolder: () => home,
    clock: { ...realClock(), sleep: () => Promise.resolve() },
    rng: realRng(),
    columns: null,
    ask: null,
    input: () => new Blob([changes.stdin ?? ""]).stream(),
    write: async (data) => {
      out += Buffer.from(data).toString();
    },
    writeError: (text) => {
      error += text;
    },
    signal: new AbortController().signal,
    ...changes,
  });
  return { code, out, error };
}

async function ok(line: string, stdin = ""): Promise<string> {
  const { code, out, error } = await mc(line, { stdin });
  expect({ line, code, error }).toEqual({ line, code: 0, error: "" });
  return out;
}

async function refused(line: string, reason: string, stdin = ""): Promise<void> {
  expect(await mc(line, { stdin })).toMatchObject({ code: 1, error: expect.stringContaining(reason) });
}

async function keysIn(target: string): Promise<string[]> {
  const lines = (await ok(`ls -r --json ${target}`)).match(/.+/g) ?? [];
  return lines.map((line) => (JSON.parse(line) as { key: string }).key);
}

function write(files: Readonly<Record<string, string | Uint8Array>>): void {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(home, path)), { recursive: true });
    writeFileSync(join(home, path), content);
  }
}

const read = (path: string): string => readFileSync(join(home, path), "utf8");

function page(keys: readonly string[], rest = ""): Response {
  const contents = keys.map(
    (key) => `<Contents><Key>${key}</Key><Size>1</Size><LastModified>2020-01-01</LastModified></Contents>`,
  );
  return new Response(`<ListBucketResult>${contents.join("")}${rest}</ListBucketResult>`);
}

test("what the table does not name is refused by name, and no secret is repeated", async () => {
  await refused("admin heal s", '"admin heal"');
  await refused("mirror --active-active a s/b", "--active-active");
  await refused("mb", "usage: mb");
  await refused("mb typo/bucket", 'no alias "typo"');
  await refused("cp ~ typo/bucket", "alias");
  await refused("rm -r --force --dangerous s//logs", "bucket is empty");
  await refused("rm -r s/bucket", "--force");
  await refused("rb --force s", "--dangerous");
  await refused("cat s/bucket", "ALIAS/BUCKET/KEY");
  await refused("cat typo/bucket/key", "typo/bucket/key: there is no such alias or file");
  await refused("cat /", "/ is a folder");
  await refused("admin cluster iam import s typo.zip", "typo.zip does not exist");
  await refused("pipe s/bucket", "ALIAS/BUCKET/KEY");

  for (const line of ["alias set a http://h k -hidden", "alias set a http://k:hidden@h", "ls http://k:hidden@h/b"]) {
    expect(await mc(line)).toMatchObject({ code: 1, error: expect.not.stringContaining("hidden") });
  }
  for (const name of COMMAND_TABLE.keys()) expect(await ok(`${name} --help`)).toContain(`Usage: mc ${name} `);
});

test("an alias for the console's port is refused with that reason", async () => {
  respond = (_, { pathname }) =>
    pathname === "/-/hello"
      ? Response.json({ s3Scheme: "http", s3Port: 9000 })
      : new Response("<!doctype html>", { headers: { "content-type": "text/html" } });
  await refused(
    `alias set a http://127.0.0.1:${fake.port} key fake-secret`,
    "give the S3 address, http://127.0.0.1:9000",
  );
});

test.each(["ls fake", "stat fake/bucket/key", "rm fake/bucket/key", "mb fake/bucket", "admin info fake"])(
  "%s suggests https if the port uses TLS",
  async (line) => {
    respond = () => new Response("This port expects HTTPS.", { status: 400 });
    await refused(line, `give https://127.0.0.1:${fake.port}`);
  },
);

test("a list of buckets is followed to its last page", async () => {
  respond = (_, { searchParams }) => {
    const isFirst = !searchParams.has("continuation-token");
    const bucket = `<Bucket><Name>${isFirst ? "a" : "b"}</Name><CreationDate>2020-01-01</CreationDate></Bucket>`;
    const token = isFirst ? "<ContinuationToken>next</ContinuationToken>" : "";
    return new Response(`<ListAllMyBucketsResult><Buckets>${bucket}</Buckets>${token}</ListAllMyBucketsResult>`);
  };
  expect(await ok("ls fake")).toMatch(/ a\/\n.* b\/\n$/);
});

test("an alias is tried, and saved privately beside what mc has saved", async () => {
  write({ ".mc/config.json": '{"version":"10","new":1,"aliases":{"a":{"url":"http://a","license":"x"}}}' });
  const url = `http://127.0.0.1:${server.port}`;
  await refused(`alias set a ${url} ${KEYS.user} wrong-secret`, "the secret key is wrong");
  await ok(`config host add a ${url}`, `${KEYS.user}\n${KEYS.secret}\n`);

  expect(JSON.parse(read(".mc/config.json"))).toMatchObject({ new: 1, aliases: { a: { url, license: "x" } } });
  expect(statSync(join(home, ".mc/config.json")).mode & 0o777).toBe(0o600);
  await ok("ls a");
});

test("a server that does not listen yet gets at least the five seconds of mc", async () => {
  let waitedMs = 0;
  const sleep = async (ms: number): Promise<void> => {
    waitedMs += ms;
  };

  await mc("mb late/bucket", { env: { MC_HOST_late: "http://127.0.0.1:1" }, clock: { ...realClock(), sleep } });
  expect(waitedMs).toBeGreaterThan(5000);
});

test("`ready local` needs no alias, and finds the port of the server", async () => {
  const { code, out } = await mc("ready local", { env: { MINIO_ADDRESS: `:${server.port}` } });
  expect({ code, out }).toEqual({ code: 0, out: "The cluster 'local' is ready\n" });
});

test("files with odd names and large ones go there and back", async () => {
  const large = realRng().fill(new Uint8Array(9 * 1024 * 1024));
  write({ "up/a b+%2F ü.html": "odd", "up/sub/large": large, "up/sub.txt": "", "upper/other": "" });
  await ok("mb s/trip");
  await ok("cp -r ~/up s/trip");
  await ok("cp -r s/trip/up/ s/trip/again");
  await ok("cp -r s/trip/again/ ~/down");

  expect(await keysIn("s/trip/again")).toEqual(["a b+%2F ü.html", "sub.txt", "sub/large"]);
  expect(read("down/a b+%2F ü.html")).toBe("odd");
  expect(readFileSync(join(home, "down/sub/large")).equals(large)).toBe(true);
  expect(await ok("stat s/trip/up/sub.txt")).toContain("Content-Type: text/plain");
  await refused("cp -r s/trip s/trip/inner", "inside");

  let nowMs = 0;
  const clock = { ...realClock(), elapsedMs: () => (nowMs += 1000) };
  expect((await mc("cp s/trip/up/sub/large ~/bar", { columns: 80, clock })).error).toContain("#] 9.0 MiB of 9.0 MiB");
});

test("a key never leaves the target folder", async () => {
  await ok("mb s/escape");
  for (const key of ["in/../out", "in/fine"]) await ok(`pipe s/escape/${key}`, "x");

  await refused("cp -r s/escape/in/ ~/jail/cell", "cannot be the name of a file");
  await refused("mirror s/escape/in ~/jail/cell", "cannot be the name of a file");
  expect(readdirSync(join(home, "jail"), { recursive: true }).sort()).toEqual(["cell", "cell/fine"]);
});

test("rm takes a name for an object or a folder, never for the beginning of others", async () => {
  await ok("mb --with-versioning s/removal");
  for (const key of ["logs/a", "logs-old/a", "logs.txt"]) await ok(`pipe s/removal/${key}`);

  await ok("rm -r --force --older-than 1d s/removal");
  await ok("rm -r --force --dry-run s/removal");
  await ok("rm -r --force s/removal/logs");
  await refused("rm -r --force s/removal/logs", "only begin with it");
  expect(await keysIn("s/removal")).toEqual(["logs-old/a", "logs.txt"]);
  expect(await keysIn("--versions s/removal/logs/")).toEqual(["a", "a"]);

  await refused("rb s/removal", "BucketNotEmpty");
  await ok("rb --force s/removal");
});

test("mirror replaces and removes only when it is told to", async () => {
  write({ "site/a": "1", "site/b": "1", "site/keep.tmp": "1" });
  await ok("mb s/site");
  await ok("mirror ~/site s/site");

  write({ "site/a": "22" });
  for (const name of ["b", "keep.tmp"]) rmSync(join(home, "site", name));
  expect(await mc("mirror ~/site s/site")).toMatchObject({ out: "", error: expect.stringContaining("--overwrite") });
  await ok("mirror --overwrite --remove --dry-run ~/site s/site");
  expect(await ok("cat s/site/a s/site/b")).toBe("11");

  await ok("mirror --overwrite --remove --exclude *.tmp ~/site s/site");
  await refused("mirror --remove s/site/typo ~/site", "not a folder");
  expect(await keysIn("s/site")).toEqual(["a", "keep.tmp"]);
  expect(await ok("cat s/site/a")).toBe("22");
});

describe("doubled slashes", () => {
  /** Creates a bucket with the folder object `a/` and the object `a/x`. */
  async function createFolder(bucket: string): Promise<void> {
    await ok(`mb s/${bucket}`);
    expect((await server.call("PUT", `/${bucket}/a/`, { keys: SIGNER })).status).toBe(200);
    await ok(`pipe s/${bucket}/a/x`, "stored");
  }

  test("a source that lists nothing is not taken for an empty folder", async () => {
    await createFolder("doubled-source");
    write({ "doubled-backup/x": "backup" });

    for (const folder of ["/a", "/a/", "//a", "/a//", "a//", "/", "//"]) {
      await refused(`mirror --remove s/doubled-source/${folder} ~/doubled-backup`, "is not a folder");
      await refused(`cp -r s/doubled-source/${folder} ~/doubled-backup`, "does not exist");
      await refused(`mv -r s/doubled-source/${folder} ~/doubled-backup`, "does not exist");
    }
    expect(read("doubled-backup/x")).toBe("backup");
  });

  test("mirror replaces an object in a target that lists nothing only with --overwrite", async () => {
    await createFolder("doubled-target");
    write({ "doubled-files/x": "local" });

    for (const folder of ["/a", "/a/", "//a", "/a//"]) {
      await mc(`mirror ~/doubled-files s/doubled-target/${folder}`);
      expect([folder, await ok("cat s/doubled-target/a/x")]).toEqual([folder, "stored"]);
    }

    await ok("mirror --overwrite ~/doubled-files s/doubled-target//a");
    expect(await ok("cat s/doubled-target/a/x")).toBe("local");
  });

  test("mirror --remove keeps the copies whose leading slashes the target has dropped", async () => {
    await ok("mb s/doubled-keys s/doubled-copies");
    for (const key of ["a//-first", "a///x", "a//y//z"]) await ok(`pipe s/doubled-keys/${key}`, key);
    await ok("pipe s/doubled-copies/extra", "extra");

    for (const flags of ["", "", " --overwrite"]) {
      await ok(`mirror --remove${flags} s/doubled-keys/a s/doubled-copies`);
      expect(await keysIn("s/doubled-copies")).toEqual(["-first", "x", "y/z"]);
    }
  });

  test("cp copies a file into a folder that lists nothing", async () => {
    await createFolder("doubled-file");
    write({ "doubled-single/y": "local" });

    await ok("cp ~/doubled-single/y s/doubled-file//a");
    expect(await ok("cat s/doubled-file/a/y")).toBe("local");
  });

  test("a folder is not copied into itself", async () => {
    await createFolder("doubled-nest");

    for (const command of ["cp -r", "mirror"]) {
      for (const target of ["/a/b", "//a//b"]) {
        await refused(`${command} s/doubled-nest/a/ s/doubled-nest/${target}`, "inside of the other");
      }
    }
  });
});

test("a file that cannot be read stops no other, and is not taken for absent", async () => {
  write({ "holes/a": "1", "holes/z": "1" });
  symlinkSync(join(home, "unmounted"), join(home, "holes/link"));
  await ok("mb s/holes");
  await ok("pipe s/holes/mirror/link/backup");

  const warned = { code: 0, error: expect.stringContaining("leads nowhere") };
  expect(await mc("cp -r ~/holes/ s/holes/cp")).toMatchObject(warned);
  await refused("mirror --remove ~/holes s/holes/mirror", "nothing was removed");
  await refused("mirror --remove --exclude link ~/holes s/holes/mirror", "nothing was removed");
  await ok("mirror --remove --exclude link/* ~/holes s/holes/mirror");
  expect(await keysIn("s/holes")).toEqual(["cp/a", "cp/z", "mirror/a", "mirror/link/backup", "mirror/z"]);

  writeFileSync(Buffer.from(join(home, "holes/not-utf-8-\xff"), "latin1"), "1");
  await refused("cp -r ~/holes/ s/holes/again", "not-utf-8");
  expect(await keysIn("s/holes/again")).toEqual(["a", "z"]);
});

test("mirror removes no further file after a signal", async () => {
  write({ "stopped/a": "1", "stopped/b": "1" });
  respond = () => page([]);

  const controller = new AbortController();
  const interrupt = async (): Promise<void> => controller.abort(new Interrupted("SIGINT"));
  const { code } = await mc("mirror --remove fake/bucket ~/stopped", { signal: controller.signal, write: interrupt });
  expect({ code, left: readdirSync(join(home, "stopped")) }).toEqual({ code: 130, left: ["b"] });
});

test("anonymous changes one prefix, and keeps other statements", async () => {
  const deny = { Effect: "Deny", Principal: "*", Action: "s3:GetObject", Resource: "arn:aws:s3:::open/pub/no" };
  await ok("mb s/open");
  for (const key of ["pub/yes", "pub/no", "other"]) await ok(`pipe s/open/${key}`, "x");
  await ok("anonymous set-json - s/open", JSON.stringify({ Version: "2012-10-17", Statement: [deny] }));

  await ok("policy download s/open/pub/");
  expect(await ok("cat anyone/open/pub/yes")).toBe("x");
  for (const key of ["pub/no", "other"]) await refused(`cat anyone/open/${key}`, "AccessDenied");

  expect(await ok("anonymous set none s/open/pub/inner/")).toContain("is set to `download`");
  await ok("anonymous set none s/open/pub/");
  expect(JSON.parse(await ok("anonymous get-json s/open")).Statement).toMatchObject([{ Effect: "Deny" }]);
});

test("lifecycle rules survive export and import, and a mistyped filter is refused", async () => {
  await ok("mb s/rules");
  await ok("ilm add --id a --expiry-days 7 --prefix tmp/ --tags k=v+w s/rules");
  await ok("ilm rule import s/rules", await ok("ilm rule export s/rules"));
  await refused("ilm add --expiry-days 7 --tags = s/rules", "without a key");
  await refused("ilm add --expiry-days 7 --size-lt 0 s/rules", "matches nothing");

  const Tags = [{ Key: "k", Value: "v" }];
  for (const filter of [{ Filtre: {} }, { Filter: "tmp/" }, { Tags }, { Filter: { Prefix: { Value: "tmp/" } } }]) {
    const rule = { Status: "Enabled", Expiration: { Days: 1 }, ...filter };
    await refused("ilm import s/rules", "of a lifecycle rule", JSON.stringify({ Rules: [rule] }));
  }

  const Filter = { And: { Prefix: "tmp/", Tags: [{ Key: "k", Value: "v+w" }] } };
  const { Rules } = JSON.parse(await ok("ilm export s/rules"));
  expect(Rules).toEqual([{ ID: "a", Status: "Enabled", Filter, Expiration: { Days: 7 } }]);
});

test("a user gets a policy and a key [slow]", async () => {
  await ok("admin user add s anna anna-secret");
  await ok("admin policy set s readonly user=anna");
  await ok("admin policy attach s readonly --user anna");
  await ok("admin user svcacct add s anna --access-key annas-key");

  expect(await ok("admin user info s anna")).toContain("PolicyName: readonly");
  expect(await ok("admin accesskey info s annas-key")).toContain("ParentUser: anna");
});

test("as mc, the program passes a proxy by on this machine, and ends quietly when its reader has gone", async () => {
  await ok("mb s/long");
  await ok("pipe s/long/key", "x".repeat(1024 * 1024));

  const script = 'set -o pipefail; (exec -a mc "$@" cat s/long/key) | head -c 1';
  const env = { ...environment(), HOME: home, PATH: "/usr/bin:/bin", HTTP_PROXY: "http://127.0.0.1:1" };
  const shell = Bun.spawn(["bash", "-c", script, "-", ...PROGRAM], { env, stderr: "pipe" });
  expect({ error: await shell.stderr.text(), code: await shell.exited }).toEqual({ error: "", code: 141 });
});

describe("with a server that misbehaves", () => {
  const MORE = "<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>";

  test.each([
    ["fails", () => new Response("", { status: 500 })],
    ["is truncated", () => page(["y"], "<IsTruncated>true</IsTruncated>")],
    ["is out of order", () => page(["a"])],
  ])("mirror removes nothing if the listing %s", async (_, second) => {
    write({ "kept/a": "1", "kept/m": "1", "kept/x": "1", "kept/y": "1" });
    respond = (_request, url) => (url.searchParams.has("continuation-token") ? second() : page(["m", "x"], MORE));

    expect((await mc("mirror --remove fake/bucket ~/kept")).code).toBe(1);
    expect(readdirSync(join(home, "kept")).sort()).toEqual(["a", "m", "x", "y"]);
  });

  test("rm removes an object whose head needs the key of SSE-C, unless its age matters", async () => {
    respond = ({ method }) => new Response(null, { status: method === "HEAD" ? 400 : 204 });

    expect(await ok("rm fake/bucket/key")).toContain("Removed");
    await refused("rm --older-than 1d fake/bucket/key", "400");
  });

  test("mirror neither removes nor replaces through a link in the target", async () => {
    write({ "outside/file": "1", "outside/both": "1", "linked/extra": "1" });
    symlinkSync(join(home, "outside"), join(home, "linked/link"));
    respond = () => page(["link/both"]);

    await ok("mirror --remove fake/bucket ~/linked");
    expect([existsSync(join(home, "outside/file")), existsSync(join(home, "linked/extra"))]).toEqual([true, false]);
    expect(read("outside/both")).toBe("1");
  });

  test.each([
    [206, "abcdef"],
    [412, "old"],
  ])("a download that breaks and then gets %d leaves %s", async (status, content) => {
    const listener = Bun.listen({
      hostname: "127.0.0.1",
      port: 0,
      socket: {
        data(socket, request) {
          const head =
            "HTTP/1.1 200 OK\r\nConnection: close\r\nLast-Modified: 2020-01-01\r\nETag: e\r\nContent-Length: 6\r\n\r\n";
          const from = /range: bytes=(\d)-/i.exec(request.toString())?.[1];
          const rest = "abcdef".slice(Number(from));
          const resumed = `HTTP/1.1 ${status} X\r\nContent-Range: bytes ${from}-5/6\r\nContent-Length: ${rest.length}\r\n\r\n${rest}`;

          if (request.toString().startsWith("HEAD")) socket.end(head);
          else socket.end(from === undefined ? `${head}abc` : resumed);
        },
      },
    });
    write({ "broken/file": "old" });

    await mc("cp raw/bucket/key ~/broken/file", { env: { MC_HOST_raw: `http://127.0.0.1:${listener.port}` } });
    listener.stop(true);
    expect([readdirSync(join(home, "broken")), read("broken/file")]).toEqual([["file"], content]);
  });

  test.each([
    ["fails", 1],
    ["is interrupted", 130],
  ])("an upload that %s is removed", async (how, exitCode) => {
    const controller = new AbortController();
    const methods = new Set<string>();
    respond = async (request, url) => {
      await request.arrayBuffer();
      methods.add(url.searchParams.has("uploads") ? "begin" : request.method);
      if (request.method === "PUT" && how !== "fails") controller.abort(new Interrupted("SIGINT"));

      const body = "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>";
      return new Response(body, { status: request.method === "PUT" ? 403 : 200 });
    };
    write({ parts: new Uint8Array(9 * 1024 * 1024) });

    const { code } = await mc("cp ~/parts fake/bucket/", { signal: controller.signal });
    expect({ code, methods: [...methods] }).toEqual({ code: exitCode, methods: ["begin", "PUT", "DELETE"] });
  });
});

test("an object without a time is copied, and a filter by age fails for it", async () => {
  respond = () => new Response("content");

  expect((await mc("cp fake/bucket/ageless ~/ageless")).code).toBe(0);
  expect(readFileSync(join(home, "ageless"), "utf8")).toBe("content");
  expect((await mc("cp --older-than 1d fake/bucket/ageless ~/aged")).error).toContain("age");
});

test("no command prints a control character of a key", async () => {
  const key = "a\u007f\u009b\u202eb";
  await ok("mb s/controls");
  await ok(`pipe s/controls/${key}`, "content");

  const words = [...PROGRAM, "inspect", `s/controls/${key}`];
  const env = { ...process.env, ...environment() };
  const inspected = await new Response(Bun.spawn(words, { env, stderr: "inherit" }).stdout).text();
  const listed = await ok("ls --json s/controls");

  expect(JSON.parse(listed).key).toBe(key);
  for (const output of [inspected, listed]) expect(output).toContain("a\\u007f\\u009b\\u202eb");
});

test("--rewind decides each key once, also across pages, and copies the version of that time", async () => {
  const entry = (kind: string, key: string, id: string, year: number): string =>
    `<${kind}><Key>${key}</Key><VersionId>${id}</VersionId><Size>1</Size><LastModified>${year}-01-01</LastModified></${kind}>`;
  const first = [entry("Version", "a", "a3", 2023), entry("Version", "a", "a2", 2021)].join("");
  const second = [
    entry("Version", "a", "a1", 2020),
    entry("DeleteMarker", "b", "b2", 2021),
    entry("Version", "b", "b1", 2020),
    entry("Version", "c", "c1", 2023),
  ].join("");
  const more = "<IsTruncated>true</IsTruncated><NextKeyMarker>a</NextKeyMarker>";

  respond = (_, { searchParams }) => {
    if (!searchParams.has("versions")) return new Response(searchParams.get("versionId"));
    return new Response(
      `<ListVersionsResult>${searchParams.has("key-marker") ? second : first + more}</ListVersionsResult>`,
    );
  };
  await ok("cp -r --rewind 2022.06.01 fake/bucket ~/rewound");
  expect([readdirSync(join(home, "rewound")), read("rewound/a")]).toEqual([["a"], "a2"]);

  const tooEarly = await mc("cp -r --rewind 2001.01.01 fake/bucket ~/rewound");
  expect(tooEarly).toMatchObject({ code: 1, error: expect.stringContaining("no objects at that time") });
});

test.each([
  ["rm -r --force fake/bucket", { SHERD_DRY_RUN: "on" }, "SHERD_DRY_RUN is not a setting"],
  ["find fake/bucket --name [^a]*", {}, "--name supports only"],
  ["find fake/bucket --regex ^[[:alpha:]]+$", {}, "--regex does not support classes"],
  ["version info key:hidden@host/bucket", {}, "that is not an alias"],
])("%s with %j is refused, not misunderstood", async (line, variables, reason) => {
  const { code, error } = await mc(line, { env: { ...environment(), ...variables } });
  expect([code, error]).toEqual([1, expect.stringContaining(reason)]);
});

test("a job is not started again if the server may have started it", async () => {
  let starts = 0;
  respond = () => {
    starts++;
    return new Response("", { status: 504 });
  };
  await refused("batch start fake -", "may have been carried out", "expire: {}");
  expect(starts).toBe(1);
});

test("batch status redraws one line of progress, and prints only the result", async () => {
  let polls = 0;
  respond = () => {
    polls++;
    const replicate = { objects: 1000 * polls, objectsFailed: 0, bytesTransferred: 1024 * polls };
    return Response.json({ LastMetric: { complete: polls === 3, failed: false, replicate } });
  };

  const clock = { ...realClock(), sleep: () => Promise.resolve(), elapsedMs: () => 1000 * polls };
  const { out, error } = await mc("batch status fake id", { columns: 80, clock });
  expect(error).toContain("\rin-progress: 2,000 objects, 2.0 KiB");
  expect(out).toBe("complete: 3,000 objects, 3.0 KiB\n");
});

test("a shared link is signed for the server's region, and an export keeps the earlier one", async () => {
  await ok("mb s/shared");
  await ok("pipe s/shared/a+b", "content");
  const { share } = JSON.parse(await ok("share download --json s/shared/a+b")) as { share: string };
  expect(await (await fetch(share)).text()).toBe("content");

  write({ "exports/iam.zip": "earlier" });
  await ok("admin cluster iam export s -o ~/exports/iam.zip");
  const [latest = "", earlier = ""] = readdirSync(join(home, "exports")).sort();
  expect([read(`exports/${latest}`).slice(0, 2), read(`exports/${earlier}`)]).toEqual(["PK", "earlier"]);
  expect(statSync(join(home, "exports", latest)).mode & 0o777).toBe(0o600);
});

test("it sets what the console can and mc cannot", async () => {
  await ok("mb s/blocked");
  await ok("anonymous block s/blocked");
  await refused("anonymous set download s/blocked", "403");
  await ok("anonymous unblock s/blocked");
  await ok("anonymous set download s/blocked");

  await ok("ilm rule add --abort-upload-days 3 s/blocked");
  expect(await ok("ilm rule ls s/blocked")).toContain('"DaysAfterInitiation":3');
});

test("a user of LDAP gets a policy and an access key [slow]", async () => {
  const ldap = await startLdapServer([
    { dn: "cn=lookup", password: "password", attributes: {} },
    { dn: "uid=alice,ou=people", password: "password", attributes: { uid: ["alice"] } },
  ]);
  const other = await startServer({
    MINIO_IDENTITY_LDAP_SERVER_ADDR: ldap.address,
    MINIO_IDENTITY_LDAP_SERVER_INSECURE: "on",
    MINIO_IDENTITY_LDAP_LOOKUP_BIND_DN: "cn=lookup",
    MINIO_IDENTITY_LDAP_LOOKUP_BIND_PASSWORD: "password",
    MINIO_IDENTITY_LDAP_USER_DN_SEARCH_BASE_DN: "ou=people",
    MINIO_IDENTITY_LDAP_USER_DN_SEARCH_FILTER: "(uid=%s)",
  });

  try {
    await ok(`alias set ldap http://127.0.0.1:${other.port} ${KEYS.user} ${KEYS.secret}`);
    await ok("idp ldap policy attach ldap readwrite --user alice");
    await ok("idp ldap accesskey create ldap alice --access-key alices-key");
    await ok("idp ldap accesskey disable ldap alices-key");
    for (const who of ["--all", "alice"])
      expect(await ok(`idp ldap accesskey list ldap ${who}`)).toContain("alices-key");
  } finally {
    await Promise.all([other.stop(), ldap.stop()]);
  }
});

describe.each(["AES256", "aws:kms"])("an object with tags and the encryption %s", (algorithm) => {
  const bucket = algorithm === "AES256" ? "sse-s3" : "sse-kms";
  const source = `s/${bucket}/f/secret`;

  beforeAll(async () => {
    await ok(`mb --with-versioning s/${bucket} s/${bucket}-plain s/${bucket}-default`);
    await ok(`pipe --tags a=b --attr x-amz-server-side-encryption=${algorithm} ${source}`, "secret");
  });

  async function expectKept(object: string): Promise<void> {
    const { metadata } = JSON.parse(await ok(`stat --json ${object}`));
    expect(metadata).toMatchObject({ "X-Amz-Server-Side-Encryption": algorithm, "X-Amz-Tagging-Count": "1" });
  }

  test.each([
    ["cp -r", `s/${bucket}/on-server`],
    ["cp -r", `s/${bucket}-plain/on-server`],
    ["cp -r", `twin/${bucket}/through-client`],
    ["cp -r --attr colour=red", `s/${bucket}/new-metadata`],
    ["mirror", `s/${bucket}/mirrored`],
  ])("keeps both after %s to %s", async (command, target) => {
    await ok(`${command} s/${bucket}/f/ ${target}`);
    await expectKept(`${target}/secret`);
  });

  test("keeps both when its folder is restored, and its unchanged neighbour is not stored again", async () => {
    await ok(`pipe s/${bucket}/f/untouched`);
    const { lastModified } = JSON.parse(await ok(`ls --json s/${bucket}/f/untouched`));
    await waitFor("a write to get a later time", async () => {
      await ok(`pipe s/${bucket}/probe`);
      return JSON.parse(await ok(`ls --json s/${bucket}/probe`)).lastModified > lastModified;
    });
    await ok(`rm ${source}`);

    await ok(`cp -r --rewind ${lastModified} s/${bucket}/f/ s/${bucket}/f`);
    await expectKept(source);
    expect(await keysIn(`--versions s/${bucket}/f/`)).toEqual(["secret", "secret", "secret", "untouched"]);
  });

  test("keeps both after mv and undo", async () => {
    await ok(`cp ${source} s/${bucket}/old`);
    await ok(`mv s/${bucket}/old s/${bucket}/new`);
    await ok(`pipe s/${bucket}/new`, "mistake");
    await ok(`undo s/${bucket}/new`);
    await expectKept(`s/${bucket}/new`);
  });

  test("gets the default encryption of another bucket, or a warning if another server has no default", async () => {
    await ok(`encrypt set sse-s3 s/${bucket}-default`);
    for (const alias of ["s", "other"]) {
      await ok(`cp ${source} ${alias}/${bucket}-default`);
      expect(await ok(`stat s/${bucket}-default/secret`)).toContain("AES256");
    }

    const warned = { code: 0, error: expect.stringContaining("stored unencrypted") };
    expect(await mc(`cp ${source} other/${bucket}-plain`)).toMatchObject(warned);
  });
});

test("cp --attr changes the metadata of an object without transferring the object", async () => {
  await ok("mb s/retyped");
  await ok("pipe --tags a=b --attr Colour=red;Cache-Control=no-store s/retyped/key", "content");

  const methods: string[] = [];
  respond = (request, url) => {
    if (url.pathname !== "/bucket/key") return new Response("<ListBucketResult></ListBucketResult>");

    methods.push(request.headers.has("x-amz-copy-source") ? "COPY" : request.method);
    const headers = { "last-modified": new Date(0).toUTCString(), etag: '"etag"' };
    return new Response("<CopyObjectResult></CopyObjectResult>", { headers });
  };
  await ok("cp --attr Content-Type=video/mp4 fake/bucket/key fake/bucket/key");
  expect(methods.filter((method) => method !== "HEAD")).toEqual(["COPY"]);

  await ok("cp --attr Content-Type=video/mp4 s/retyped/key s/retyped/key");
  await ok("cp --tags a=c&d=e s/retyped/key s/retyped/key");
  expect(JSON.parse(await ok("stat --json s/retyped/key")).metadata).toMatchObject({
    "Content-Type": "video/mp4",
    "Cache-Control": "no-store",
    "X-Amz-Meta-Colour": "red",
    "X-Amz-Tagging-Count": "2",
  });
});

describe("mv", () => {
  const KEYS_BEFORE = ["a/a/x", "a/x", "b/x"];
  let buckets = 0;

  test.each([
    "s/B/a/x s/B/a/x",
    "--attr a=b s/B/a/x s/B/a/",
    "s/B/a/x twin/B/a/x",
    "s/B/a/x other/B/a/x",
    "-r s/B/a twin/B",
    "-r s/B other/B",
    "-r s/B/a/ s/B",
    "s/B/a/x s/B/b/x s/B/c/",
    "s/B/a/x s/B/b/x s/B/b/",
    "-r s/B/a/ s/B/b/ s/B/c",
    "s/B/a/x s/missing/",
    "s/B/a/x anyone/B/c",
    "s/B/a/x /dev/null",
  ])("%s fails, and loses no content [slow]", async (operands) => {
    const bucket = `move-${++buckets}`;
    await ok(`mb s/${bucket}`);
    await Promise.all(KEYS_BEFORE.map((key) => ok(`pipe s/${bucket}/${key}`, key)));

    expect((await mc(`mv ${operands.replaceAll("B", bucket)}`)).code).toBe(1);

    const contents = await Promise.all((await keysIn(`s/${bucket}`)).map((key) => ok(`cat s/${bucket}/${key}`)));
    expect(contents.sort()).toEqual(KEYS_BEFORE);
  });

  test("keeps an object whose source name differs only by a leading slash", async () => {
    await ok("mb s/slashed");
    await ok("pipe s/slashed/a/x", "content");

    await refused("mv --attr a=b s/slashed//a/x s/slashed/a/x", "is the same object");
    await refused("mv s/slashed//a//x twin/slashed/a/", "is the same object");
    expect(await ok("cat s/slashed/a/x")).toBe("content");

    await ok("mv s/slashed//a/x s/slashed/b");
    expect(await keysIn("s/slashed")).toEqual(["b"]);
  });

  test("keeps a file or an object that changes during the copy", async () => {
    write({ "busy/file": "old" });
    await ok("mb s/busy");
    await ok("pipe s/busy/object", "old");

    const changes = {
      "~/busy/file": async () => write({ "busy/file": "newer" }),
      "s/busy/object": () => ok("pipe s/busy/object", "newer"),
    };
    for (const [source, change] of Object.entries(changes)) {
      respond = () => change().then(() => new Response());
      await refused(`mv ${source} fake/bucket/`, "was not removed");
      expect(await ok(`cat ${source}`)).toBe("newer");
    }
  });

  test("moves an object with its tags to the same key on another server", async () => {
    await ok("mb s/leaving");
    await ok("pipe --tags a=b s/leaving/key");

    const tags: unknown[] = [];
    respond = ({ method, headers }) => {
      if (method === "PUT") tags.push(headers.get("x-amz-tagging"));
      return new Response(null, { status: method === "PUT" ? 200 : 404 });
    };
    await ok("mv s/leaving/key fake/leaving/");
    expect([tags, await keysIn("s/leaving")]).toEqual([["a=b"], []]);
  });

  test("removes no file behind a link, and never moves two keys to one file", async () => {
    write({ "moved/a/x": "small", "moved/A/x": "capital", "beyond/file": "1", "folded/a/old": "1" });
    symlinkSync(join(home, "beyond"), join(home, "moved/link"));
    await ok("mb s/folded");

    await ok("mv -r ~/moved/ s/folded");
    expect(await keysIn("~/moved")).toEqual(["link/file"]);

    // The link imitates a file system that ignores case.
    symlinkSync("a", join(home, "folded/A"));
    await refused("mv -r s/folded ~/folded", "was written during this command");
    const [left] = await keysIn("s/folded");
    expect([read("folded/a/x"), await ok(`cat s/folded/${left}`)].sort()).toEqual(["capital", "small"]);
  });
});

describe("undo", () => {
  // Each key spells its own history: P is an upload, and D a delete.
  const HISTORIES = ["P", "PD", "PP", "PDD", "PDP", "PPD", "PPP"];

  test.each([1, 2])(
    "--last %d restores the earlier content, and keeps every uploaded version [slow]",
    async (count) => {
      const bucket = `undo-${count}`;
      await ok(`mb --with-versioning s/${bucket}`);
      const replay = async (key: string): Promise<void> => {
        for (const [at, change] of [...key].entries()) {
          await server.call(change === "P" ? "PUT" : "DELETE", `/${bucket}/${key}`, { keys: SIGNER, body: `${at}` });
        }
      };
      await Promise.all(HISTORIES.map(replay));

      const uploads = async () => (await ok(`ls --versions s/${bucket}`)).match(/\S+(?= v\d+ PUT)/g) ?? [];
      const before = await uploads();
      await ok(`undo -r --force --dry-run s/${bucket}`);
      await ok(`undo -r --force --last ${count} s/${bucket}`);

      expect(await uploads()).toEqual(expect.arrayContaining(before));
      for (const key of HISTORIES) {
        const at = key.length - count - 1;
        expect([key, (await mc(`cat s/${bucket}/${key}`)).out]).toEqual([key, key[at] === "P" ? `${at}` : ""]);
      }
    },
  );

  test.each([
    "<Status>Suspended</Status>",
    "<Status>Enabled</Status><ExcludedPrefixes><Prefix>t*p/</Prefix></ExcludedPrefixes>",
  ])("is refused with %s, where it would destroy the object", async (setting) => {
    const body = `<VersioningConfiguration>${setting}</VersioningConfiguration>`;
    await ok("mb -p s/undo-refused");
    await server.call("PUT", "/undo-refused", { keys: SIGNER, query: "versioning", body });
    await ok("pipe s/undo-refused/tmp/key", "only copy");

    await refused("undo s/undo-refused/tmp/key", "versioning");
    expect(await ok("cat s/undo-refused/tmp/key")).toBe("only copy");
  });
});

test("--incomplete lists and removes only the uploads that are named, and no object", async () => {
  await ok("mb s/unfinished");
  await ok("pipe s/unfinished/logs/a");
  for (const key of ["logs/a", "logs/a", "logs/a%2B", "logs-old"]) {
    await server.call("POST", `/unfinished/${key}`, { keys: SIGNER, query: "uploads" });
  }

  for (const flag of ["--dry-run", "--older-than 1d"]) await ok(`rm -I -r --force ${flag} s/unfinished`);
  expect(await keysIn("-I s/unfinished/logs")).toEqual(["a", "a", "a+"]);

  await ok("rm -I s/unfinished/logs/a");
  await refused("rm -I s/unfinished/logs/a", "no unfinished upload");
  expect(await keysIn("-I s/unfinished")).toEqual(["logs-old", "logs/a+"]);

  await ok("rm -I -r --force s/unfinished/logs");
  expect([await keysIn("-I s/unfinished"), await keysIn("s/unfinished")]).toEqual([["logs-old"], ["logs/a"]]);
});

test("a list of uploads is followed to its last page", async () => {
  respond = (_, { searchParams }) => {
    const isFirst = searchParams.get("upload-id-marker") !== "u";
    const upload = `<Upload><Key>${isFirst ? "a" : "b"}</Key></Upload>`;
    const next = `<IsTruncated>${isFirst}</IsTruncated><NextUploadIdMarker>u</NextUploadIdMarker>`;
    return new Response(`<ListMultipartUploadsResult>${upload}${next}</ListMultipartUploadsResult>`);
  };
  expect(await keysIn("-I fake/bucket")).toEqual(["a", "b"]);
});

describe("mirror --watch", () => {
  /** Runs one step in each pause between two passes, and interrupts the command after the last pass. */
  async function watch(operands: string, steps: (() => unknown)[]) {
    const controller = new AbortController();
    const nowMs = Date.now();
    const sleep = async (): Promise<void> => {
      if (steps.length === 0) controller.abort(new Interrupted("SIGINT"));
      await steps.shift()?.();
    };

    const clock = { ...realClock(), nowMs: () => nowMs, sleep };
    const result = await mc(`mirror --watch ${operands}`, { signal: controller.signal, clock });
    expect(result).toMatchObject({ code: 130 });
    return result;
  }

  function writeAt(path: string, content: string, time: string): void {
    write({ [path]: content });
    utimesSync(join(home, path), new Date(time), new Date(time));
  }

  test("copies each change once whatever its time is, and resumes after a failure", async () => {
    await ok("mb --with-versioning s/watched");
    writeAt("watched/a", "1", "2037-01-01");

    const { error } = await watch("--overwrite --remove ~/watched s/watched", [
      () => write({ "watched/b": "1" }),
      () => writeAt("watched/a", "2", "2001-01-01"),
      () => rmSync(join(home, "watched"), { recursive: true }),
      () => writeAt("watched/a", "2", "2001-01-01"),
    ]);

    expect(error).toContain("is gone");
    expect([await keysIn("s/watched"), await ok("cat s/watched/a")]).toEqual([["a"], "2"]);
    expect(await keysIn("--versions s/watched")).toEqual(["a", "a", "b", "b"]);
  });

  test("without flags it waits for a file that is being written, and neither replaces nor removes", async () => {
    await ok("mb s/growing");
    write({ "growing/a": "half" });

    const { error } = await watch("~/growing s/growing", [
      () => writeAt("growing/a", "complete", "2001-01-01"),
      () => writeAt("growing/a", "changed", "2002-01-01"),
      () => undefined,
      () => rmSync(join(home, "growing/a")),
    ]);

    expect(await ok("cat s/growing/a")).toBe("complete");
    expect(error.match(/--overwrite/g)).toHaveLength(1);
  });
});
