/**
 * PutObject of a tar archive that is extracted ("snowball"): each member becomes an object. If a signature or a
 * checksum covers the archive, none is stored before that is verified. If a member fails, the request fails, but the
 * objects before it remain. Source: docs/reference/s3.md §4.22.
 */

import { DIGEST, Digest } from "#base/codec/checksum.ts";
import { OperatingError } from "#base/core/errors.ts";
import { trimEndOf } from "#base/core/formats/trim.ts";
import type { ByteSource } from "#base/core/streams/byte-stream.ts";
import { NO_LOCK } from "#domain/bucket/object-lock.ts";
import { spoolBody } from "#domain/object/archive/spool-body.ts";
import { unpackStream } from "#domain/object/archive/unpack-stream.ts";
import { auditObject } from "#domain/object/audit.ts";
import { headBucket } from "#domain/object/buckets.ts";
import { checkKey } from "#domain/object/context/names.ts";
import type { Encryption, ObjectBody } from "#domain/object/context/types.ts";
import { putObject as put } from "#domain/object/put-object.ts";
import { type Call, pausesOf, reply, type S3Reply } from "../call/call.ts";
import { encryptionFrom } from "../call/encryption-headers.ts";
import {
  conditionsFrom,
  memberMetadata,
  quoted,
  refuseUnsupported,
  storageClassFrom,
  withoutLeadingSlashes,
} from "../call/headers.ts";
import { requestBody } from "../call/request-body.ts";
import { comparesEtag, onObject, requireToSeeEtag } from "../rights/authorize.ts";
import { type TarMember, TarReader } from "../wire/tar.ts";
import { WireError } from "../wire/wire-error.ts";
import { aclOfNewVersion } from "./acl-operations.ts";
import { putObject } from "./object-operations.ts";

const OPTION = "x-amz-meta-minio-snowball-";
const METADATA_RECORD = "minio.metadata.";
/** Most bytes after the end of an archive. tar pads its last record, which has 10 KiB by default. */
const PADDING_BYTES_MAX = 4 * 1024 * 1024;
/** The caller's permission is checked again after this many decoded bytes. */
const RENEWAL_BYTES = 16 * 1024 * 1024;

export async function extractArchive(call: Call): Promise<S3Reply> {
  if (call.parameter("x-amz-meta-snowball-auto-extract")?.toLowerCase() !== "true") return await putObject(call);

  refuseUnsupported(call);
  await headBucket(call.objects, call.bucket);

  // Members get neither tags nor object lock, although the headers may have them. Policies must see that.
  call.access.values.setRequestTags([]);
  call.access.values.setLock(new Map());

  const body = requestBody(call);
  const digest = new Digest(call.codec, body.digests | DIGEST.md5);
  const hashed = {
    async next() {
      const chunk = await body.next();
      if (chunk !== null && chunk.length > 0) digest.update(chunk);
      return chunk;
    },
  };

  const isOn = (name: string): boolean => call.parameter(OPTION + name)?.toLowerCase() === "true";
  const options = {
    prefix: trimEndOf(withoutLeadingSlashes(call.parameter(`${OPTION}prefix`) ?? ""), "/"),
    ignoreDirs: isOn("ignore-dirs"),
    ignoreErrors: isOn("ignore-errors"),
    storageClass: storageClassFrom(call) ?? "STANDARD",
    encryption: encryptionFrom(call),
  };

  const finish = async (): Promise<S3Reply> => {
    await skipRest(hashed);
    const digests = digest.final();
    body.verify(digests);
    return reply(200, { ETag: quoted(Buffer.from(digests.md5).toString("hex")) });
  };

  const { payload } = call.identity;
  const isCovered = body.digests !== 0 || (payload.kind === "chunked" && payload.signed !== null);
  if (!isCovered) {
    await extractFrom(call, hashed, options);
    return await finish();
  }

  const target = { bucket: call.bucket, key: call.key, by: call };
  await using spooled = await spoolBody(call.objects, target, hashed, body.sizeBytes);
  const verified = await finish();
  await extractFrom(call, spooled, options);
  return verified;
}

async function extractFrom(call: Call, packed: ByteSource, options: Options): Promise<void> {
  const deps = { ...call.objects, client: call.signal.client };
  await using unpacked = await unpackStream(deps, whileWanted(call, packed), notUnpackable);
  const content = whileWanted(call, unpacked);

  await extractAll(call, new TarReader(content, pausesOf(call)), options);
  await skipRest(content, PADDING_BYTES_MAX); // the decoder verifies its checksum at the end
}

/**
 * Returns a source that takes turns, and throws once the client has left, is cut off, or has lost its permission. A
 * megabyte can decode to 30 GiB, and nothing else looks at the request while those are skipped.
 */
export function whileWanted(call: Call, source: ByteSource): ByteSource {
  const pause = pausesOf(call);
  let uncheckedBytes = 0;

  return {
    async next() {
      await pause();
      if (uncheckedBytes >= RENEWAL_BYTES) {
        await call.permit?.renew();
        uncheckedBytes = 0;
      }

      const chunk = await source.next();
      uncheckedBytes += chunk?.length ?? 0;
      return chunk;
    },
  };
}

async function skipRest(source: ByteSource, bytesMax = Number.POSITIVE_INFINITY): Promise<void> {
  let bytes = 0;
  for (let chunk = await source.next(); chunk !== null; chunk = await source.next()) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw new WireError("BadRequest", "More than 4 MiB follow the end of the archive.");
  }
}

function notUnpackable(cause: unknown): WireError {
  return new WireError("BadRequest", "The archive is damaged, or needs a window of more than 8 MiB.", {}, { cause });
}

interface Options {
  readonly prefix: string;
  readonly ignoreDirs: boolean;
  readonly ignoreErrors: boolean;
  readonly storageClass: string;
  /** The encryption of all members. undefined means the bucket's default. */
  readonly encryption: Encryption | undefined;
}

async function extractAll(call: Call, archive: TarReader, options: Options): Promise<void> {
  for (let member = await archive.next(); member !== null; member = await archive.next()) {
    const isWanted = member.isFile || (member.isDirectory && !options.ignoreDirs);
    if (!isWanted) continue;
    if (/^(\.\/)*\.?$/.test(member.name)) continue; // the folder that was packed

    try {
      await store(call, member, options);
    } catch (error) {
      if (!options.ignoreErrors || !(error instanceof OperatingError)) throw error;
    }
  }
}

async function store(call: Call, member: TarMember, options: Options): Promise<void> {
  const key = keyOf(member, options.prefix);
  checkKey(key);
  const by = await call.callerFor(() => call.access.require(onObject("s3:PutObject", call.bucket, key, "")));
  if (comparesEtag(call)) await requireToSeeEtag(call, key);

  const fields = new Map(
    [...member.records]
      .filter(([name]) => name.startsWith(METADATA_RECORD))
      .map(([name, value]) => [name.slice(METADATA_RECORD.length).toLowerCase(), value] as const),
  );
  const { versionId } = await put(call.objects, {
    bucket: call.bucket,
    key,
    by,
    body: bodyOf(member),
    conditions: conditionsFrom(call), // policies see them for each member
    metadata: memberMetadata(fields),
    tagging: "",
    storageClass: options.storageClass,
    encryption: options.encryption,
    lock: NO_LOCK,
    internal: await aclOfNewVersion(call),
    ...modTimeOf(member, call.objects),
  });

  auditObject(call.objects, by, "PutObject", { bucket: call.bucket, key, versionId });
}

/**
 * Returns the member's modification time. A time in the future is ignored, because such a version would remain the
 * latest even after later writes and deletes. The sub-millisecond part is random, because two writes to a key must not
 * have the same time.
 */
function modTimeOf({ modTimeMs }: TarMember, { clock, rng }: Call["objects"]): { readonly modTimeNs?: bigint } {
  if (modTimeMs <= 0 || modTimeMs >= clock.nowMs()) return {};
  return { modTimeNs: BigInt(modTimeMs) * 1_000_000n + BigInt(Math.floor(rng.next() * 1_000_000)) };
}

/** Returns the key of a member. Names that lead out of the archive are refused instead of normalized. */
function keyOf(member: TarMember, prefix: string): string {
  const name = trimEndOf(member.name.replace(/^(\.\/)+/, ""), "/");
  const segments = name.split("/");
  if (name.startsWith("/") || name.includes("\\") || segments.some((s) => s === "" || s === "." || s === "..")) {
    throw new WireError("XMinioInvalidObjectName", "A name in the archive is invalid or leads out of the archive.");
  }

  return `${prefix === "" ? "" : `${prefix}/`}${name}${member.isDirectory ? "/" : ""}`;
}

function bodyOf(member: TarMember): ObjectBody {
  return {
    sizeBytes: member.isDirectory ? 0 : member.sizeBytes,
    digests: 0,
    declares: null,
    next: () => (member.isDirectory ? Promise.resolve(null) : member.content.next()),
    verify: () => undefined,
    checksum: () => null,
  };
}
