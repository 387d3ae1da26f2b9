/**
 * The harness of the console's browser tests: a real server, and Debian's Chromium driven by playwright-core. Call
 * `useConsole()` at the top of a file. With SCREENSHOTS=DIR, `inspect` also saves pictures of what it checks.
 */
import { afterAll, afterEach, beforeAll, expect } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Browser, type BrowserContext, chromium, type Locator, type Page } from "playwright-core";
import { AdminClient } from "../../support/admin-client.ts";
import { type Answer, callAt, type Options } from "../../support/server.ts";
import { SECRET, ServerProcess, type StartOptions, USER } from "../../support/server-process.ts";

/** Only a test that fails waits this long. */
const WAIT_MS = Number(process.env["CONSOLE_WAIT_MS"] ?? 240_000);
const AXE = readFileSync(Bun.resolveSync("axe-core/axe.min.js", import.meta.dir), "utf8");
const DESKTOP = { width: 1440, height: 900 };
const PHONE = { width: 390, height: 800 };
/** The environment that turns the console on, at any free port. */
export const WITH_CONSOLE = { MINIO_BROWSER: "on" };

export interface OpenOptions {
  /** Default: root. Null stays at the sign-in form. */
  readonly as?: { readonly user: string; readonly secret: string } | null;
  /** The console's address. Default: that of the harness's server. */
  readonly url?: string;
}

/** Returns the address of a server's console. */
export function consoleUrlOf(server: ServerProcess): string {
  return `${server.log().find((line) => line.event === "listening")?.["console"]}/`;
}

export class ConsoleHarness {
  readonly folder = mkdtempSync(join(tmpdir(), "sherd-console-"));
  server!: ServerProcess;
  /** The admin API, as root. */
  readonly admin = new AdminClient({ call: (...request) => this.s3(...request) }, USER, SECRET);
  private browser!: Browser;
  private readonly contexts: BrowserContext[] = [];
  /** Uncaught exceptions and violations of the content security policy. */
  private readonly problems: string[] = [];

  get url(): string {
    return consoleUrlOf(this.server);
  }

  async start(options: Partial<StartOptions>): Promise<void> {
    const executablePath = process.env["CHROMIUM"] || Bun.which("chromium");
    if (executablePath === null) throw new Error("chromium is not installed: install it, or set CHROMIUM");
    // Under this name the server is not a secure context, like one in a local network.
    const args = [
      "--host-resolver-rules=MAP nas.test 127.0.0.1",
      "--no-proxy-server",
      "--disable-gpu",
      "--disable-software-rasterizer",
    ];
    [this.server, this.browser] = await Promise.all([
      ServerProcess.start({ cwd: this.folder, ...options, env: { ...WITH_CONSOLE, ...options.env } }),
      chromium.launch({ executablePath, args }),
    ]);
  }

  /** An S3 request to the server, as root unless `options.keys` says otherwise. */
  s3(method: string, path: string, options: Options = {}): Promise<Answer> {
    const at = { host: "127.0.0.1", port: Number(new URL(this.server.url).port) };
    return callAt(at, method, path, { keys: { user: USER, secret: SECRET, region: "us-east-1" }, ...options });
  }

  /** Opens a route such as "/buckets" in a fresh browser profile, and signs in. It is closed after the test. */
  async open(route = "/", { as = { user: USER, secret: SECRET }, url = this.url }: OpenOptions = {}): Promise<Page> {
    const context = await this.browser.newContext({
      viewport: DESKTOP,
      ignoreHTTPSErrors: true,
      reducedMotion: "reduce",
    });
    this.contexts.push(context);
    context.setDefaultTimeout(WAIT_MS);
    context.on("weberror", (error) => this.problems.push(String(error.error().stack)));
    context.on("console", (line) => {
      // The browser logs each response with an error status. The application expects and handles those.
      const isOwn = line.type() === "error" && !/^Failed to load resource|sandboxed/.test(line.text());
      if (isOwn) this.problems.push(line.text());
    });
    const page = await context.newPage();
    await page.goto(`${url}#${route}`);
    if (as !== null) {
      await signIn(page, as.user, as.secret);
      await page.locator(".shell").waitFor();
    }
    return page;
  }

  async closePages(): Promise<void> {
    await Promise.all(this.contexts.splice(0).map((context) => context.close()));
    expect(this.problems.splice(0)).toEqual([]);
  }

  async stop(): Promise<void> {
    await Promise.all([this.browser?.close(), this.server?.kill()]);
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Starts a server and a browser for the tests of a file. `options` may be a function that prepares the server. */
export function useConsole(
  options: Partial<StartOptions> | (() => Promise<Partial<StartOptions>>) = {},
): ConsoleHarness {
  const harness = new ConsoleHarness();
  beforeAll(async () => harness.start(typeof options === "function" ? await options() : options));
  afterEach(() => harness.closePages());
  afterAll(() => harness.stop());
  return harness;
}

/** Fills in and submits the sign-in form. */
export async function signIn(page: Page, user: string, secret: string): Promise<void> {
  await page.locator("#name").fill(user);
  await page.locator("#secret").fill(secret);
  await button(page, "Sign in").click();
}

/** The button with exactly this name. */
export function button(within: Page | Locator, name: string): Locator {
  return within.getByRole("button", { name, exact: true });
}

/** The link with exactly this name. */
export function link(within: Page | Locator, name: string): Locator {
  return within.getByRole("link", { name, exact: true });
}

/** Waits until no row has this text. A search by role would not do: an open dialog hides all rows from it. */
export function rowIsGone(page: Page, text: string): Promise<void> {
  return page.locator(".rows tr", { hasText: text }).waitFor({ state: "detached" });
}

/** Waits until the text is visible. */
export function sees(within: Page | Locator, text: string | RegExp): Promise<void> {
  return within.getByText(text).filter({ visible: true }).first().waitFor();
}

/**
 * Checks what is on the screen with axe (WCAG 2.2 AA): in the light scheme, in the dark one, and at the width of a
 * phone, where the page must not scroll sideways either. Wait for the page's content first.
 */
export async function inspect(page: Page, name: string): Promise<void> {
  if (await page.evaluate("window.axe === undefined")) await page.evaluate(`${AXE}; null`);
  // Notifications go away by the clock, so what they cover would differ from run to run.
  await page.evaluate(`document.querySelectorAll(".toast [aria-label=Dismiss]").forEach((one) => one.click())`);
  const tags = { type: "tag", values: ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa"] };
  const views = [
    ["light", "light", DESKTOP, tags],
    ["dark", "dark", DESKTOP, ["color-contrast", "link-in-text-block"]],
    ["phone", "light", PHONE, ["target-size", "scrollable-region-focusable", "button-name", "link-name"]],
  ] as const;
  for (const [view, colorScheme, size, runOnly] of views) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(size);
    await page.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))");
    const folder = process.env["SCREENSHOTS"];
    if (folder !== undefined) await page.screenshot({ path: join(folder, `${name}-${view}.png`), caret: "initial" });
    const found =
      await page.evaluate(`axe.run(${JSON.stringify({ runOnly, preload: false, resultTypes: ["violations"] })}).then(
      ({ violations }) => violations.flatMap(({ id, nodes }) => nodes.map((node) => id + ": " + node.html + node.failureSummary)))`);
    expect({ name, view, found }).toEqual({ name, view, found: [] });
    expect(await page.evaluate<boolean>("document.documentElement.scrollWidth <= innerWidth")).toBe(true);
  }
  await page.setViewportSize(DESKTOP);
}

/** Clicks the locators one after the other, and fails if a task takes more clicks than `budget`. */
export async function clicks(budget: number, ...steps: (Locator | (() => Promise<unknown>))[]): Promise<void> {
  expect(steps.filter((step) => typeof step !== "function").length).toBeLessThanOrEqual(budget);
  for (const step of steps) await (typeof step === "function" ? step() : step.click());
}

/** Returns the path and query of a request through the gateway, or "" for any other URL. */
export function targetOf(url: URL | string): string {
  return Buffer.from(new URL(url).searchParams.get("t") ?? "", "base64url").toString();
}
