/** The commands `find` and `sql`. */
import { UsageError } from "#app/config/usage-error.ts";
import { Glob } from "#base/core/formats/glob.ts";
import { writeElement, type XmlContent } from "#base/core/formats/xml.ts";
import type { ByteSource } from "#base/core/streams/byte-stream.ts";
import { type Call, ClientError } from "../call.ts";
import { type Entry, isFolder, walk } from "../listing.ts";
import { folderPrefix, placeInBucket, placeOf } from "../places.ts";

/** Length of a message, length of its headers, and a checksum of both. */
const PRELUDE_BYTES = 12;
const CHECKSUM_BYTES = 4;
const MESSAGE_BYTES_MAX = 16 * 1024 * 1024;
const COMPRESSIONS = new Map(Object.entries({ gz: "GZIP", bz2: "BZIP2", zst: "ZSTD" }));

export async function find(call: Call): Promise<void> {
  const operand = call.operand(0);
  const folder = placeOf(call, operand);
  const isWanted = filterOf(call);
  if (!(await isFolder(folder))) throw new ClientError(`${operand} is not a folder`);

  for await (const entry of walk(folder, "follow")) {
    const key = folderPrefix(operand) + entry.key;
    const { size, modTimeMs, problem } = entry;

    if (problem !== undefined) await call.leaveOut(key, problem);
    else if (isWanted(entry)) await call.say(key, { type: "", lastModified: new Date(modTimeMs), size, key, etag: "" });
  }
}

/**
 * Builds the filter that the flags describe. Patterns see the key below the folder. As in `mc`, --name also takes the
 * exact name of a folder above it.
 */
function filterOf(call: Call): (entry: Entry) => boolean {
  const name = call.text("name-pattern") ?? "*";
  if (/\[.+\]/.test(name)) throw new UsageError("--name supports only * and ?: for […], use --regex");
  if (/\[:\w+:\]/.test(call.text("regex") ?? ""))
    throw new UsageError("--regex does not support classes such as [:alpha:]");

  const nameGlob = Glob.of(name);
  const pathGlob = Glob.of(call.text("path-pattern") ?? "*");
  const ignored = call.texts("ignore").map((pattern) => Glob.of(pattern));
  const regex = new RegExp(call.text("regex") ?? "");

  const larger = call.bytes("larger") ?? -1;
  const smaller = call.bytes("smaller") ?? Number.POSITIVE_INFINITY;
  const isOfAge = call.ageFilter();

  return (entry) => {
    const { key, size } = entry;
    const segments = key.split("/");
    const isNamed = nameGlob.matches(segments.at(-1) ?? "") || segments.includes(name);
    const isOnPath = pathGlob.matches(key) && regex.test(key) && !ignored.some((glob) => glob.matches(key));
    return isNamed && isOnPath && size > larger && size < smaller && isOfAge(entry);
  };
}

/**
 * Runs an S3 Select query on each operand. The end of an object's name says what its format is. The first line of a CSV
 * file names the columns.
 */
export async function sql(call: Call): Promise<void> {
  await call.forEachOperand(async (operand) => {
    const { server, bucket, key } = placeInBucket(call, operand);
    const body = Buffer.from(writeElement(selectRequest(call, key)));
    using response = await server.send({
      method: "POST",
      bucket,
      key,
      query: { select: "", "select-type": "2" },
      body,
    });

    for await (const { headers, payload } of messagesOf(response.body)) {
      const event = headers.get(":event-type");
      if (headers.get(":message-type") === "error") throw new ClientError(headers.get(":error-message"));
      if (event === "Records") await call.shell.write(payload);
      if (event === "End") return;
    }
    throw new ClientError("the result is truncated");
  });
}

function selectRequest(call: Call, key: string): XmlContent {
  const [, format, packed = ""] = /\.(csv|json|parquet)(?:\.(gz|bz2|zst))?$/.exec(key.toLowerCase()) ?? [];
  if (format === undefined) throw new UsageError("the name must end with .csv, .json or .parquet");

  const inputs: Record<string, XmlContent> = {
    csv: ["CSV", [["FileHeaderInfo", "USE"]]],
    json: ["JSON", [["Type", "LINES"]]],
    parquet: ["Parquet", []],
  };
  const fields = {
    Expression: call.text("query") ?? "select * from S3Object",
    ExpressionType: "SQL",
    InputSerialization: [["CompressionType", COMPRESSIONS.get(packed) ?? "NONE"], inputs[format] ?? null],
    OutputSerialization: [[format === "json" || call.has("json") ? "JSON" : "CSV", []]],
  } as const;
  return ["SelectObjectContentRequest", Object.entries(fields)];
}

/** Reads the event stream of AWS. */
async function* messagesOf(source: ByteSource): AsyncGenerator<{ headers: Map<string, string>; payload: Buffer }> {
  let rest = Buffer.alloc(0);
  for (let piece = await source.next(); piece !== null; piece = await source.next()) {
    rest = Buffer.concat([rest, piece]);

    while (rest.length >= PRELUDE_BYTES) {
      const length = rest.readUInt32BE(0);
      if (length < PRELUDE_BYTES + CHECKSUM_BYTES || length > MESSAGE_BYTES_MAX) throw damaged();
      if (rest.length < length) break;

      const message = rest.subarray(0, length - CHECKSUM_BYTES);
      if (Bun.hash.crc32(message) !== rest.readUInt32BE(message.length)) throw damaged();
      rest = rest.subarray(length);

      const payloadAt = PRELUDE_BYTES + message.readUInt32BE(4);
      yield { headers: headersIn(message.subarray(PRELUDE_BYTES, payloadAt)), payload: message.subarray(payloadAt) };
    }
  }
}

function damaged(): ClientError {
  return new ClientError("the result is damaged");
}

/**
 * Parses the headers of an event stream message. A header is the length of its name (1 byte), the name, a type (1), the
 * length of its value (2), and the value.
 */
function headersIn(bytes: Buffer): Map<string, string> {
  const headers = new Map<string, string>();
  for (let at = 0; at < bytes.length; ) {
    const typeAt = at + 1 + bytes.readUInt8(at);
    const end = typeAt + 3 + bytes.readUInt16BE(typeAt + 1);
    headers.set(bytes.toString("utf8", at + 1, typeAt), bytes.toString("utf8", typeAt + 3, end));
    at = end;
  }
  return headers;
}
