/**
 * Loads TLS certificates from a directory with MinIO's layout: `public.crt` and `private.key` at the top, and further
 * pairs in subdirectories. The subdirectory `CAs` holds CA certificates. The names in the certificates, including
 * wildcards, decide which pair serves an SNI name.
 *
 * `refresh` picks up renewed pairs and CAs. A broken pair is reported once, and the old one stays in use.
 *
 * Without any certificate the server uses plain HTTP. If there are signs of a certificate but no usable pair, `open`
 * throws CertificateError.
 */

import { createPrivateKey, X509Certificate } from "node:crypto";
import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { OperatingError } from "#base/core/errors.ts";
import { messageOf } from "#base/core/message-of.ts";
import { describeOwnerOf } from "#base/sys/file-errors.ts";
import { openedPrivateKey } from "#base/sys/net/private-key.ts";

export class CertificateError extends OperatingError<"NoCertificate" | "BadCertificate" | "NotReadable"> {}

export interface CertificatePair {
  readonly folder: string;
  readonly cert: string;
  readonly key: string;
  readonly leaf: X509Certificate;
}

export interface CertificateUpdate {
  readonly renewed: readonly CertificatePair[];
  /** Why changed pairs are not used. Each reason is reported once. */
  readonly refused: readonly string[];
  readonly hasNewAuthorities: boolean;
}

interface Known {
  /** Identifies the state of the two files when they were last read. */
  readonly stamp: string;
  readonly pair: CertificatePair | null;
}

const CERT_FILE = "public.crt";
const KEY_FILE = "private.key";
/**
 * Names of private keys in other programs' layouts. MinIO's operator stores keys of clients as `client.key`; these do
 * not count.
 */
const OTHER_KEY = /^(?!client).*(?:\.key|key\.pem|\.pfx|\.p12)$/i;

export class CertificateFolder {
  /**
   * The CA certificates in `CAs` as PEM, for verifying clients. Null if there are none, in which case the public CAs
   * apply.
   */
  authorities: readonly string[] | null = null;
  private readonly known = new Map<string, Known>();
  private authoritiesError = "";
  private refreshing: Promise<CertificateUpdate> | null = null;

  private constructor(
    private readonly directory: string,
    private readonly password: string | null,
  ) {}

  /**
   * Reads the directory. `password` decrypts the private keys. Returns null if there is nothing that looks like a
   * certificate. Throws CertificateError if the main certificate, its key or the client CAs are incomplete, unreadable
   * or invalid.
   */
  static async open(
    directory: string,
    password: string | null = null,
  ): Promise<{ readonly folder: CertificateFolder; readonly refused: readonly string[] } | null> {
    const folder = new CertificateFolder(directory, password);
    const { refused } = await folder.scanPairs();
    folder.authorities = await authoritiesOf(join(directory, "CAs"));
    if (folder.known.get(directory)?.pair instanceof Object) return { folder, refused };

    const why = refused[0] ?? (await whyIncomplete(directory, folder.known.size > 0));
    if (why === null) return null;
    throw new CertificateError(
      refused.length > 0 ? "BadCertificate" : "NoCertificate",
      `--certs-dir ${directory}: ${why}`,
    );
  }

  /**
   * The pair in the directory itself. It is used for clients that send no server name, and for names that no other pair
   * has.
   */
  get main(): CertificatePair {
    return this.known.get(this.directory)?.pair as CertificatePair; // `open` requires it
  }

  /** All pairs that are in use. */
  get pairs(): CertificatePair[] {
    return [...this.known.values()].flatMap(({ pair }) => pair ?? []);
  }

  pairFor(serverName: string): CertificatePair {
    const { main } = this;
    if (hasName(main, serverName)) return main;
    for (const { pair } of this.known.values()) if (pair !== null && hasName(pair, serverName)) return pair;
    return main;
  }

  /** Reads the files that have changed. Concurrent calls share one run. */
  refresh(): Promise<CertificateUpdate> {
    this.refreshing ??= this.rescan().finally(() => {
      this.refreshing = null;
    });
    return this.refreshing;
  }

  private async rescan(): Promise<CertificateUpdate> {
    const { renewed, refused } = await this.scanPairs();

    const before = this.authorities;
    const problem = await this.scanAuthorities();
    if (problem !== "" && problem !== this.authoritiesError) refused.push(problem);
    this.authoritiesError = problem;

    return { renewed, refused, hasNewAuthorities: this.authorities?.join() !== before?.join() };
  }

  /** Reads the CAs again. Returns why the old ones stay in use, or "". */
  private async scanAuthorities(): Promise<string> {
    try {
      const found = await authoritiesOf(join(this.directory, "CAs"));
      // Keep the old CAs if none is left. Otherwise, removing the last one would admit any client with a certificate
      // from a public CA.
      if (found === null) return this.authorities === null ? "" : `${this.directory}/CAs is empty`;

      this.authorities = found;
      return "";
    } catch (error) {
      return messageOf(error);
    }
  }

  private async scanPairs(): Promise<{ readonly renewed: CertificatePair[]; readonly refused: string[] }> {
    const renewed: CertificatePair[] = [];
    const refused: string[] = [];
    const folders = await this.folders();

    for (const folder of folders) {
      const before = this.known.get(folder);
      const stamp = await stampOf(folder);
      if (stamp === before?.stamp || (stamp === null && before === undefined)) continue;

      if (stamp === null) {
        // The files are being replaced, or were removed by mistake. The old pair stays in use.
        this.known.set(folder, { stamp: "", pair: before?.pair ?? null });
        if (before?.stamp !== "") refused.push(`${folder}: ${CERT_FILE} or ${KEY_FILE} was removed`);
        continue;
      }

      const read = await readPair(folder, this.password);
      if (typeof read === "string") refused.push(read);
      else renewed.push(read);
      this.known.set(folder, { stamp, pair: typeof read === "string" ? (before?.pair ?? null) : read });
    }

    for (const folder of [...this.known.keys()]) if (!folders.includes(folder)) this.known.delete(folder);
    return { renewed, refused };
  }

  private async folders(): Promise<string[]> {
    const found = [this.directory];
    for (const name of (await readdir(this.directory).catch(() => [])).sort()) {
      // Kubernetes keeps the files of a mounted secret in directories whose names begin with "..".
      if (name === "CAs" || name.startsWith("..")) continue;

      const path = join(this.directory, name);
      const isWanted = this.known.has(path) ? await isFolder(path) : (await stampOf(path)) !== null;
      if (isWanted) found.push(path);
    }
    return found;
  }
}

/**
 * Returns what is wrong if the directory has signs of a certificate but no usable pair, or null if it has none.
 * Otherwise a mistake in a file name would make the server speak plain HTTP.
 */
async function whyIncomplete(directory: string, hasOthers: boolean): Promise<string | null> {
  let names: readonly string[];
  try {
    names = await readdir(directory);
  } catch (error) {
    const { code } = error as { readonly code?: string };
    if (code === "ENOENT") return null;
    if (code === "ENOTDIR") return "is a file; pass the directory that contains the certificates";
    throw new CertificateError(
      "NotReadable",
      `--certs-dir ${directory} cannot be read (${code}); ${describeOwnerOf(directory)}`,
    );
  }

  const one = [CERT_FILE, KEY_FILE].filter((name) => names.includes(name));
  if (one.length === 2) return `${CERT_FILE} and ${KEY_FILE} cannot both be read as files`;
  if (one.length === 1) return `there is ${one[0]}, and no ${one[0] === KEY_FILE ? CERT_FILE : KEY_FILE}`;
  if (names.includes("tls.crt") && names.includes("tls.key")) {
    return `tls.crt and tls.key must be named ${CERT_FILE} and ${KEY_FILE}`;
  }

  const key = names.find((name) => OTHER_KEY.test(name));
  if (key !== undefined) return `${key} and its certificate must be named ${KEY_FILE} and ${CERT_FILE}`;

  if (!hasOthers) return null;
  return `its subdirectories have certificates; ${CERT_FILE} and ${KEY_FILE} are also needed in the directory itself`;
}

/**
 * Reads the client CAs in a folder, or returns null if it has no files. Throws CertificateError if a file is unreadable
 * or no file contains a certificate. Otherwise the system's CAs would apply and admit other clients.
 */
async function authoritiesOf(folder: string): Promise<readonly string[] | null> {
  const found: string[] = [];
  const empty: string[] = [];
  for (const name of (await readdir(folder).catch(() => [])).sort()) {
    const text = await textOf(join(folder, name));
    if (typeof text !== "string") {
      if (text.isFile) throw new CertificateError("NotReadable", text.why);
      continue;
    }

    if (text.includes("-----BEGIN CERTIFICATE-----")) found.push(text);
    else empty.push(name);
  }

  if (found.length === 0 && empty.length > 0) {
    throw new CertificateError("BadCertificate", `${folder}: ${empty.join(", ")}: no certificate in PEM form`);
  }
  return found.length === 0 ? null : found;
}

function hasName(pair: CertificatePair, name: string): boolean {
  return pair.leaf.checkHost(name, { subject: "never" }) !== undefined;
}

async function isFolder(path: string): Promise<boolean> {
  return await stat(path).then(
    (facts) => facts.isDirectory(),
    () => false,
  );
}

/**
 * Returns a text that changes when one of the two files does, also behind a symbolic link. Null if one of them does not
 * exist.
 */
async function stampOf(folder: string): Promise<string | null> {
  const one = async (name: string): Promise<string | null> =>
    await stat(join(folder, name), { bigint: true }).then(
      (facts) => (facts.isFile() ? `${facts.dev}:${facts.ino}:${facts.size}:${facts.mtimeNs}:${facts.ctimeNs}` : null),
      () => null,
    );

  const cert = await one(CERT_FILE);
  const key = await one(KEY_FILE);
  return cert === null || key === null ? null : `${cert} ${key}`;
}

/** Returns the pair, or a text that says why it cannot be used. */
async function readPair(folder: string, password: string | null): Promise<CertificatePair | string> {
  const no = (why: string): string => `${folder}: the certificate cannot be used: ${why}`;
  const files: string[] = [];
  for (const name of [CERT_FILE, KEY_FILE]) {
    const text = await textOf(join(folder, name));
    if (typeof text !== "string") return no(text.why);
    files.push(text);
  }

  const [cert = "", sealed = ""] = files;
  const leaf = orNull(() => new X509Certificate(cert));
  if (leaf === null) return no(`${CERT_FILE} does not contain a complete certificate in PEM form`);

  try {
    const key = openedPrivateKey(sealed, password, "MINIO_CERT_PASSWD");
    // createSecureContext accepts an empty key, but then every handshake fails.
    const opened = orNull(() => createPrivateKey(key));
    if (opened === null) return no(`${KEY_FILE} does not contain a complete private key in PEM form`);
    if (!leaf.checkPrivateKey(opened)) return no(`${KEY_FILE} does not match ${CERT_FILE}`);
    createSecureContext({ cert, key }); // throws for a pair that TLS cannot use
    return { folder, cert, key, leaf };
  } catch (error) {
    return no(messageOf(error));
  }
}

/** Returns the text of a file, or why it cannot be read. */
async function textOf(path: string): Promise<string | { readonly why: string; readonly isFile: boolean }> {
  try {
    return await readFile(path, "utf8");
  } catch (error) {
    const { code = "" } = error as { readonly code?: string };
    const isFile = code !== "EISDIR" && code !== "ENOENT";
    return { why: `${path} cannot be read (${code}); ${describeOwnerOf(path)}`, isFile };
  }
}

function orNull<T>(make: () => T): T | null {
  try {
    return make();
  } catch {
    return null; // OpenSSL's messages do not help an operator
  }
}
