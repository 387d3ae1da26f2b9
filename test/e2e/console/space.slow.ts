/** What takes the space of a folder and of a bucket, unfinished uploads, and emptying a bucket. */
import { expect, test } from "bun:test";
import type { Page } from "playwright-core";
import { forEachLimit } from "#base/core/map-limit.ts";
import { md5Header, texts } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";
import { accepts, refuses } from "./forms.ts";
import { button, inspect, link, sees, targetOf, useConsole } from "./harness.ts";
import { menuItem } from "./operations.ts";

const web = useConsole({ endpoints: ["./drive"] });

const createWithLocks = (bucket: string) =>
  web.s3("PUT", `/${bucket}`, { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
const listed = async (bucket: string, query: string) =>
  texts((await web.s3("GET", `/${bucket}`, { query })).text, "Key");
const figure = (page: Page, label: string) => page.locator(".figures > div", { hasText: label });

/** Begins an upload with one part, and returns the query that names it. */
async function beginUpload(path: string, body: string): Promise<string> {
  const [uploadId] = texts((await web.s3("POST", path, { query: "uploads" })).text, "UploadId");
  await web.s3("PUT", path, { query: `partNumber=1&uploadId=${uploadId}`, body });
  return `uploadId=${uploadId}`;
}

test("files, old versions and unfinished uploads each have their figure, and uploads are aborted", async () => {
  await createWithLocks("used");
  for (const body of ["12345", "123"]) await web.s3("PUT", "/used/in/a", { body });
  await web.s3("PUT", "/used/in/deep/gone", { body: "12" });
  await web.s3("DELETE", "/used/in/deep/gone");
  await web.s3("PUT", "/used/top", { body: "1" });
  const ended = await beginUpload("/used/ends", "1234567890");
  for (const name of ["one", "two", "three"]) await beginUpload(`/used/${name}`, name);
  const page = await web.open("/buckets/used/");

  await link(page, "in/").waitFor();
  await page.route(
    (url) => /prefix=in%2F/.test(targetOf(url)),
    () => undefined,
    { times: 1 },
  );
  await menuItem(page, "Actions for in/", "Calculate size");
  await page.waitForFunction(`document.querySelector(".figures")?.textContent.includes("at least")`);
  await button(page, "Stop").click();
  await sees(page, "Stopped before the end.");
  await page.unrouteAll();
  await button(page, "Count again").click();
  await sees(figure(page, "Current files"), /^1 file$/);
  await sees(figure(page, "Old versions"), "7 B");
  await inspect(page, "folder-size");
  await button(page, "Close").click();

  await link(page, "Space").click();
  await sees(figure(page, "Current files"), "4 B");
  await sees(figure(page, "Old versions"), /^2 versions$/);
  await sees(figure(page, "Unfinished uploads"), "21 B");
  await inspect(page, "space");

  await button(page.getByRole("row", { name: "ends" }), "Abort").click();
  await web.s3("DELETE", "/used/ends", { query: ended });
  await refuses(page, "abort-upload", "NoSuchUpload");
  await button(page, "Cancel").click();
  await sees(figure(page, "Unfinished uploads"), /^3 uploads$/);
  await button(page.getByRole("row", { name: "three" }), "Abort").click();
  await accepts(page, "abort-upload", async () => (await listed("used", "uploads")).join() === "one,two");

  await sees(figure(page, "Unfinished uploads"), /^2 uploads$/);
  await button(page, "Abort all").click();
  await refuses(page, "abort-all-uploads", "This does not match yet.");
  await page.getByLabel("Type used to confirm").fill("used");
  await accepts(page, "abort-all-uploads", async () => (await listed("used", "uploads")).length === 0);
  await sees(page, "There are none.");
});

test("emptying a bucket removes versions, markers and uploads, and says what object lock has kept", async () => {
  await createWithLocks("full");
  // More versions than one page of a listing has.
  await forEachLimit(Array(1010).keys(), 16, async (i) => {
    await web.s3("PUT", `/full/many/${i % 300}`, { body: "x" });
  });
  await web.s3("DELETE", "/full/many/7");
  await web.s3("PUT", "/full/odd%01", { body: "x" });
  const held = await web.s3("PUT", "/full/held", { body: "x" });
  const version = `versionId=${held.headers.get("x-amz-version-id")}`;
  const hold = (status: string) => {
    const body = `<LegalHold><Status>${status}</Status></LegalHold>`;
    return web.s3("PUT", "/full/held", { query: `legal-hold&${version}`, body, headers: md5Header(body) });
  };
  expect((await hold("ON")).status).toBe(200);
  await web.s3("DELETE", "/full/held");
  await beginUpload("/full/unfinished", "x");
  const page = await web.open("/buckets/full/?tab=space");

  await button(page, "Empty bucket").click();
  await page.getByLabel("Type full to confirm").fill("ful");
  await refuses(page, "empty-bucket", "This does not match yet.");
  await page.getByLabel("Type full to confirm").fill("full");
  await accepts(page, "empty-bucket", () => page.getByText("Object lock kept 1 version.").isVisible());
  expect(await listed("full", "versions")).toEqual(["held", "held"]);
  expect(await listed("full", "list-type=2")).toEqual([]);
  expect(await listed("full", "uploads")).toEqual([]);
  await sees(figure(page, "Old versions"), /^1 version$/);

  // What is written after the confirmation is spared by a retry.
  const dateOf = async () => Date.parse((await web.s3("HEAD", "/full")).headers.get("date") ?? "");
  const confirmedMs = await dateOf();
  await waitFor("the server's date to pass the confirmation", async () => (await dateOf()) > confirmedMs + 1000);
  await web.s3("PUT", "/full/later", { body: "x" });
  await hold("OFF");
  await button(page, "Retry Empty full").click();
  await sees(page, "1 version was written after you confirmed");
  expect(await listed("full", "versions")).toEqual(["later"]);
});
