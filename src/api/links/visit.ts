/** LinkVisit serves one request to a link that exists. It learns everything that it shows from the S3 API. */

import { allChildren, parseXmlDocument, textOf, type XmlElement } from "#base/core/formats/xml.ts";
import { compareKeys } from "#base/core/key-order.ts";
import { derivedExchange, KeptResponse } from "#base/http/derived-exchange.ts";
import type { HttpResponder } from "#base/http/response.ts";
import type { HttpExchange, HttpHandler } from "#base/http/server.ts";
import { sharedName } from "#domain/iam/shared-link.ts";
import { type Address, hrefOf } from "./address.ts";
import { equalRequest, headersNamed, type Signer, type Wanted } from "./equal-request.ts";
import { fileTypeOf, textIn } from "./file-types.ts";
import {
  type Anchor,
  type FileFacts,
  type FilePreview,
  type FolderListing,
  filePage,
  folderPage,
  type Notice,
  PAGE_HEADERS,
  type PageHeading,
} from "./pages.ts";
import { ENDED, FileResponder, headerIn, NOT_THERE, sendNotice, UNAVAILABLE, wantsPage } from "./responses.ts";

const PREVIEW_BYTES_MAX = 64 * 1024;
const PAGE_ENTRIES = 200;
/** A page ends early when its names and addresses have this many characters. Each is shown twice, and escaped. */
const PAGE_LENGTH_MAX = 64 * 1024;
/** Holds a page of the longest keys, percent-encoded. */
const LISTING_BYTES_MAX = 1024 * 1024;
/** No key is longer. It also bounds the row of parents, whose size is quadratic in the depth. */
const PATH_LENGTH_MAX = 1024;
const PARENTS_MAX = 16;
/** With these, downloads can be resumed and players can seek. */
const RANGE_HEADERS = ["range", "if-range", "if-match", "if-none-match", "if-modified-since", "if-unmodified-since"];

export class LinkVisit {
  /** Below the shared folder. "" is the folder itself, or the shared file. */
  private path = "";

  constructor(
    private readonly exchange: HttpExchange,
    private readonly address: Address,
    private readonly signer: Signer,
    private readonly s3: HttpHandler,
  ) {}

  serve(): Promise<void> {
    const { path, query } = this.address;
    if (this.signer.link.isFolder) {
      if (path === null || path.length > PATH_LENGTH_MAX) return sendNotice(this.exchange, NOT_THERE);
      this.path = path;
      if (path === "" || path.endsWith("/")) return this.showFolder();
    }

    const isPage = wantsPage(this.exchange.request) && !query.has("download") && !query.has("view");
    return isPage ? this.showFile() : this.sendFile();
  }

  /**
   * The key that the visitor asks for. Keys are never normalized, so no path leads out of the prefix. The key's policy
   * would refuse it too.
   */
  private get key(): string {
    return this.signer.link.key + this.path;
  }

  private get name(): string {
    return sharedName({ bucket: this.signer.link.bucket, key: this.key });
  }

  private sendFile(): Promise<void> {
    const { request } = this.exchange;
    const responder = new FileResponder(this.exchange, {
      name: this.name,
      isShown: this.address.query.has("view"),
      noticeOf: (status) => this.noticeOf(status),
    });
    const headers = headersNamed(request, RANGE_HEADERS);

    return this.ask({ method: request.method, key: this.key, headers }, responder);
  }

  private async showFile(): Promise<void> {
    const head = new KeptResponse(0);
    await this.ask({ method: "HEAD", key: this.key }, head);
    if (head.status !== 200) return await sendNotice(this.exchange, this.noticeOf(head.status));

    const file = {
      sizeBytes: head.length ?? 0,
      changedMs: Date.parse(headerIn(head.headers, "last-modified")),
      downloadHref: this.href(this.path, "download"),
    };
    const preview = await this.previewOf(file.sizeBytes, headerIn(head.headers, "content-type"));
    await this.exchange.response.send(200, PAGE_HEADERS, filePage(this.place(), file, preview));
  }

  private async previewOf(sizeBytes: number, storedType: string): Promise<FilePreview> {
    if (sizeBytes === 0) return { kind: "none" };

    const kind = fileTypeOf(this.name, storedType)?.preview ?? "text";
    if (kind !== "text") return { kind, href: this.href(this.path, "view") };

    const beginning = new KeptResponse(PREVIEW_BYTES_MAX);
    const headers = new Map([["range", `bytes=0-${PREVIEW_BYTES_MAX - 1}`]]);
    await this.ask({ method: "GET", key: this.key, headers }, beginning);

    const text = beginning.status < 300 ? textIn(beginning.body) : null;
    return text === null ? { kind: "none" } : { kind, text, isWhole: sizeBytes <= PREVIEW_BYTES_MAX };
  }

  private async showFolder(): Promise<void> {
    const query = {
      "list-type": "2",
      "encoding-type": "url",
      prefix: this.key,
      delimiter: "/",
      "max-keys": String(PAGE_ENTRIES),
      "continuation-token": this.address.query.get("after") ?? "",
    };
    const listed = new KeptResponse(LISTING_BYTES_MAX);
    await this.ask({ method: "GET", key: "", query }, listed);
    if (listed.status !== 200) return await sendNotice(this.exchange, this.noticeOf(listed.status));

    const listing = this.listingOf(parseXmlDocument(listed.body, "ListBucketResult"));
    await this.exchange.response.send(200, PAGE_HEADERS, folderPage(this.place(), listing));
  }

  private listingOf(result: XmlElement): FolderListing {
    const entries = [...allChildren(result, "CommonPrefixes"), ...allChildren(result, "Contents")]
      .map((entry) => ({ entry, key: decodeURIComponent(textOf(entry, "Key") ?? textOf(entry, "Prefix") ?? "") }))
      .sort((a, b) => compareKeys(a.key, b.key));

    const folders: Anchor[] = [];
    const files: (Anchor & FileFacts)[] = [];
    let token = textOf(result, "NextContinuationToken");
    let length = 0;

    for (const [i, { entry, key }] of entries.entries()) {
      const name = key.slice(this.key.length);
      if (name === "") continue; // an object with the folder's own key only marks the folder

      const href = this.href(this.path + name);
      if (name.endsWith("/")) folders.push({ name: name.slice(0, -1), href });
      else files.push({ name, href, ...this.factsOf(entry, name) });

      length += name.length + href.length;
      if (length > PAGE_LENGTH_MAX && i + 1 < entries.length) {
        token = Buffer.from(key).toString("base64url"); // docs/reference/s3.md §4.3
        break;
      }
    }

    return { folders, files, nextHref: token === undefined ? null : this.href(this.path, `after=${token}`) };
  }

  private factsOf(entry: XmlElement, name: string): FileFacts {
    return {
      downloadHref: this.href(this.path + name, "download"),
      sizeBytes: Number(textOf(entry, "Size")),
      changedMs: Date.parse(textOf(entry, "LastModified") ?? ""),
    };
  }

  private place(): PageHeading {
    const { link } = this.signer;
    const folders = this.path.replace(/\/$/, "").split("/").slice(0, -1);
    const below = folders.slice(0, PARENTS_MAX).map((name, depth) => {
      return { name, href: this.href(`${folders.slice(0, depth + 1).join("/")}/`) };
    });

    const parents = this.path === "" ? [] : [{ name: sharedName(link), href: this.href("") }, ...below];
    return { name: this.name, parents, expiresMs: link.expiresMs };
  }

  private href(path: string, parameter = ""): string {
    const { link } = this.signer;
    return hrefOf(this.address, sharedName(link), link.isFolder ? path : null, parameter);
  }

  /**
   * Returns the notice that a visitor sees for an HTTP error status. If the shared thing itself is refused, its maker
   * has lost the right to it, or it is gone.
   */
  private noticeOf(status: number): Notice {
    if (status >= 500 || status === 429) return UNAVAILABLE;
    return this.path === "" && (status === 403 || status === 404) ? ENDED : NOT_THERE;
  }

  private ask(wanted: Wanted, response: HttpResponder): Promise<void> {
    const request = equalRequest(this.exchange.request, wanted, this.signer);
    return this.s3(derivedExchange(this.exchange, request, response));
  }
}
