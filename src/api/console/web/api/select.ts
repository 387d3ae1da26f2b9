/**
 * SelectObjectContent, with which the server reads the first records of a Parquet file. Source: docs/reference/s3.md
 * §4.20.
 */
import { ApiError, networkError } from "./errors.ts";
import { s3 } from "./s3.ts";
import { element } from "./xml.ts";

/** Two lengths and their checksum. */
const PRELUDE_BYTES = 12;
const CHECKSUM_BYTES = 4;
const UTF8 = new TextDecoder();

interface Frame {
  readonly headers: ReadonlyMap<string, string>;
  readonly payload: Uint8Array;
}

/** Returns the first records as JSON, one line each. It stops after `charactersMax` of them. Throws ApiError. */
export async function firstParquetRecords(
  bucket: string,
  key: string,
  { rows, charactersMax, signal }: { rows: number; charactersMax: number; signal: AbortSignal },
): Promise<{ readonly lines: string[]; readonly isCut: boolean }> {
  const body = element("SelectObjectContentRequest", [
    element("Expression", `SELECT * FROM S3Object LIMIT ${rows}`),
    element("ExpressionType", "SQL"),
    element("InputSerialization", [element("Parquet", "")]),
    element("OutputSerialization", [element("JSON", "")]),
  ]);

  const response = await s3("POST", bucket, { key, query: { select: "", "select-type": "2" }, body, signal });

  let text = "";
  for await (const { headers, payload } of framesOf(response)) {
    const code = headers.get(":error-code");
    if (code !== undefined) throw new ApiError(400, code, headers.get(":error-message") ?? code);

    const type = headers.get(":event-type");
    if (type === "Records") text += UTF8.decode(payload);
    if (type === "End" || text.length > charactersMax)
      return { lines: text.split("\n").slice(0, -1), isCut: type !== "End" };
  }

  throw networkError();
}

async function* framesOf(response: Response): AsyncGenerator<Frame> {
  const reader = (response.body as ReadableStream<Uint8Array>).getReader();
  let held = new Uint8Array(0);

  try {
    for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
      const joined = new Uint8Array(held.length + piece.value.length);
      joined.set(held);
      joined.set(piece.value, held.length);
      held = joined;

      while (held.length >= PRELUDE_BYTES && held.length >= viewOf(held).getUint32(0)) {
        const length = viewOf(held).getUint32(0);
        yield frameOf(held.subarray(0, length));
        held = held.subarray(length);
      }
    }
  } finally {
    await reader.cancel();
  }
}

function frameOf(frame: Uint8Array): Frame {
  const view = viewOf(frame);
  const end = PRELUDE_BYTES + view.getUint32(4);

  const headers = new Map<string, string>();
  for (let at = PRELUDE_BYTES; at < end; ) {
    const nameEnd = at + 1 + view.getUint8(at);
    const valueStart = nameEnd + 3; // after its type and its length
    const valueEnd = valueStart + view.getUint16(nameEnd + 1);
    headers.set(UTF8.decode(frame.subarray(at + 1, nameEnd)), UTF8.decode(frame.subarray(valueStart, valueEnd)));
    at = valueEnd;
  }

  return { headers, payload: frame.subarray(end, -CHECKSUM_BYTES) };
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}
