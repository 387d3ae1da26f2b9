/** Signing in and out: by key, OpenID and LDAP, behind a proxy, over plain http and over TLS. */
import { afterAll, expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import type { Page } from "playwright-core";
import { AdminClient } from "../../support/admin-client.ts";
import { startLdapServer } from "../../support/ldap-server.ts";
import { callAt } from "../../support/server.ts";
import { SECRET, ServerProcess, USER } from "../../support/server-process.ts";
import { accepts, refuses } from "./forms.ts";
import { button, consoleUrlOf, inspect, link, sees, signIn, useConsole, WITH_CONSOLE } from "./harness.ts";

const ALICE = "uid=alice,ou=people,dc=example";
const { privateKey, publicKey } = await generateKeyPair("ES256");
/** What the provider does: it can be down, or put another sign-in's nonce into the token. */
const provider = { isDown: false, nonce: null as string | null, request: new URLSearchParams() };

const idp = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  async fetch(request) {
    const { pathname, origin, searchParams } = new URL(request.url);
    if (provider.isDown) return new Response("down", { status: 503 });
    if (pathname === "/keys") return Response.json({ keys: [await exportJWK(publicKey)] });
    if (pathname === "/authorize") {
      provider.request = searchParams;
      return Response.redirect(`${searchParams.get("redirect_uri")}?code=the-code&state=${searchParams.get("state")}`);
    }
    if (pathname !== "/token")
      return Response.json({
        issuer: origin,
        jwks_uri: `${origin}/keys`,
        authorization_endpoint: `${origin}/authorize`,
        token_endpoint: `${origin}/token`,
      });
    const form = new URLSearchParams(await request.text());
    const challenge = createHash("sha256")
      .update(form.get("code_verifier") ?? "")
      .digest("base64url");
    const isGranted =
      form.get("refresh_token") === "refresh" ||
      (form.get("code") === "the-code" && challenge === provider.request.get("code_challenge"));
    if (!isGranted || request.headers.get("authorization") !== `Basic ${btoa("console:client-secret")}`)
      return new Response(null, { status: 400 });
    const claims = {
      policy: "readwrite",
      preferred_username: "olga",
      nonce: provider.nonce ?? provider.request.get("nonce"),
    };
    const token = new SignJWT(claims).setProtectedHeader({ alg: "ES256" }).setIssuer(origin).setAudience("console");
    return Response.json({
      id_token: await token.setSubject("17").setExpirationTime("1h").sign(privateKey),
      refresh_token: "refresh",
    });
  },
});
const ldap = await startLdapServer([
  { dn: "cn=lookup,dc=example", password: "lookup-password", attributes: {} },
  { dn: ALICE, password: "alice-password", attributes: { uid: ["alice"] } },
]);
const web = useConsole({
  env: {
    MINIO_SITE_NAME: "atlas",
    MINIO_IDENTITY_OPENID_CONFIG_URL: `${idp.url.origin}/.well-known/openid-configuration`,
    MINIO_IDENTITY_OPENID_CLIENT_ID: "console",
    MINIO_IDENTITY_OPENID_CLIENT_SECRET: "client-secret",
    MINIO_IDENTITY_OPENID_DISPLAY_NAME: "Northlight SSO",
    MINIO_IDENTITY_LDAP_SERVER_ADDR: ldap.address,
    MINIO_IDENTITY_LDAP_SERVER_INSECURE: "on",
    MINIO_IDENTITY_LDAP_LOOKUP_BIND_DN: "cn=lookup,dc=example",
    MINIO_IDENTITY_LDAP_LOOKUP_BIND_PASSWORD: "lookup-password",
    MINIO_IDENTITY_LDAP_USER_DN_SEARCH_BASE_DN: "ou=people,dc=example",
    MINIO_IDENTITY_LDAP_USER_DN_SEARCH_FILTER: "(uid=%s)",
  },
});
afterAll(() => Promise.all([idp.stop(true), ldap.stop()]));

const SESSION_KEYS = `fetch("-/session", { headers: { "x-sherd-console": localStorage["sherd-browser"] } })
  .then((response) => response.json())`;
const keysOf = (page: Page) =>
  page.evaluate<{ accessKeyId: string; secretAccessKey: string; sessionToken: string }>(SESSION_KEYS);

async function revokeSession(page: Page): Promise<void> {
  const keys = await keysOf(page);
  const own = new AdminClient(
    { call: (...request) => web.s3(...request) },
    keys.accessKeyId,
    keys.secretAccessKey,
    keys.sessionToken,
  );
  expect((await own.call("POST", "revoke-tokens/builtin", { query: "fullRevoke=true" })).status).toBe(204);
}

test("a session survives a reload, serves other tabs, and is revoked by signing out", async () => {
  const page = await web.open("/nowhere", { as: null });
  await signIn(page, USER, "wrong-secret");
  await sees(page, "The name or the secret is wrong.");
  await inspect(page, "sign-in");
  await signIn(page, USER, SECRET);
  await sees(page, "There is no such page");
  const other = await page.context().newPage();
  await other.goto(web.url);
  await sees(other, "Create your first bucket");
  await other.close();
  await page.reload();
  const keys = await keysOf(page);
  expect(
    await page.evaluate<string>("JSON.stringify([Object.keys(localStorage), sessionStorage, document.cookie])"),
  ).toBe('[["sherd-browser"],{},""]');
  await button(page, "Account and appearance").click();
  await page.getByRole("menuitem", { name: "Sign out", exact: true }).click();
  await button(page, "Sign in").waitFor();
  const old = {
    keys: { user: keys.accessKeyId, secret: keys.secretAccessKey, region: "us-east-1" },
    headers: { "x-amz-security-token": keys.sessionToken },
  };
  expect((await web.s3("GET", "/", old)).status).toBe(403);
});

test("when the session ends, a form waits for the secret and then goes on", async () => {
  const page = await web.open();
  await page.getByLabel("Bucket name").fill("typed-before");
  await revokeSession(page);
  // Enter, because a refresh in the background may already have opened the dialog over the button.
  await page.evaluate(`document.querySelector(".first form").requestSubmit()`);
  await page.getByLabel("Secret key").fill("mistyped");
  await refuses(page, "sign-in-again", "The name or the secret is wrong.");
  await page.getByLabel("Secret key").fill(SECRET);
  await accepts(page, "sign-in-again", () => page.getByText("This bucket is empty").isVisible());
  expect((await web.s3("HEAD", "/typed-before")).status).toBe(200);
});

test("OpenID and uploads work over plain http, below the sub-path of a proxy that changes Host", async () => {
  await web.s3("PUT", "/proxied");
  using proxy = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const { pathname, search } = new URL(request.url);
      if (!pathname.startsWith("/storage/")) return new Response(null, { status: 404 });
      const headers = new Headers(request.headers);
      headers.delete("host");
      const body = request.method === "GET" || request.method === "HEAD" ? null : await request.bytes();
      const target = web.url + decodeURIComponent(pathname.slice("/storage/".length)) + search;
      return await fetch(target, { method: request.method, headers, body, redirect: "manual", decompress: false });
    },
  });
  const page = await web.open("/buckets/proxied/", { as: null, url: `http://nas.test:${proxy.port}/storage/` });
  await sees(page, "This connection is not encrypted");
  await button(page, "Continue with Northlight SSO").click();
  await sees(page, "olga");
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), button(page, "Choose files").click()]);
  await chooser.setFiles({ name: "100% ü+?#.txt", mimeType: "text/plain", buffer: Buffer.from("through the proxy") });
  await link(page, "100% ü+?#.txt").click();
  await sees(page, "through the proxy");

  await revokeSession(page); // the refresh token renews it without a question
  await link(page, "Access keys").click();
  await sees(page, "There are no access keys yet");
});

test("a token of another sign-in is refused, and keys work while the provider is down", async () => {
  const page = await web.open("/", { as: null });
  provider.nonce = "stolen";
  await button(page, "Continue with Northlight SSO").click();
  await sees(page, "belongs to another sign-in");
  provider.isDown = true;
  await signIn(page, USER, SECRET);
  await link(page, "Buckets").waitFor();
});

test("a directory user gets a policy in the console, and signs in", async () => {
  const admin = await web.open("/users?tab=directory");
  await button(admin, "Attach policies").click();
  await admin.getByText("A user", { exact: true }).click();
  await admin.getByLabel("Login name").fill("nobody");
  await admin.getByLabel("readwrite").check();
  await refuses(admin, "directory-policies", /does not exist|no such|not found/i);
  await admin.getByLabel("Login name").fill("alice");
  await accepts(admin, "directory-policies", () => admin.getByText(ALICE).isVisible());
  const page = await web.open("/", { as: null });
  await button(page, "Use a directory account (LDAP)").click();
  await signIn(page, "alice", "mistyped");
  await sees(page, "The name or the secret is wrong.");
  await signIn(page, "alice", "alice-password");
  await sees(page.locator(".me"), "Directory account");
});

test("over TLS the cookie is Secure, and default credentials and a stopped server are pointed out", async () => {
  const certs = join(web.folder, "certs");
  mkdirSync(certs);
  await Bun.$`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=nas.test -keyout private.key -out public.crt`
    .cwd(certs)
    .quiet();
  const env = { ...WITH_CONSOLE, SHERD_ROOT_USER: undefined, SHERD_ROOT_PASSWORD: undefined };
  await using server = await ServerProcess.start({
    cwd: web.folder,
    endpoints: ["./tls"],
    flags: ["--certs-dir", certs],
    env,
  });
  const page = await web.open("/", { as: { user: "minioadmin", secret: "minioadmin" }, url: consoleUrlOf(server) });
  await sees(page, "well-known default credentials");
  expect(await page.context().cookies()).toMatchObject([{ secure: true, httpOnly: true }]);
  await page.getByLabel("Bucket name").fill("late");
  await server.kill();
  await button(page, "Create bucket").click();
  await sees(page, "The server is not responding");
  expect(await page.getByLabel("Bucket name").inputValue()).toBe("late");
});

test("root's keys and links work and are listed after the default credentials have been replaced", async () => {
  // The server must come back on the same ports, so they are fixed, on an address that no other test uses.
  const host = `127.${1 + (process.pid % 250)}.${1 + (Math.floor(process.pid / 250) % 250)}.201`;
  const flags = ["--address", `${host}:19400`, "--console-address", `${host}:19401`];
  const start = (user?: string, secret?: string) => {
    const env = { ...WITH_CONSOLE, SHERD_ROOT_USER: user, SHERD_ROOT_PASSWORD: secret };
    return ServerProcess.start({ cwd: web.folder, endpoints: ["./renamed{1...4}"], flags, env });
  };
  const call: typeof web.s3 = (method, path, options = {}) => callAt({ host, port: 19400 }, method, path, options);
  const first = new AdminClient({ call }, "minioadmin", "minioadmin");

  await using before = await start();
  await first.s3("PUT", "/photos");
  await first.s3("PUT", "/photos/cat.txt", { body: "cat" });
  const page = await web.open("/buckets/photos/", { as: first.keys, url: consoleUrlOf(before) });
  await sees(page, "access keys and shared links keep working");
  await button(page, "Connect").click();
  await page.getByLabel("Name of the application").fill("7 dwarfs");
  await refuses(page, "connect", "beginning with a letter");
  await page.getByLabel("Name of the application").fill("");
  await accepts(page, "connect", () => button(page, "Done").isVisible());
  const value = (name: string) => page.getByRole("textbox", { name }).inputValue();
  const ofApplication = { user: await value("Access key"), secret: await value("Secret key"), region: "us-east-1" };
  await button(page, "Done").click();

  const ofLink = { user: "key-of-a-link", secret: "secret-of-a-link", region: "us-east-1" };
  const expiration = new Date(Date.now() + 86_400_000).toISOString();
  const sealed = { accessKey: ofLink.user, secretKey: ofLink.secret, name: "link-abcd1234", expiration };
  await first.call("PUT", "add-service-account", { sealed: { ...sealed, description: "photos/cat.txt" } });
  await before.stop();

  await using _ = await start("keeper", "a-new-password");
  expect((await call("GET", "/photos/cat.txt", { keys: ofApplication })).status).toBe(200);
  expect((await call("GET", "/photos/cat.txt", { keys: ofLink, presignSeconds: 60 })).status).toBe(200);

  await page.evaluate(`location.hash = "#/keys"`);
  await sees(page, "If you have set your own root credentials");
  await page.getByLabel("Access key or user name").fill("keeper");
  await page.getByLabel("Secret key").fill("a-new-password");
  await accepts(page, "sign-in-again", () => page.getByRole("dialog").isHidden());
  await sees(page, "keeper");
  await button(page, "Actions for photos").waitFor();
  await link(page, "Shared links").click();
  await sees(page, "cat.txt");
  expect(await page.getByText("default credentials").count()).toBe(0);
});
