/** SFTP with OpenSSH's client. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { generateKeyPairSync, sign } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, readlinkSync, realpathSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Authorities } from "#api/sftp/certificates.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { type LdapServer, startLdapServer } from "../../support/ldap-server.ts";
import { KEYS, md5, type S3Server, startServer, texts } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";

const HAS_CLIENT = ["sftp", "scp", "ssh-keygen"].every((name) => Bun.which(name) !== null);
const OPTIONS = ["StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "IdentitiesOnly=yes", "LogLevel=ERROR"];
let cwd: string;
let s3: S3Server;
let root: AdminClient;
let ldap: LdapServer;
let port: string;

function keygen(...words: string[]): void {
  expect(Bun.spawnSync(["ssh-keygen", "-q", ...words], { cwd }).exitCode).toBe(0);
}

interface Login {
  readonly user: string;
  readonly password?: string;
  readonly key?: string;
}

function spawn(program: string, { user, password = "", key }: Login, ...words: string[]) {
  const method =
    key === undefined ? ["PreferredAuthentications=password"] : ["PasswordAuthentication=no", `IdentityFile=${key}`];
  const options = [...OPTIONS, ...method, "BatchMode=no", "NumberOfPasswordPrompts=1", `User=${user}`];
  const env = {
    PATH: process.env["PATH"],
    SSH_ASKPASS: join(cwd, "askpass"),
    SSH_ASKPASS_REQUIRE: "force",
    PASSWORD: password,
  };
  const all = [program, "-F", "/dev/null", ...options.flatMap((option) => ["-o", option]), "-P", port, ...words];
  return Bun.spawn(all, { cwd, env, stdin: "pipe", stdout: "pipe", stderr: "pipe" });
}

/** Runs a batch, which ends at the first command that fails unless it begins with a dash. */
async function sftp(login: Login, commands: string): Promise<{ code: number; out: string; error: string }> {
  const client = spawn("sftp", login, "-b", "-", "127.0.0.1");
  await client.stdin.write(`${commands}\n`);
  await client.stdin.end();
  const [out, error] = await Promise.all([client.stdout.text(), client.stderr.text()]);
  return { code: await client.exited, out, error };
}

const ROOT = { user: KEYS.user, password: KEYS.secret };
const metrics = async () => (await s3.call("GET", "/minio/v2/metrics/node", { anonymous: true })).text;
const keysOf = async (bucket: string): Promise<string[]> => texts((await s3.call("GET", `/${bucket}`)).text, "Key");

describe.if(HAS_CLIENT)(`SFTP${HAS_CLIENT ? "" : " (skipped: OpenSSH's client is not installed)"}`, () => {
  beforeAll(async () => {
    cwd = mkdtempSync(join(tmpdir(), "sherd-sftp-"));
    for (const name of ["host", "authority", "stranger", "user"]) keygen("-t", "ed25519", "-N", "", "-f", name);
    writeFileSync(join(cwd, "askpass"), '#!/bin/sh\necho "$PASSWORD"\n', { mode: 0o700 });
    writeFileSync(join(cwd, "small.txt"), "small");
    ldap = await startLdapServer([
      { dn: "cn=lookup,dc=example", password: "lookup-password", attributes: {} },
      { dn: "uid=alice,dc=example", password: "alice-password", attributes: { uid: ["alice"] } },
    ]);
    const environment = {
      SHERD_SFTP: "address=127.0.0.1:0;ssh-private-key=host;trusted-user-ca-key=authority.pub",
      SHERD_PROMETHEUS_AUTH_TYPE: "public",
      MINIO_KMS_SECRET_KEY: `key:${btoa("k".repeat(32))}`,
      MINIO_IDENTITY_LDAP_SERVER_ADDR: ldap.address,
      MINIO_IDENTITY_LDAP_SERVER_INSECURE: "on",
      MINIO_IDENTITY_LDAP_LOOKUP_BIND_DN: "cn=lookup,dc=example",
      MINIO_IDENTITY_LDAP_LOOKUP_BIND_PASSWORD: "lookup-password",
      MINIO_IDENTITY_LDAP_USER_DN_SEARCH_BASE_DN: "dc=example",
      MINIO_IDENTITY_LDAP_USER_DN_SEARCH_FILTER: "(uid=%s)",
    };
    s3 = await startServer(environment, cwd);
    root = new AdminClient(s3);
    port = /^sherd_sftp_up.*port="(\d+)"/m.exec(await metrics())?.[1] ?? "";
  });
  afterAll(() => Promise.all([s3.stop(), ldap.stop()]));

  test("files go up and down whole, and directories are prefixes", async () => {
    const large = crypto.getRandomValues(new Uint8Array(9 * 1024 * 1024 + 7));
    writeFileSync(join(cwd, "large"), large);
    const commands = `mkdir files\ncd files\nmkdir "a dir"\nput -p large "a dir/fü+x"\nput small.txt part
      rename part small.txt\nput small.txt gone\nrm gone\nget "a dir/fü+x" back\nls -1\n-rmdir "a dir"\n-get absent`;
    const { code, out, error } = await sftp(ROOT, commands);
    expect([code, error]).toEqual([0, expect.stringMatching(/rmdir.*Failure[\s\S]*absent.*not found/)]);
    expect(out).toContain("a dir\nsmall.txt\n");
    expect(await keysOf("files")).toEqual(["a dir/", "a dir/fü+x", "small.txt"]);
    expect(md5(readFileSync(join(cwd, "back")))).toEqual(md5(large));
    expect(md5((await s3.call("GET", "/files/a%20dir/f%C3%BC%2Bx")).body)).toEqual(md5(large));
  });

  test("a renamed file stays encrypted", async () => {
    await s3.call("PUT", "/sealed");
    await s3.call("PUT", "/sealed/old", { body: "secret", headers: { "x-amz-server-side-encryption": "aws:kms" } });

    await sftp(ROOT, "rename sealed/old sealed/new");
    expect((await s3.call("HEAD", "/sealed/new")).headers.get("x-amz-server-side-encryption")).toBe("aws:kms");

    for (const path of ["/sealed/new", "/sealed"]) await s3.call("DELETE", path);
  });

  test("a resumed upload is refused and changes nothing, and scp replaces a longer file", async () => {
    expect((await sftp(ROOT, "reput large files/small.txt")).code).toBe(1);
    expect((await s3.call("GET", "/files/small.txt")).text).toBe("small");
    writeFileSync(join(cwd, "tiny"), "t");
    expect(await spawn("scp", ROOT, "-s", "tiny", "127.0.0.1:/files/small.txt").exited).toBe(0);
    const { text, headers } = await s3.call("GET", "/files/small.txt");
    expect([text, headers.get("content-type")]).toEqual(["t", "text/plain"]);
  });

  test("dot segments and encodings in a path lead to no key that S3 would refuse", async () => {
    const Statement = [{ Effect: "Allow", Action: ["s3:GetObject"], Resource: ["arn:aws:s3:::files/a dir/*"] }];
    const sealed = { accessKey: "reader", secretKey: "reader-secret", policy: { Version: "2012-10-17", Statement } };
    await root.call("PUT", "add-service-account", { sealed });

    const ups = ["../", "%2e%2e/", "..%2f", "/../", "../../../files/"];
    const commands = ups.map((up) => `-get "/files/a dir/${up}small.txt" leaked`);
    expect((await sftp({ user: "reader", password: sealed.secretKey }, commands.join("\n"))).code).toBe(0);
    expect(readdirSync(cwd)).not.toContain("leaked");
  });

  test("a user who may read a file but not list its directory learns that the file is missing", async () => {
    const Statement = [{ Effect: "Allow", Action: ["s3:GetObject"], Resource: ["arn:aws:s3:::files/a dir/*"] }];
    const sealed = { accessKey: "getter", secretKey: "getter-secret", policy: { Version: "2012-10-17", Statement } };
    await root.call("PUT", "add-service-account", { sealed });

    const commands = '-cd "/files/a dir/missing"\n-cd /files/missing';
    const { error } = await sftp({ user: "getter", password: sealed.secretKey }, commands);
    expect(error.match(/No such file|Permission denied/g)).toEqual(["No such file", "Permission denied"]);
  });

  test("no path leads to another API than S3", async () => {
    const paths = ["/minio/admin/v3/export-iam", "/files/../minio/admin/v3/info", "/minio/v2/metrics/node"];
    const commands = [...paths, "/minio/health/live"].map((path) => `-get ${path} leaked`);
    const { error } = await sftp(ROOT, [...commands, "-put small.txt /minio/admin/v3/config"].join("\n"));
    expect(error.match(/not found|Permission denied/g)).toHaveLength(5);
    expect(readdirSync(cwd)).not.toContain("leaked");
  });

  test("a user has its S3 permissions, judged by the address of the SFTP client", async () => {
    const Condition = { IpAddress: { "aws:SourceIp": "127.0.0.9/32" } };
    const Statement = [
      { Effect: "Allow", Action: ["s3:PutObject"], Resource: ["arn:aws:s3:::files/drop/*"], Condition },
    ];
    const login = { user: "dropper=svc", password: "dropper-secret" };
    const sealed = { accessKey: "dropper", secretKey: login.password, policy: { Version: "2012-10-17", Statement } };
    await root.call("PUT", "add-service-account", { sealed });
    expect((await sftp(login, "put small.txt files/drop/denied")).error).toContain("Permission denied");
    const elsewhere = spawn(
      "scp",
      login,
      "-s",
      "-o",
      "BindAddress=127.0.0.9",
      "small.txt",
      "127.0.0.1:/files/drop/allowed",
    );
    expect([await elsewhere.stderr.text(), await elsewhere.exited]).toEqual(["", 0]);
    expect((await keysOf("files")).filter((key) => key.startsWith("drop"))).toEqual(["drop/allowed"]);
    expect((await sftp({ ...login, password: "wrong" }, "pwd")).code).toBe(255);
  });

  test("costly key exchanges are not offered", async () => {
    const client = spawn("sftp", ROOT, "-o", "KexAlgorithms=diffie-hellman-group16-sha512", "127.0.0.1");
    const error = await client.stderr.text();
    expect([await client.exited, /offer: .*diffie/.test(error)]).toEqual([255, false]);
  });

  test("the idle connections of a user who is disabled are closed, also those of its access keys", async () => {
    const query = "accessKey=leaver";
    await root.call("PUT", "add-user", { query, sealed: { secretKey: "leaver-secret", status: "enabled" } });
    const sealed = { targetUser: "leaver", accessKey: "leavers-key", secretKey: "leaver-secret" };
    await root.call("PUT", "add-service-account", { sealed });
    const clients = ["leaver", "leavers-key"].map((user) =>
      spawn("sftp", { user, password: "leaver-secret" }, "-b", "-", "127.0.0.1"),
    );
    for (const { stdin, stdout } of clients) {
      await stdin.write("pwd\n");
      await stdin.flush();
      expect((await stdout.getReader().read()).done).toBe(false);
    }

    await root.call("PUT", "set-user-status", { query: `${query}&status=disabled` });
    await waitFor("the end of both connections", async () => /^sherd_sftp_connections\S* 0$/m.test(await metrics()));
    for (const { stdin } of clients) await stdin.end();
    await Promise.all(clients.map(({ exited }) => exited));
  });

  test("a client of the S3 port cannot name its address as the SFTP process does", async () => {
    const keys = { ...KEYS, user: "dropper", secret: "dropper-secret" };
    for (const token of ["", "0".repeat(64)]) {
      const headers = { "x-sherd-gateway-token": token, "x-sherd-gateway-client": "127.0.0.9" };
      expect((await s3.call("PUT", "/files/drop/forged", { keys, headers })).code).toBe("AccessDenied");
    }
  });

  test("LDAP passwords and certificates of the trusted authority log in", async () => {
    await root.call("POST", "idp/ldap/policy/attach", { sealed: { user: "alice", policies: ["readwrite"] } });
    expect((await sftp({ user: "alice", password: "alice-password" }, "ls files")).code).toBe(0);
    keygen("-s", "authority", "-I", "id", "-n", `dropper,${KEYS.user}`, "user.pub");
    const codes = ["dropper", KEYS.user].map(async (user) => (await sftp({ user, key: "user" }, "pwd")).code);
    expect(await Promise.all(codes)).toEqual([0, 255]);
  });

  test("an access key with the name of an LDAP user does not lock that user out", async () => {
    await root.call("PUT", "add-service-account", { sealed: { accessKey: "alice", secretKey: "squatter-secret" } });

    const codes = [];
    for (const password of ["alice-password", "squatter-secret", "wrong"]) {
      codes.push((await sftp({ user: "alice", password }, "pwd")).code);
    }
    expect(codes).toEqual([0, 0, 255]);
  });

  test("a certificate must be trusted, current, unrestricted, for this user, and its key must have signed", () => {
    keygen("-t", "ecdsa", "-N", "", "-f", "ecdsa");
    keygen("-t", "rsa", "-b", "1024", "-N", "", "-f", "rsa");
    const read = (name: string): string => readFileSync(join(cwd, name), "utf8");
    const authorities = new Authorities(["authority", "ecdsa", "rsa"].map((name) => read(`${name}.pub`)).join(""));
    const field = (bytes: Uint8Array): Buffer => Buffer.concat([Buffer.of(0, 0, 0, bytes.length), bytes]);
    const { publicKey, privateKey } = generateKeyPairSync("ed25519");
    const type = field(Buffer.from("ssh-ed25519"));
    const raw = Buffer.from(publicKey.export({ format: "jwk" }).x ?? "", "base64url");
    writeFileSync(join(cwd, "own.pub"), `ssh-ed25519 ${Buffer.concat([type, field(raw)]).toBase64()}\n`);
    const signature = Buffer.concat([type, field(sign(null, Buffer.from("session"), privateKey))]).toBase64();
    const admits = (signer: string, flags: string, signed = "session"): boolean => {
      keygen("-s", signer, "-I", "id", ...flags.split(" "), "own.pub");
      const certificate = read("own-cert.pub").split(" ")[1] ?? "";
      return authorities.admit("anna", { certificate, signed: btoa(signed), signature }, Date.UTC(2030, 0));
    };
    for (const signer of ["authority", "ecdsa", "rsa"]) expect(admits(signer, "-n anna")).toBe(true);
    for (const flags of [
      "-n berta",
      "-z 1",
      "-n anna -h",
      "-n anna -V 20200101:20210101",
      "-n anna -O force-command=x",
    ])
      expect([flags, admits("authority", flags)]).toEqual([flags, false]);
    expect([admits("stranger", "-n anna"), admits("authority", "-n anna", "other")]).toEqual([false, false]);
  });

  test("the server outlives its SFTP process, and starts another [slow]", async () => {
    const isOurs = (pid: string): boolean => {
      try {
        return (
          readlinkSync(`/proc/${pid}/cwd`) === realpathSync(cwd) &&
          readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("sftp-child")
        );
      } catch {
        return false;
      }
    };
    process.kill(Number(readdirSync("/proc").find(isOurs)), "SIGKILL");
    const restarted = /^sherd_sftp_up\S* 1$[\s\S]*^sherd_sftp_restarts_total\S* [1-9]/m;
    await waitFor("a new SFTP process", async () => restarted.test(await metrics()));
    expect((await sftp(ROOT, "ls files")).code).toBe(0);
  });
});
