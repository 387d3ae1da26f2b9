/**
 * The console's cookies. They have no `Path`, so the browser scopes them to the directory that it sees, which also
 * works below a proxy's sub-path. Cookies ignore ports, so their names include the deployment.
 */
import type { HttpRequest } from "../http/server.ts";

export class Cookie {
  private readonly name: string;

  constructor(purpose: string, deploymentId: string) {
    this.name = `sherd-${purpose}-${Bun.hash.crc32(deploymentId).toString(16)}`;
  }

  /** Returns the cookie's value in a request, or "". */
  read({ headers }: HttpRequest): string {
    const pairs = (headers.get("cookie") ?? "").split(/[;,]/).map((pair) => pair.trim());
    return pairs.find((pair) => pair.startsWith(`${this.name}=`))?.slice(this.name.length + 1) ?? "";
  }

  /** Returns the header that sets the cookie until the browser closes, or that deletes it if `value` is "". */
  header({ isTls, headers }: HttpRequest, value: string): readonly [string, string] {
    // Behind a proxy that terminates TLS, only the page's origin shows that the browser uses https.
    const isSecure = isTls || headers.get("origin")?.startsWith("https:") === true;
    const flags = `HttpOnly; SameSite=Strict${isSecure ? "; Secure" : ""}${value === "" ? "; Max-Age=0" : ""}`;
    return ["Set-Cookie", `${this.name}=${value}; ${flags}`];
  }
}
