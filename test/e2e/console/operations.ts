/** Helpers for the tests of the pages for operators. */
import type { Page } from "playwright-core";
import { type ConsoleHarness, targetOf } from "./harness.ts";

/** Changes the JSON responses to an admin call, for states that would take months or petabytes to reach. */
export async function replaceResponse<T = object>(
  page: Page,
  call: string,
  change: (real: T) => object,
): Promise<void> {
  await page.route(
    (url) => targetOf(url).startsWith(`/minio/admin/v3/${call}`),
    async (route) => {
      const request = route.request();
      // The page polls, so a request can still be on its way when the test closes the page or the server.
      const fulfil = async (): Promise<void> => {
        const real = await fetch(request.url(), { headers: request.headers() });
        await route.fulfill({ json: change((await real.json()) as T) });
      };
      await Promise.allSettled([fulfil()]);
    },
  );
}

/** Creates a user with one policy, and returns what `open` needs to sign in as that user. */
export async function createUser(web: ConsoleHarness, user: string, policy: string) {
  const secret = `${user}-secret-key`;
  await web.admin.call("PUT", "add-user", {
    query: `accessKey=${user}`,
    sealed: { secretKey: secret, status: "enabled" },
  });
  await web.admin.call("POST", "idp/builtin/policy/attach", { sealed: { user, policies: [policy] } });
  return { user, secret };
}

/** Types into the fields with these labels. */
export async function fill(page: Page, values: Readonly<Record<string, string>>): Promise<void> {
  for (const [label, value] of Object.entries(values)) await page.getByLabel(label, { exact: true }).fill(value);
}

/** Opens a menu, and chooses one of its items. */
export async function menuItem(page: Page, menu: string | RegExp, item: string | RegExp): Promise<void> {
  await page.getByRole("button", { name: menu }).click();
  await page.getByRole("menuitem", { name: item }).click();
}
