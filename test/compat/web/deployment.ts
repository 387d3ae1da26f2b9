/**
 * What a web application is deployed with: an object store behind a TLS proxy, an OpenID provider, and a page on
 * another origin, which is open in Chromium. The store is sherd, or a real MinIO with SERVER=minio.
 */
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import type { Browser, Page } from "playwright-core";
import { startMinio } from "../../support/minio.ts";
import { type S3Server, startServer } from "../../support/server.ts";
import { startTlsProxy } from "./tls-proxy.ts";

const DOMAIN = "s3.test";
const CLIENT_ID = "web-application";

/** A request of the page. A form is posted as `multipart/form-data`, with the body as its last field, `file`. */
export interface PageRequest {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly form?: Readonly<Record<string, string>>;
  /** "include" sends the browser's cookies. */
  readonly credentials?: "include";
}

/** A response as the page's script sees it, without the headers that the browser hides. */
export interface PageResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly text: string;
}

export interface Deployment {
  /** The store without the proxy, for preparations and checks. */
  readonly store: Pick<S3Server, "call" | "port">;
  /** The proxy's host name and port. */
  readonly host: string;
  /** Calls `fetch` in the page. Throws if the browser withholds the response. */
  fetch(url: string, request?: PageRequest): Promise<PageResponse>;
  /** Returns an OpenID token that grants the named policy. */
  tokenFor(policy: string): Promise<string>;
}

/**
 * Starts a deployment, which ends with `stack`. The browser must resolve `*.test` to loopback. `settingsFor` receives
 * the page's origin, and returns further settings of the store.
 */
export async function deploy(
  stack: AsyncDisposableStack,
  browser: Browser,
  settingsFor: (origin: string) => Record<string, string> = () => ({}),
): Promise<Deployment> {
  const provider = await startProvider(stack);
  const site = serve(stack, () => new Response("<!doctype html>", { headers: { "content-type": "text/html" } }));
  const origin = `http://app.test:${site.port}`;

  const store = await startStore(stack, {
    MINIO_DOMAIN: DOMAIN,
    MINIO_IDENTITY_OPENID_CONFIG_URL: provider.configurationUrl,
    MINIO_IDENTITY_OPENID_CLIENT_ID: CLIENT_ID,
    ...settingsFor(origin),
  });
  const proxy = stack.use(await startTlsProxy(DOMAIN, store.port));

  const context = stack.use(await browser.newContext({ ignoreHTTPSErrors: true }));
  const page = await context.newPage();
  await page.goto(origin);

  return {
    store,
    host: `${DOMAIN}:${proxy.port}`,
    fetch: (url, request = {}) => fetchIn(page, url, request),
    tokenFor: provider.tokenFor,
  };
}

async function startStore(stack: AsyncDisposableStack, env: Record<string, string>): Promise<Deployment["store"]> {
  if (process.env["SERVER"] === "minio") return stack.use(await startMinio({ env }));
  return stack.adopt(await startServer(env), (server) => server.stop());
}

function serve(stack: AsyncDisposableStack, respond: (request: Request) => Response): URL {
  const server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: respond });
  stack.defer(() => server.stop(true));
  return server.url;
}

async function startProvider(stack: AsyncDisposableStack) {
  const header = { alg: "RS256", kid: "only" };
  const { privateKey, publicKey } = await generateKeyPair(header.alg);
  const keys = [{ ...(await exportJWK(publicKey)), ...header }];

  const url = serve(stack, (request) => {
    const { pathname, origin } = new URL(request.url);
    return Response.json(pathname === "/keys" ? { keys } : { issuer: origin, jwks_uri: `${origin}/keys` });
  });

  const tokenFor = (policy: string): Promise<string> =>
    new SignJWT({ policy, iss: url.origin, aud: CLIENT_ID, sub: "anna" })
      .setProtectedHeader(header)
      .setExpirationTime("1h")
      .sign(privateKey);
  return { configurationUrl: `${url.origin}/.well-known/openid-configuration`, tokenFor };
}

function fetchIn(page: Page, url: string, request: PageRequest): Promise<PageResponse> {
  // This function runs in the browser.
  const send = async ({ target, form, ...init }: PageRequest & { target: string }): Promise<PageResponse> => {
    const fields = new FormData();
    for (const [name, value] of Object.entries(form ?? {})) fields.append(name, value);
    fields.append("file", new Blob([init.body ?? ""]), "chosen file.txt");

    const response = await fetch(target, form === undefined ? init : { ...init, method: "POST", body: fields });
    return { status: response.status, headers: Object.fromEntries(response.headers), text: await response.text() };
  };
  return page.evaluate(send, { target: url, ...request });
}
