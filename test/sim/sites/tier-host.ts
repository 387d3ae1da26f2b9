/** The bucket of a remote tier, as a map: as much of S3 as a tier's client uses for small objects. */
import { errorResponse, type WireRequest, type WireResponse } from "./exchange.ts";
import type { Host } from "./site-network.ts";

export class TierHost implements Host {
  readonly name = "tier";
  /** By key. */
  readonly objects = new Map<string, Uint8Array>();

  handle(request: WireRequest): Promise<WireResponse> {
    return Promise.resolve(this.respond(request));
  }

  private respond({ method, target, headers, body }: WireRequest): WireResponse {
    const key = new URL(target, "https://tier").pathname.split("/").slice(2).join("/");
    // Only a new tier is listed, to see that its prefix is unused.
    if (key === "") return response(200, Buffer.from("<ListBucketResult></ListBucketResult>"));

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
}

function response(status: number, body: Uint8Array, headers: Record<string, string> = {}): WireResponse {
  return { status, headers: new Map(Object.entries({ "content-length": `${body.length}`, ...headers })), body };
}
