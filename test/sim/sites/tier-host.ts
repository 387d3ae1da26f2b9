/** The bucket of a remote tier, as a map: as much of S3 as a tier's client uses for small objects. */
import { errorResponse, type WireRequest, type WireResponse } from "./exchange.ts";
import type { Host } from "./site-network.ts";

export class TierHost implements Host {
  readonly name = "tier";
  /** By key. */
  readonly objects = new Map<string, Uint8Array>();

  /** The objects of one site, by key. */
  objectsOf(site: Host): [string, Uint8Array][] {
    return [...this.objects].filter(([key]) => key.startsWith(`${site.name}/`));
  }

  erase(site: Host): void {
    for (const [key] of this.objectsOf(site)) this.objects.delete(key);
  }

  handle(request: WireRequest): Promise<WireResponse> {
    return Promise.resolve(this.respond(request));
  }

  private respond({ method, target, headers, body }: WireRequest): WireResponse {
    const { pathname, searchParams } = new URL(target, "https://tier");
    const key = pathname.split("/").slice(2).join("/");
    if (key === "") return this.list(searchParams.get("prefix") ?? "");

    if (method === "PUT") this.objects.set(key, body);
    if (method === "DELETE") this.objects.delete(key);
    if (method === "PUT" || method === "DELETE") return response(200, new Uint8Array(0));

    const content = this.objects.get(key);
    if (content === undefined) return errorResponse(404, "NoSuchKey");
    if (method === "HEAD") return response(200, new Uint8Array(0), { "content-length": `${content.length}` });

    const [first = 0, last = 0] = (headers["range"] ?? "").replace("bytes=", "").split("-").map(Number);
    const range = { "content-range": `bytes ${first}-${last}/${content.length}` };
    return response(206, content.subarray(first, last + 1), range);
  }

  private list(prefix: string): WireResponse {
    const found = [...this.objects].filter(([key]) => key.startsWith(prefix));
    const entries = found.map(([key, { length }]) => `<Contents><Key>${key}</Key><Size>${length}</Size></Contents>`);
    return response(200, Buffer.from(`<ListBucketResult>${entries.join("")}</ListBucketResult>`));
  }
}

function response(status: number, body: Uint8Array, headers: Record<string, string> = {}): WireResponse {
  return { status, headers: new Map(Object.entries({ "content-length": `${body.length}`, ...headers })), body };
}
