/**
 * Verifies OpenSSH user certificates, which the `ssh2` package does not read. Keys may be Ed25519, ECDSA or RSA with
 * SHA-2. Source: OpenSSH's PROTOCOL.certkeys, RFC 4253 §6.6, RFC 5656, RFC 8332, RFC 8709.
 */
import { createPublicKey, type KeyObject, verify } from "node:crypto";
import { FormatError } from "#base/core/format-error.ts";

const CERTIFICATE_SUFFIX = "-cert-v01@openssh.com";
const USER_CERTIFICATE = 1;
const CURVES: Readonly<Record<string, { crv: string; hash: string; bytes: number }>> = {
  "ecdsa-sha2-nistp256": { crv: "P-256", hash: "sha256", bytes: 32 },
  "ecdsa-sha2-nistp384": { crv: "P-384", hash: "sha384", bytes: 48 },
  "ecdsa-sha2-nistp521": { crv: "P-521", hash: "sha512", bytes: 66 },
};

interface PublicKey {
  readonly type: string;
  readonly key: KeyObject;
}

/** Reads SSH's wire format. */
class Reader {
  at = 0;

  constructor(private readonly bytes: Buffer) {}

  get isAtEnd(): boolean {
    return this.at === this.bytes.length;
  }

  take(length: number): Buffer {
    if (length > this.bytes.length - this.at) throw new FormatError("an SSH key is truncated");
    this.at += length;
    return this.bytes.subarray(this.at - length, this.at);
  }

  string(): Buffer {
    return this.take(this.take(4).readUInt32BE());
  }

  text(): string {
    return this.string().toString("utf8");
  }

  /** A positive integer without its sign byte. */
  integer(): Buffer {
    const bytes = this.string();
    return bytes[0] === 0 ? bytes.subarray(1) : bytes;
  }
}

function readKey(type: string, reader: Reader): PublicKey {
  const fromJwk = (key: Record<string, string>): PublicKey => ({ type, key: createPublicKey({ key, format: "jwk" }) });
  const text = (bytes: Buffer): string => bytes.toString("base64url");

  if (type === "ssh-ed25519") return fromJwk({ kty: "OKP", crv: "Ed25519", x: text(reader.string()) });
  if (type === "ssh-rsa") return fromJwk({ kty: "RSA", e: text(reader.integer()), n: text(reader.integer()) });

  const curve = Object.hasOwn(CURVES, type) ? CURVES[type] : undefined;
  if (curve === undefined) throw new FormatError("the key is not of the type Ed25519, ECDSA or RSA");

  reader.string(); // the curve's name
  const point = reader.string().subarray(1);
  return fromJwk({
    kty: "EC",
    crv: curve.crv,
    x: text(point.subarray(0, curve.bytes)),
    y: text(point.subarray(curve.bytes)),
  });
}

function isSignedBy({ type, key }: PublicKey, data: Buffer, signature: Buffer): boolean {
  const reader = new Reader(signature);
  const algorithm = reader.text();
  const bytes = reader.string();

  if (type === "ssh-rsa") {
    return /^rsa-sha2-(?:256|512)$/.test(algorithm) && verify(`sha${algorithm.slice(-3)}`, data, key, bytes);
  }
  if (algorithm !== type) return false;

  const curve = CURVES[type];
  if (curve === undefined) return verify(null, data, key, bytes);

  const pair = new Reader(bytes);
  const padded = [pair.integer(), pair.integer()].flatMap((one) => [Buffer.alloc(curve.bytes - one.length), one]);
  return verify(curve.hash, data, { key, dsaEncoding: "ieee-p1363" }, Buffer.concat(padded));
}

/** The certificate authorities whose user certificates are accepted. */
export class Authorities {
  /** By the base64 of the key. */
  private readonly keys = new Map<string, PublicKey>();

  /**
   * Parses the public keys of the trusted authorities, one on each line as in a `.pub` file. Throws if a key cannot be
   * read, or if there is none.
   */
  constructor(text: string) {
    for (const line of text.split("\n").map((one) => one.trim())) {
      if (line === "" || line.startsWith("#")) continue;

      const bytes = Buffer.from(line.split(/\s+/)[1] ?? "", "base64");
      const reader = new Reader(bytes);
      this.keys.set(bytes.toBase64(), readKey(reader.text(), reader));
    }
    if (this.keys.size === 0) throw new FormatError("there is no public key");
  }

  /** Whether the certificate is valid for `user` at `nowMs`, and its key made `signature` of `signed`. */
  admit(user: string, proof: Readonly<Record<"certificate" | "signed" | "signature", string>>, nowMs: number): boolean {
    const decoded = (name: keyof typeof proof): Buffer => Buffer.from(proof[name], "base64");
    try {
      const key = this.certifiedKey(decoded("certificate"), user, BigInt(Math.floor(nowMs / 1000)));
      return key !== null && isSignedBy(key, decoded("signed"), decoded("signature"));
    } catch {
      return false; // any malformed field or key
    }
  }

  private certifiedKey(certificate: Buffer, user: string, nowS: bigint): PublicKey | null {
    const reader = new Reader(certificate);
    const type = reader.text();
    if (!type.endsWith(CERTIFICATE_SUFFIX)) return null;

    reader.string(); // nonce
    const key = readKey(type.slice(0, -CERTIFICATE_SUFFIX.length), reader);
    reader.take(8); // serial
    const isForUser = reader.take(4).readUInt32BE() === USER_CERTIFICATE;
    reader.string(); // key id

    const names: string[] = [];
    for (const list = new Reader(reader.string()); !list.isAtEnd; ) names.push(list.text());
    const fromS = reader.take(8).readBigUInt64BE();
    const untilS = reader.take(8).readBigUInt64BE();

    // A critical option, such as source-address, is a restriction that must not be ignored.
    const isRestricted = reader.string().length > 0;
    reader.string(); // extensions
    reader.string(); // reserved

    const authority = this.keys.get(reader.string().toBase64());
    const body = certificate.subarray(0, reader.at);
    if (authority === undefined || !isSignedBy(authority, body, reader.string())) return null;

    const isInTime = fromS <= nowS && nowS < untilS;
    return isForUser && !isRestricted && names.includes(user) && isInTime ? key : null;
  }
}
