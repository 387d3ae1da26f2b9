/**
 * CertificateWatch puts renewed certificates into use without a restart. It checks the files every few seconds, and at
 * once on SIGHUP. Each change is logged, and so is each certificate that cannot be used. Times are in milliseconds.
 */
import { CertificateError, CertificateFolder, type CertificatePair } from "#base/http/tls.ts";
import type { Log } from "#base/observe/log.ts";
import type { Loop, Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type SystemTrust, TrustStore } from "#base/sys/net/trust-store.ts";
import { readSettingFile } from "#base/sys/setting-files.ts";

const POLL_MS = 5000;

export interface CertificateWatchOptions {
  readonly folder: CertificateFolder;
  readonly clock: Clock;
  readonly log: Log;
  readonly loops: Loops;
  /** Called after at least one certificate was renewed, or the authorities have changed. */
  readonly renewed: () => void;
}

export class CertificateWatch {
  private readonly loop: Loop;

  constructor(private readonly options: CertificateWatchOptions) {
    this.loop = options.loops.add({ name: "certificates", everyMs: POLL_MS, round: () => this.pollNow() });
  }

  start(): void {
    this.loop.start(POLL_MS);
  }

  stop(): void {
    this.loop.cancel();
  }

  pollNow(): void {
    const { folder, log } = this.options;
    folder.refresh().then(
      ({ renewed, refused, hasNewAuthorities }) => {
        for (const pair of renewed) {
          log.info("certificate renewed", described(pair));
          logIfExpired(pair, this.options);
        }
        for (const message of refused) log.error("certificate reload failed, keeping the old one", { message });
        if (renewed.length > 0 || hasNewAuthorities) this.options.renewed();
      },
      (error: unknown) => log.error("cannot read certificates directory", { message: String(error) }),
    );
  }
}

/**
 * Logs an error if the certificate has expired. It is still served, because some clients accept it. The others only
 * report that they cannot connect, so the log names the cause.
 */
function logIfExpired(pair: CertificatePair, { clock, log }: { readonly clock: Clock; readonly log: Log }): void {
  if (Date.parse(pair.leaf.validTo) < clock.nowMs()) {
    log.error("certificate expired", {
      message: `${pair.folder}: clients will reject this certificate; replace it`,
      until: pair.leaf.validTo,
    });
  }
}

function described({ folder, leaf }: CertificatePair): Readonly<Record<string, string>> {
  return { folder, names: leaf.subjectAltName ?? leaf.subject, until: leaf.validTo };
}

export interface CertificateOptions {
  readonly certsDir: string | null;
  /** If `certsDir` is null, certificates are read from the `certs` subdirectory of this one. */
  readonly configDir: string | null;
  readonly certPassword: string | null;
}

export interface CertificateDeps {
  readonly absolute: (path: string) => string;
  readonly homeFolder?: string;
  readonly systemTrust?: SystemTrust;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * Finds the certificates where MinIO does. Returns null if there are none; the server then speaks plain HTTP. Throws
 * CertificateError if there are signs of a certificate but no usable pair. A broken pair for additional names is logged
 * and left out.
 */
export async function certificatesOf(
  options: CertificateOptions,
  deps: CertificateDeps,
): Promise<CertificateFolder | null> {
  const isDefault = options.certsDir === null && options.configDir === null;
  const folders = foldersOf(options, deps);

  for (const folder of folders) {
    try {
      const certificates = await openCertificates(folder, options.certPassword, deps);
      if (certificates !== null) return certificates;
    } catch (error) {
      // The default folder may be out of reach: in a container, the home directory often belongs to root.
      if (isDefault && error instanceof CertificateError && error.code === "NotReadable") return null;
      throw error;
    }
  }

  if (options.certPassword === null || folders.length === 0) return null;
  throw new CertificateError(
    "NoCertificate",
    `a password for private keys is set, but ${folders[0]} has no certificate`,
  );
}

/**
 * Returns this server's trust store. `CAs` applies even to a server that speaks plain HTTP. Its own certificate is
 * trusted, because all nodes may share a self-signed one.
 */
export function trustStoreOf(options: CertificateOptions, deps: CertificateDeps): TrustStore {
  return new TrustStore(deps.clock, deps.systemTrust ?? {}, trustedPaths(options, deps));
}

export type FolderOptions = Pick<CertificateOptions, "certsDir" | "configDir">;
export type FolderDeps = Pick<CertificateDeps, "absolute" | "homeFolder">;

/** Returns whether a server with these options would find a certificate, and so would serve TLS. */
export function hasCertificate(options: FolderOptions, deps: FolderDeps): boolean {
  return foldersOf(options, deps).some((folder) => readSettingFile(`${folder}/public.crt`).kind === "text");
}

export function trustedPaths(options: FolderOptions, deps: FolderDeps): string[] {
  return foldersOf(options, deps).flatMap((folder) => [`${folder}/CAs`, `${folder}/public.crt`]);
}

/** The folder that the options name, or else the default ones of MinIO and of its fork Silo. */
function foldersOf({ certsDir, configDir }: FolderOptions, deps: FolderDeps): string[] {
  const named = certsDir ?? (configDir === null ? null : `${configDir}/certs`);
  if (named !== null) return [deps.absolute(named)];
  return deps.homeFolder === undefined ? [] : [`${deps.homeFolder}/.minio/certs`, `${deps.homeFolder}/.silo/certs`];
}

async function openCertificates(
  directory: string,
  password: string | null,
  deps: CertificateDeps,
): Promise<CertificateFolder | null> {
  const opened = await CertificateFolder.open(directory, password);
  if (opened === null) return null;

  for (const message of opened.refused) deps.log.error("certificate not used", { message });
  deps.log.info("certificate loaded", described(opened.folder.main));
  logIfExpired(opened.folder.main, deps);
  return opened.folder;
}
