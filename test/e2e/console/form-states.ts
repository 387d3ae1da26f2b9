/** What a page looks like after a form was submitted. */
import type { Page } from "playwright-core";

/** For `accepts`: a dialog closes only after its change has succeeded. */
export function isClosed(page: Page): () => Promise<boolean> {
  return async () => {
    const dialog = page.getByRole("dialog");
    await dialog.waitFor({ state: "detached" }).catch(async (cause: unknown) => {
      throw new Error(`the dialog stays open: ${await dialog.textContent()}`, { cause });
    });
    return true;
  };
}

/** Waits until the field with this label is marked as wrong. */
export function isMarked(page: Page, label: string): Promise<void> {
  return page.getByLabel(label, { exact: true }).and(page.locator("[aria-invalid=true]")).waitFor();
}
