/**
 * Serves the browser application from the archive that `scripts/console-bundle.ts` builds: a zip file whose members are
 * compressed with Brotli. Browsers accept Brotli only on https and loopback; the others get gzip, made on first use.
 */
import { promisify } from "node:util";
import { brotliDecompress, gzip } from "node:zlib";
import { unzipSync } from "fflate";
import type { HeaderList } from "#base/http/response.ts";
import type { HttpExchange } from "#base/http/server.ts";
import { type BrowserSettings, pageHeadersOf } from "./browser-settings.ts";
import { COMMON_HEADERS, ConsoleError } from "./reply.ts";

const PAGE = "index.html";
const TYPES: Readonly<Record<string, string>> = {
  html: "text/html; charset=utf-8",
  js: "text/javascript; charset=utf-8",
  css: "text/css; charset=utf-8",
  txt: "text/plain; charset=utf-8",
  svg: "image/svg+xml",
  woff2: "font/woff2",
};
/** The names of all other files contain a hash of their content, or the version of their library. */
const FILE_HEADERS: HeaderList = [["Cache-Control", "public, max-age=31536000, immutable"]];
/** A worker runs under the policy of its script, not of the page. The one that parses PDFs can make no requests. */
const SCRIPT_HEADERS: HeaderList = [["Content-Security-Policy", "default-src 'none'; script-src 'self'"]];

export class Assets {
  private readonly files: ReadonlyMap<string, Uint8Array>;
  private readonly recoded = new Map<string, Promise<Uint8Array>>();

  constructor(
    archive: Uint8Array,
    private readonly settings: () => Promise<BrowserSettings>,
  ) {
    this.files = new Map(Object.entries(unzipSync(archive)));
  }

  /** Sends the file that the request's path names. Throws ConsoleError NotFound. */
  async serve({ request, response }: HttpExchange): Promise<void> {
    const name = request.rawPath.slice(1) || PAGE;
    const packed = this.files.get(name);
    if (packed === undefined) throw new ConsoleError("NotFound", "The console has no such page.");

    const accepted = (request.headers.get("accept-encoding") ?? "").split(",").map((one) => one.trim());
    const encoding = ["br", "gzip"].find((one) => accepted.includes(one));
    const headers: HeaderList = [
      ["Content-Type", TYPES[name.slice(name.lastIndexOf(".") + 1)] ?? "application/octet-stream"],
      ["Vary", "Accept-Encoding"],
      ...(encoding === undefined ? [] : [["Content-Encoding", encoding] as const]),
      ...(name === PAGE ? await this.pageHeaders() : [...COMMON_HEADERS, ...FILE_HEADERS]),
      ...(name.endsWith(".js") ? SCRIPT_HEADERS : []),
    ];

    await response.send(200, headers, encoding === "br" ? packed : await this.recode(name, packed, encoding));
  }

  private async pageHeaders(): Promise<HeaderList> {
    const common = COMMON_HEADERS.filter(([name]) => name !== "Referrer-Policy");
    return [...common, ...pageHeadersOf(await this.settings()), ["Cache-Control", "no-cache"]];
  }

  private recode(name: string, packed: Uint8Array, encoding: string | undefined): Promise<Uint8Array> {
    const key = `${name} ${encoding}`;
    const known = this.recoded.get(key);
    if (known !== undefined) return known;

    const unpacked = promisify(brotliDecompress)(packed);
    const made = unpacked.then((plain) => (encoding === undefined ? plain : promisify(gzip)(plain)));
    this.recoded.set(key, made);
    return made;
  }
}
