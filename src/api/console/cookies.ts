/**
 * The console's cookies. They have no `Path`, so the browser scopes them to the directory that it sees, which also
 * works below a proxy's sub-path.
 *
 * Cookies ignore ports, so a page that was uploaded to S3 can set them for the console, and would sign its visitors in
 * as its author. Their names therefore depend on CONSOLE_HEADER, whose value only the console's own origin knows.
 */
import { createHash } from "node:crypto";
import type { HttpRequest } from "#base/http/server.ts";
import { CONSOLE_HEADER } from "./protocol.ts";

export class Cookie {
  constructor(
    private readonly purpose: string,
    private readonly deploymentId: string,
  ) {}

  /** Returns the cookie's value in a request, or "". The console sets only one, so none of several is trusted. */
  read(request: HttpRequest): string {
    const start = `${this.nameFor(request)}=`;
    const pairs = (request.headers.get("cookie") ?? "").split(/[;,]/).map((pair) => pair.trim());
    const [own, another] = pairs.filter((pair) => pair.startsWith(start));
    return own === undefined || another !== undefined ? "" : own.slice(start.length);
  }

  /** Returns the header that sets the cookie until the browser closes, or that deletes it if `value` is "". */
  header(request: HttpRequest, value: string): readonly [string, string] {
    // Behind a proxy that terminates TLS, only the page's origin shows that the browser uses https.
    const isSecure = request.isTls || request.headers.get("origin")?.startsWith("https:") === true;
    const flags = `HttpOnly; SameSite=Strict${isSecure ? "; Secure" : ""}${value === "" ? "; Max-Age=0" : ""}`;
    return ["Set-Cookie", `${this.nameFor(request)}=${value}; ${flags}`];
  }

  private nameFor({ headers }: HttpRequest): string {
    const hash = createHash("sha256").update(`${this.deploymentId} ${headers.get(CONSOLE_HEADER)}`);
    return `sherd-${this.purpose}-${hash.digest("hex").slice(0, 32)}`;
  }
}
