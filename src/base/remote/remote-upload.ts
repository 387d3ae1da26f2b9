/** RemoteUpload is a multipart upload on another server. RemoteBucket begins it. All methods throw RemoteError. */
import { allChildren, textOf, writeElement, type XmlContent } from "#base/core/formats/xml.ts";
import type { CallOptions, RemoteClient, RemoteRequest, WholeResponse } from "./client.ts";

/** S3's limit for one upload. */
export const PARTS_MAX = 10_000;
/** Ten pages hold all parts. */
const LISTED_PAGES_MAX = 20;

export interface UploadedPart {
  readonly number: number;
  /** As the server has sent it, usually in quotes. */
  readonly etag: string;
  /** Base64, in the algorithm of the upload. */
  readonly checksum?: string | undefined;
}

export interface ListedPart extends UploadedPart {
  readonly size: number;
}

export interface PartOptions extends CallOptions {
  /** Of the upload's checksum, such as "CRC32C". Without it, the checksums of parts are neither read nor sent. */
  readonly algorithm?: string | undefined;
}

export class RemoteUpload {
  constructor(
    private readonly client: RemoteClient,
    private readonly object: { readonly bucket: string; readonly key: string },
    readonly id: string,
  ) {}

  /** Uploads one part. `number` counts from 1. Throws RemoteError if the request fails. */
  async putPart(number: number, body: RemoteRequest["body"], options: PartOptions = {}): Promise<UploadedPart> {
    const { algorithm, ...call } = options;
    const query = { uploadId: this.id, partNumber: String(number) };
    const { headers } = await this.client.call({ ...call, ...this.object, method: "PUT", query, body });

    const checksum = algorithm === undefined ? undefined : headers.get(`x-amz-checksum-${algorithm.toLowerCase()}`);
    return { number, etag: headers.get("etag") ?? "", checksum };
  }

  /**
   * Yields the parts that the server has. If it lists them in too many pages, the last ones are missing. Throws
   * RemoteError if a request fails.
   */
  async *parts({ algorithm, ...call }: PartOptions = {}): AsyncGenerator<ListedPart> {
    for (let marker = 0, pages = 0; marker < PARTS_MAX && pages < LISTED_PAGES_MAX; pages++) {
      const query = { uploadId: this.id, "part-number-marker": String(marker) };
      const { xml } = await this.client.callXml({ ...call, ...this.object, method: "GET", query }, "ListPartsResult");

      for (const part of allChildren(xml, "Part")) {
        yield {
          number: Number(textOf(part, "PartNumber")),
          etag: textOf(part, "ETag") ?? "",
          size: Number(textOf(part, "Size")),
          checksum: algorithm === undefined ? undefined : textOf(part, `Checksum${algorithm}`),
        };
      }

      const next = Number(textOf(xml, "NextPartNumberMarker"));
      if (textOf(xml, "IsTruncated") !== "true" || !(next > marker)) return;
      marker = next;
    }
  }

  /**
   * Makes the object of these parts, which are in the order of their numbers. Throws RemoteError if the request fails.
   */
  complete(parts: readonly UploadedPart[], { algorithm, ...call }: PartOptions = {}): Promise<WholeResponse> {
    const elements = parts.map((part) => elementOf(part, algorithm));
    const body = Buffer.from(writeElement(["CompleteMultipartUpload", elements]));

    const post = { ...call, ...this.object, method: "POST", query: { uploadId: this.id }, body } as const;
    return this.client.callXml(post, "CompleteMultipartUploadResult");
  }

  /** Removes the upload and its parts. Throws RemoteError if the request fails. */
  abort(options: CallOptions = {}): Promise<WholeResponse> {
    return this.client.call({ ...options, ...this.object, method: "DELETE", query: { uploadId: this.id } });
  }
}

function elementOf({ number, etag, checksum }: UploadedPart, algorithm: string | undefined): XmlContent {
  const hasChecksum = algorithm !== undefined && checksum !== undefined;
  return ["Part", [["PartNumber", number], ["ETag", etag], hasChecksum ? [`Checksum${algorithm}`, checksum] : null]];
}
