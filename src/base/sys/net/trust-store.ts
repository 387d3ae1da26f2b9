/**
 * TrustStore holds the CAs that this server trusts for outgoing TLS connections: the system's, located as a Go program
 * would locate them, and those in additional files and directories such as `certs/CAs` (ADR 0047). The files are read
 * on first use, and again when they change.
 */
import { X509Certificate } from "node:crypto";
import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { createSecureContext, rootCertificates, type SecureContext } from "node:tls";
import type { Clock } from "../clock.ts";

/** Where distributions keep their bundle. The first one that exists counts. */
const BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/pki/tls/cacert.pem",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
const SYSTEM_FOLDERS = ["/etc/ssl/certs", "/etc/pki/tls/certs"];
/** The files are checked for changes at most once in this time. */
const FRESH_MS = 1_000;
const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/**
 * The environment variables SSL_CERT_FILE and SSL_CERT_DIR (a colon-separated list). Each overrides its default
 * locations.
 */
export interface SystemTrust {
  readonly file?: string | undefined;
  readonly folders?: string | undefined;
}

/** The options with which a TLS connection verifies its peer's certificate. */
export interface TrustOptions {
  readonly ca: string;
  readonly allowPartialTrustChain: true;
}

/**
 * Returns the TLS options that trust the certificates in `pem`.
 *
 * Any of these certificates ends a chain, as in Go and therefore in MinIO. By default, Bun ends a chain only at a
 * self-signed certificate, so it would ignore a trusted intermediate CA or a trusted server certificate.
 */
export function trustOptions(pem: string): TrustOptions {
  return { ca: pem, allowPartialTrustChain: true };
}

/** A snapshot of the trusted CAs. */
export class TrustedCas {
  private made: SecureContext | null = null;

  /** Wraps a list of CAs. `pem` has all certificates in one text. */
  constructor(readonly pem: string) {}

  /** A context for node:tls that trusts these CAs. It is made once, because that takes milliseconds. */
  get context(): SecureContext {
    this.made ??= createSecureContext(trustOptions(this.pem));
    return this.made;
  }
}

interface Loaded {
  /** Changes when one of the files does. */
  readonly stamp: string;
  readonly authorities: TrustedCas;
}

export class TrustStore {
  private loaded: Loaded | null = null;
  private latest: Promise<TrustedCas> | null = null;
  private checkedMs = 0;

  /**
   * Creates a trust store, which loads its certificates on first use. `paths` lists files and directories with
   * additional CA certificates in PEM format. They need not exist.
   */
  constructor(
    private readonly clock: Pick<Clock, "elapsedMs">,
    private readonly system: SystemTrust,
    private readonly paths: readonly string[],
  ) {}

  /** Returns a store that also trusts this file or directory. */
  with(path: string): TrustStore {
    return new TrustStore(this.clock, this.system, [...this.paths, path]);
  }

  /**
   * Returns the trusted CAs, and reloads them if the last check is older than FRESH_MS. Never rejects: what cannot be
   * read or parsed is left out, so that one bad file does not void the others.
   */
  current(): Promise<TrustedCas> {
    const nowMs = this.clock.elapsedMs();
    if (this.latest === null || nowMs - this.checkedMs >= FRESH_MS) {
      this.checkedMs = nowMs;
      this.latest = (this.latest ?? Promise.resolve()).then(() => this.load());
    }
    return this.latest;
  }

  private async load(): Promise<TrustedCas> {
    const { file = "", folders = "" } = this.system;
    const bundle = file === "" ? await firstExisting(BUNDLES) : [file];
    const named = await filesIn(folders.split(":").filter((folder) => folder !== ""));
    const usual = folders === "" ? SYSTEM_FOLDERS : [];
    const own = await filesIn(this.paths);

    // The usual directories have hundreds of links. Whatever updates them changes the directory or the bundle, too.
    const stamp = (await Promise.all([...bundle, ...named, ...usual, ...own].map(stampOf))).join("\n");
    if (this.loaded?.stamp === stamp) return this.loaded.authorities;

    const ofSystem = await certificatesIn([...bundle, ...named, ...(await filesIn(usual))]);
    const all = [...(ofSystem.length > 0 ? ofSystem : rootCertificates), ...(await certificatesIn(own))];
    this.loaded = { stamp, authorities: new TrustedCas(all.join("\n")) };
    return this.loaded.authorities;
  }
}

async function firstExisting(paths: readonly string[]): Promise<string[]> {
  for (const path of paths) {
    if ((await stampOf(path)) !== "") return [path];
  }
  return [];
}

/** Replaces each directory by its entries. */
async function filesIn(paths: readonly string[]): Promise<string[]> {
  const entriesOf = (path: string): Promise<string[]> =>
    readdir(path).then(
      (names) => names.sort().map((name) => join(path, name)),
      () => [path],
    );
  return (await Promise.all(paths.map(entriesOf))).flat();
}

/** Follows symbolic links. Returns "" for what does not exist. */
function stampOf(path: string): Promise<string> {
  return stat(path, { bigint: true }).then(
    ({ ino, size, mtimeNs, ctimeNs }) => `${path} ${ino} ${size} ${mtimeNs} ${ctimeNs}`,
    () => "",
  );
}

/** Returns each certificate once, as PEM. */
async function certificatesIn(files: readonly string[]): Promise<string[]> {
  const seen = new Set<string>();
  const valid: string[] = [];
  for (const file of files) {
    const text = await readFile(file, "latin1").catch(() => "");
    for (const pem of text.match(PEM) ?? []) {
      if (!seen.has(pem) && isCertificate(pem)) valid.push(pem);
      seen.add(pem);
    }
  }
  return valid;
}

function isCertificate(pem: string): boolean {
  try {
    return new X509Certificate(pem).raw.length > 0;
  } catch {
    return false;
  }
}
