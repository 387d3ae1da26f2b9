/** What a link responds with instead of the S3 API's own responses: words for errors, and a file that cannot run. */
import { encodeS3 } from "#base/core/sigv4.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { ForwardingResponder } from "#base/http/derived-exchange.ts";
import type { Header, HeaderList } from "#base/http/response.ts";
import type { HttpExchange, HttpRequest } from "#base/http/server.ts";
import { BYTES_TYPE, fileTypeOf } from "./file-types.ts";
import { LINK_HEADERS, type Notice, noticePage, PAGE_HEADERS } from "./pages.ts";

/** The same for a link that never existed, so that a response tells nothing about other links. */
export const ENDED: Notice = {
  status: 403,
  title: "This link has ended",
  text: "Ask the person who sent it for a new one.",
};
export const NOT_THERE: Notice = {
  status: 404,
  title: "This is not available",
  text: "It has been removed, or it is not shared by this link.",
};
export const UNAVAILABLE: Notice = {
  status: 503,
  title: "This cannot be read right now",
  text: "The server has a problem. Try again in a few minutes.",
};

/** The headers of an object that are passed on. Its metadata are not shared, and could steer a browser. */
const KEPT_HEADER = /^(?:accept-ranges|content-encoding|content-range|etag|last-modified|x-amz-request-id)$/i;
/** A document under this policy has no origin and runs no script. */
const FILE_POLICY = "sandbox; default-src 'none'";

/** Whether a person's browser asks for a page. Some download tools accept HTML too, but not under this name. */
export function wantsPage({ headers }: HttpRequest): boolean {
  return headers.get("accept")?.includes("text/html") === true && /^Mozilla\//.test(headers.get("user-agent") ?? "");
}

/** Returns a notice as a page for a browser, and as a line of text for other clients. */
export function noticeFor(request: HttpRequest, notice: Notice): { headers: HeaderList; body: string } {
  if (wantsPage(request)) return { headers: PAGE_HEADERS, body: noticePage(notice) };

  const headers: HeaderList = [["Content-Type", "text/plain; charset=utf-8"], ...LINK_HEADERS];
  return { headers, body: `${notice.title}. ${notice.text}\n` };
}

export function sendNotice({ request, response }: HttpExchange, notice: Notice): Promise<void> {
  const { headers, body } = noticeFor(request, notice);
  return response.send(notice.status, headers, body);
}

/** Returns the value of the header with this lower-case name, or "". */
export function headerIn(headers: HeaderList, name: string): string {
  return headers.find(([given]) => given.toLowerCase() === name)?.[1] ?? "";
}

export interface SentFile {
  readonly name: string;
  /** Whether a PDF is shown instead of downloaded. Pictures and players ignore that they get an attachment. */
  readonly isShown: boolean;
  /** Explains an error status of the S3 API. */
  readonly noticeOf: (status: number) => Notice;
}

/** Passes on the response to a GetObject or HeadObject. */
export class FileResponder extends ForwardingResponder {
  constructor(
    private readonly visit: HttpExchange,
    private readonly file: SentFile,
  ) {
    super(visit.response);
  }

  send(status: number, headers: HeaderList, body: Uint8Array | string): Promise<void> {
    // A client that resumes a download needs these two as they are.
    if (status === 412 || status === 416) return this.inner.send(status, this.inert(headers), "");
    if (status >= 400) return sendNotice(this.visit, this.file.noticeOf(status));
    return this.inner.send(status, this.inert(headers), body);
  }

  start(status: number, headers: HeaderList, length: number | null): ByteSink {
    return this.inner.start(status, this.inert(headers), length);
  }

  private inert(headers: HeaderList): Header[] {
    const { name, isShown } = this.file;
    const type = fileTypeOf(name, headerIn(headers, "content-type"));
    const isShownPdf = isShown && type?.preview === "pdf";

    return [
      ...headers.filter(([given]) => KEPT_HEADER.test(given)),
      ["Content-Type", type?.contentType ?? BYTES_TYPE],
      ["Content-Disposition", `${isShownPdf ? "inline" : "attachment"}; ${fileNameParameters(name)}`],
      ["Content-Security-Policy", FILE_POLICY],
      ...LINK_HEADERS,
    ];
  }
}

/**
 * Returns the file name parameters of Content-Disposition. The first form is for `curl -OJ`, which does not know the
 * second.
 */
function fileNameParameters(name: string): string {
  return `filename="${name.replace(/[^\w .,()+=@-]/g, "_")}"; filename*=UTF-8''${encodeS3(name, false)}`;
}
