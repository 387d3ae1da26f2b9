/** The content of a certificate folder decides: TLS, plain HTTP, or a refusal. Private keys may be encrypted. */
import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CertificateFolder } from "#base/http/tls.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-certificates-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

function openssl(...args: readonly string[]): void {
  expect(Bun.spawnSync(["openssl", ...args], { cwd: root }).exitCode).toBe(0);
}
openssl("ecparam", "-genkey", "-name", "prime256v1", "-noout", "-out", "plain.key");
openssl("req", "-x509", "-key", "plain.key", "-days", "2", "-subj", "/CN=a.test", "-out", "plain.crt");

function folder(name: string, files: Readonly<Record<string, string>>): string {
  const path = join(root, name);
  mkdirSync(path, { recursive: true });
  for (const [to, from] of Object.entries(files)) cpSync(join(root, from), join(path, to), { recursive: true });
  return path;
}

test("a folder without a pair for the server means plain HTTP", async () => {
  expect(await CertificateFolder.open(join(root, "nowhere"))).toBeNull();
  expect(await CertificateFolder.open(folder("empty", {}))).toBeNull();
  const ofOperator = folder("operator", { "client.crt": "plain.crt", "client.key": "plain.key" });
  folder("operator/CAs", { "kes.crt": "plain.crt" });
  expect(await CertificateFolder.open(ofOperator)).toBeNull();
});

test.each([
  [{ "public.crt": "plain.crt" }, "there is public.crt, and no private.key"],
  [{ "private.key": "plain.key" }, "there is private.key, and no public.crt"],
  [{ "tls.crt": "plain.crt", "tls.key": "plain.key" }, "must be named public.crt and private.key"],
  [{ "fullchain.pem": "plain.crt", "privkey.pem": "plain.key" }, "privkey.pem and its certificate must be named"],
  [{ "Public.crt": "plain.crt", "Private.key": "plain.key" }, "Private.key and its certificate must be named"],
] as const)("%j is a mistake, not plain HTTP", async (files, words) => {
  await expect(CertificateFolder.open(folder(`half-${Object.keys(files)[0]}`, files))).rejects.toThrow(words);
});

test("certificates for further names without a main one are refused", async () => {
  const path = folder("further", {});
  folder("further/a.test", { "public.crt": "plain.crt", "private.key": "plain.key" });
  await expect(CertificateFolder.open(path)).rejects.toThrow("needed in the directory itself");
});

test.each([
  ["PKCS #8", ["pkcs8", "-topk8", "-in", "plain.key", "-passout", "pass:opensesame"]],
  ["the old form", ["ec", "-in", "plain.key", "-aes256", "-passout", "pass:opensesame"]],
] as const)("a private key that is encrypted as %s needs its password", async (_, command) => {
  const name = `${command[0]}.key`;
  openssl(...command, "-out", name);
  const path = folder(`encrypted-${command[0]}`, { "public.crt": "plain.crt", "private.key": name });
  expect((await CertificateFolder.open(path, "opensesame"))?.folder.main.leaf.subject).toContain("a.test");
  await expect(CertificateFolder.open(path, "wrong")).rejects.toThrow(
    "cannot be decrypted with the password in MINIO_CERT_PASSWD",
  );
  await expect(CertificateFolder.open(path)).rejects.toThrow("is encrypted, and MINIO_CERT_PASSWD is not set");
});

test("a broken pair and an empty key are refused with a reason", async () => {
  writeFileSync(join(root, "nothing"), "");
  openssl("ecparam", "-genkey", "-name", "prime256v1", "-noout", "-out", "other.key");
  const words = async (name: string, cert: string, key: string): Promise<string> =>
    await CertificateFolder.open(folder(name, { "public.crt": cert, "private.key": key })).then(
      () => "",
      (error: unknown) => String(error),
    );
  expect(await words("no-cert", "nothing", "plain.key")).toContain(
    "public.crt does not contain a complete certificate",
  );
  expect(await words("no-key", "plain.crt", "nothing")).toContain(
    "private.key does not contain a complete private key",
  );
  expect(await words("others", "plain.crt", "other.key")).toContain("private.key does not match public.crt");
});

test("authorities that say nothing do not leave the choice to the system's", async () => {
  const path = folder("authorities", { "public.crt": "plain.crt", "private.key": "plain.key" });
  folder("authorities/CAs", { "ours.crt": "plain.key" });
  await expect(CertificateFolder.open(path)).rejects.toThrow("ours.crt: no certificate in PEM form");
  folder("authorities/CAs", { "more.crt": "plain.crt" });
  expect((await CertificateFolder.open(path))?.folder.authorities?.length).toBe(1);
});

test("authorities for clients are read again, and the last one cannot be taken away", async () => {
  const path = folder("changing", { "public.crt": "plain.crt", "private.key": "plain.key" });
  const certificates = (await CertificateFolder.open(path))?.folder as CertificateFolder;
  folder("changing/CAs", { "ours.crt": "plain.crt" });
  expect((await certificates.refresh()).hasNewAuthorities).toBe(true);
  expect((await certificates.refresh()).hasNewAuthorities).toBe(false);
  rmSync(join(path, "CAs/ours.crt"));
  expect((await certificates.refresh()).refused).toEqual([`${path}/CAs is empty`]);
  expect([(await certificates.refresh()).refused, certificates.authorities?.length]).toEqual([[], 1]);
});
