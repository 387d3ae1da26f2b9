/**
 * SelectObjectContent. The response is an event stream, whose head is sent with the first frame. An error before that
 * is served as usual. Later errors that are the client's fault become the last frame of the stream. Source:
 * docs/reference/s3.md §4.20.
 */

import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { HttpError } from "#base/http/error.ts";
import type { VersionInfo } from "#domain/object/context/types.ts";
import { type SelectProgress, selectObject } from "#domain/select/select-object.ts";
import type { Call, S3Reply } from "../call/call.ts";
import { readingKeyFrom } from "../call/encryption-headers.ts";
import { refuseUnsupported, versionIdFrom } from "../call/headers.ts";
import { readSelectRequest } from "../call/select-request.ts";
import { errorCodeOf, errorMessageOf, errorStatusOf } from "../wire/error-reply.ts";
import { continuationFrame, countsFrame, endFrame, errorFrame, recordsFrame } from "../wire/event-stream.ts";
import { WireError } from "../wire/wire-error.ts";
import { publishAccess } from "./event-operations.ts";

/** Longest payload of a frame. */
const FRAME_PAYLOAD_BYTES_MAX = 128 * 1024;
const PROGRESS_MS = 1000;
/** Time without a frame after which a continuation frame tells the client that the query is running. */
const SILENCE_MS = 5000;

export async function selectObjectContent(call: Call): Promise<S3Reply | null> {
  if (call.query.get("select-type") !== "2") {
    throw new WireError("InvalidRequest", "The select-type of SelectObjectContent must be 2.");
  }
  if (call.request.headers.get("range")) {
    throw new WireError("UnsupportedRangeHeader", "A Range header is not supported for this operation.");
  }
  refuseUnsupported(call);

  const request = await readSelectRequest(call);
  const versionId = versionIdFrom(call.query.get("versionId"));
  const stream = new SelectStream(call, request.withProgress);

  try {
    const counts = await selectObject(
      call.objects,
      {
        bucket: call.bucket,
        key: call.key,
        signal: call.signal,
        customerKey: readingKeyFrom(call),
        ...request,
        ...(versionId === undefined ? {} : { versionId }),
      },
      stream,
    );
    await stream.finish(counts);
  } catch (error) {
    // The pipeline handles errors that can still be sent as a response, errors of the connection and internal errors,
    // which are logged.
    if (!call.response.headSent || error instanceof HttpError || errorStatusOf(errorCodeOf(error)) >= 500) throw error;
    await stream.fail(errorCodeOf(error), errorMessageOf(error));
  }
  return null;
}

class SelectStream {
  private sink: ByteSink | null = null;
  private returned = 0;
  private lastFrameMs: number;
  private lastProgressMs: number;

  constructor(
    private readonly call: Call,
    private readonly withProgress: boolean,
  ) {
    this.lastFrameMs = call.objects.clock.elapsedMs();
    this.lastProgressMs = this.lastFrameMs;
  }

  opened(info: VersionInfo): void {
    publishAccess(this.call, "Get", info);
  }

  async records(text: string): Promise<void> {
    const bytes = Buffer.from(text, "utf8");
    for (let from = 0; from < bytes.length; ) {
      const to = endOfCharacter(bytes, Math.min(from + FRAME_PAYLOAD_BYTES_MAX, bytes.length));
      await this.write(recordsFrame(bytes.subarray(from, to)));
      this.returned += to - from;
      from = to;
    }
  }

  async progress(counts: SelectProgress): Promise<void> {
    const now = this.call.objects.clock.elapsedMs();
    if (this.withProgress && now - this.lastProgressMs >= PROGRESS_MS) await this.showProgress(counts);
    else if (now - this.lastFrameMs >= SILENCE_MS) await this.write(continuationFrame());
  }

  async finish(counts: SelectProgress): Promise<void> {
    if (this.withProgress) await this.showProgress(counts);
    await this.write(countsFrame("Stats", this.counts(counts)));
    await this.write(endFrame());
    await this.call.response.end();
  }

  async fail(code: string, message: string): Promise<void> {
    await this.write(errorFrame(code, message));
    await this.call.response.end();
  }

  private async showProgress(counts: SelectProgress): Promise<void> {
    this.lastProgressMs = this.call.objects.clock.elapsedMs();
    await this.write(countsFrame("Progress", this.counts(counts)));
  }

  private counts({ bytesScanned, bytesProcessed }: SelectProgress): Parameters<typeof countsFrame>[1] {
    return { scanned: bytesScanned, processed: bytesProcessed, returned: this.returned };
  }

  private async write(frame: Uint8Array): Promise<void> {
    this.sink ??= this.call.response.start(
      200,
      [["Content-Type", "application/octet-stream"], ...this.call.commonHeaders],
      null,
    );
    await this.sink.write(frame);
    this.lastFrameMs = this.call.objects.clock.elapsedMs();
  }
}

/** Returns the last offset up to `at` that is not inside a UTF-8 character, so that each payload decodes alone. */
function endOfCharacter(bytes: Uint8Array, at: number): number {
  let end = at;
  while (end < bytes.length && ((bytes[end] as number) & 0xc0) === 0x80) end--;
  return end;
}
