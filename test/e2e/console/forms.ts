/** Submits the console's forms by their names. A tidy rule requires both `accepts` and `refuses` for each form. */
import type { Locator, Page } from "playwright-core";
import { waitFor } from "../../support/wait-for.ts";
import { sees } from "./harness.ts";

/** The form with this name. */
export function form(page: Page, name: string): Locator {
  return page.locator(`form[name="${name}"]`);
}

function submit(page: Page, name: string): Promise<void> {
  return form(page, name).locator("button[type=submit]").click();
}

/** Submits a form with good input, and waits until `hasEffect` finds the change on the server or on the page. */
export async function accepts(page: Page, name: string, hasEffect: () => boolean | Promise<boolean>): Promise<void> {
  await submit(page, name);
  await waitFor(`the effect of the form ${name}`, hasEffect);
}

/**
 * Submits a form with bad input, and waits until the form shows `reason`. For a form without fields, bad input is a
 * state in which the server refuses, such as a thing that somebody else has changed meanwhile.
 */
export async function refuses(page: Page, name: string, reason: string | RegExp): Promise<void> {
  await submit(page, name);
  await sees(form(page, name), reason);
}
