/**
 * RemoteBucket is a bucket of another server, with the S3 operations as typed calls. Like RemoteClient it makes one
 * attempt. All methods throw RemoteError.
 */
import { allChildren, textOf } from "#base/core/formats/xml.ts";
import type { CallOptions, RemoteClient, RemoteRequest, StreamedResponse, WholeResponse } from "./client.ts";
import { isMissing, RemoteError } from "./errors.ts";
import { listPageIn, listQuery, type RemoteListRequest, type RemotePage } from "./list-page.ts";
import { RemoteUpload } from "./remote-upload.ts";

export interface ObjectOptions extends CallOptions {
  /** Undefined: the latest version, or an id that the server chooses. */
  readonly versionId?: string | undefined;
}

export class RemoteBucket {
  constructor(
    readonly client: RemoteClient,
    readonly name: string,
  ) {}

  /**
   * Returns the object's headers, or null if the key or version does not exist. Throws RemoteError for any other
   * failure.
   */
  async head(key: string, options: ObjectOptions = {}): Promise<ReadonlyMap<string, string> | null> {
    try {
      return (await this.client.call(this.request("HEAD", key, options))).headers;
    } catch (error) {
      if (isMissing(error)) return null;
      throw error;
    }
  }

  /** Starts to download an object. Throws RemoteError if the request fails, also if the object does not exist. */
  get(key: string, options: ObjectOptions = {}): Promise<StreamedResponse> {
    return this.client.send(this.request("GET", key, options));
  }

  /** Uploads an object in one request. Throws RemoteError if the request fails. */
  put(key: string, body: RemoteRequest["body"], options: ObjectOptions = {}): Promise<WholeResponse> {
    return this.client.call({ ...this.request("PUT", key, options), body });
  }

  /** Deletes an object or a version. Throws RemoteError if the request fails. */
  delete(key: string, options: ObjectOptions = {}): Promise<WholeResponse> {
    return this.client.call(this.request("DELETE", key, options));
  }

  /** Reads one page of a listing. Throws RemoteError if the request fails or the page is invalid. */
  async list(request: RemoteListRequest, options: CallOptions = {}): Promise<RemotePage> {
    const root = request.scope === "versions" ? "ListVersionsResult" : "ListBucketResult";
    const get = { ...options, method: "GET", bucket: this.name, query: listQuery(request) } as const;
    const { xml, body } = await this.client.callXml(get, root);
    return listPageIn(xml, body.length);
  }

  /**
   * Yields pages for as long as the server names a next one. A server that is not trusted may do so for ever. Throws
   * like `list`.
   */
  async *pages(request: RemoteListRequest, options: CallOptions = {}): AsyncGenerator<RemotePage> {
    let { position } = request;
    do {
      const page = await this.list({ ...request, position }, options);
      yield page;
      position = page.next;
    } while (position !== undefined);
  }

  /** Begins a multipart upload. Throws RemoteError if the request fails or the response has no upload id. */
  async upload(key: string, { versionId, ...options }: ObjectOptions = {}): Promise<RemoteUpload> {
    const post = { ...options, method: "POST", bucket: this.name, key, query: { uploads: "", versionId } } as const;
    const { xml } = await this.client.callXml(post, "InitiateMultipartUploadResult");

    const id = textOf(xml, "UploadId") ?? "";
    if (id === "") throw new RemoteError("BadResponse", `${this.client.host} began an upload without an id`);
    return this.uploadWithId(key, id);
  }

  /** An upload that was begun earlier. It makes no request. */
  uploadWithId(key: string, id: string): RemoteUpload {
    return new RemoteUpload(this.client, { bucket: this.name, key }, id);
  }

  /**
   * Returns the incomplete uploads of a key that begins no other key. One page of them is read. Throws RemoteError if
   * the request fails.
   */
  async uploadsOf(key: string, options: CallOptions = {}): Promise<RemoteUpload[]> {
    const get = { ...options, method: "GET", bucket: this.name, query: { uploads: "", prefix: key } } as const;
    const { xml } = await this.client.callXml(get, "ListMultipartUploadsResult");

    const ids = allChildren(xml, "Upload").map((upload) => textOf(upload, "UploadId") ?? "");
    return ids.filter((id) => id !== "").map((id) => this.uploadWithId(key, id));
  }

  private request(
    method: RemoteRequest["method"],
    key: string,
    { versionId, ...options }: ObjectOptions,
  ): RemoteRequest {
    return { ...options, method, bucket: this.name, key, query: { versionId } };
  }
}
