/** The previews of the object panel, and the grid of thumbnails. */
import { expect, test } from "bun:test";
import { crc32, deflateSync } from "node:zlib";
import type { Page } from "playwright-core";
import { waitFor } from "../../support/wait-for.ts";
import { parquetFixture } from "../../unit/domain/select/run-parquet.ts";
import { button, inspect, link, sees, targetOf, useConsole } from "./harness.ts";

const web = useConsole();
const HOSTILE = `<img src=x onerror=document.title='ran'>`;

async function bucketWith(bucket: string, files: Record<string, string | Uint8Array>): Promise<void> {
  await web.s3("PUT", `/${bucket}`);
  for (const [key, body] of Object.entries(files))
    await web.s3("PUT", `/${bucket}/${key}`, { body: Buffer.from(body) });
}

/** Collects the path and the range of each read of a file in the bucket. */
function readsOf(page: Page, bucket: string): { path: string; range: string | undefined }[] {
  const reads: ReturnType<typeof readsOf> = [];
  page.on("request", (request) => {
    const path = targetOf(request.url());
    if (request.method() === "GET" && new RegExp(`^/${bucket}/[^?]+$`).test(path))
      reads.push({ path, range: request.headers()["range"] });
  });
  return reads;
}

/** Two pages, a red and a blue one, with a script that runs on opening, and 8 MiB that no page needs. */
function pdf(): string {
  const stream = (text: string) => `<< /Length ${text.length} >>\nstream\n${text}\nendstream`;
  const content = (colour: string, text: string) =>
    stream(`${colour} rg 0 742 595 100 re f 0 g BT /F 32 Tf 60 660 Td (${text}) Tj ET`);
  const page = (contents: number) =>
    `<< /Type /Page /Parent 2 0 R /MediaBox [0 0 595 842] /Contents ${contents} 0 R /Resources << /Font << /F 7 0 R >> >> >>`;
  const objects = [
    "<< /Type /Catalog /Pages 2 0 R /OpenAction << /S /JavaScript /JS (document.title='ran') >> >>",
    "<< /Type /Pages /Kids [3 0 R 4 0 R] /Count 2 >>",
    page(5),
    page(6),
    content("1 0 0", "Annual report"),
    content("0 0 1", "Appendix"),
    "<< /Type /Font /Subtype /Type1 /BaseFont /Helvetica >>",
    stream("x".repeat(8 * 1024 * 1024)),
  ];

  let file = "%PDF-1.4\n";
  let table = `xref\n0 ${objects.length + 1}\n0000000000 65535 f \n`;
  for (const [i, object] of objects.entries()) {
    table += `${String(file.length).padStart(10, "0")} 00000 n \n`;
    file += `${i + 1} 0 obj\n${object}\nendobj\n`;
  }
  return `${file}${table}trailer\n<< /Size ${objects.length + 1} /Root 1 0 R >>\nstartxref\n${file.length}\n%%EOF\n`;
}

/** A gradient. */
function png(width: number, height: number): Buffer {
  const chunk = (type: string, data: Buffer) => {
    const bytes = Buffer.concat([Buffer.alloc(4), Buffer.from(type), data, Buffer.alloc(4)]);
    bytes.writeUInt32BE(data.length);
    bytes.writeUInt32BE(crc32(bytes.subarray(4, -4)), bytes.length - 4);
    return bytes;
  };
  const header = Buffer.of(0, 0, width >> 8, width & 255, 0, 0, height >> 8, height & 255, 8, 2, 0, 0, 0);
  const lines = Array.from({ length: height }, (_, y) => [
    Buffer.of(0),
    Buffer.alloc(3 * width, Buffer.of((255 * y) / height, 140, 200)),
  ]);
  const pixels = deflateSync(Buffer.concat(lines.flat()));
  const magic = Buffer.from("\x89PNG\r\n\x1a\n", "latin1");
  return Buffer.concat([magic, chunk("IHDR", header), chunk("IDAT", pixels), chunk("IEND", Buffer.of())]);
}

test("tables, text and a PDF are shown from their first bytes, and nothing in them runs", async () => {
  const lines = Array.from({ length: 30_000 }, (_, i) => `${i};"Doe; Jane ${i}";${i / 2}\n`);
  await bucketWith("files", {
    "1.csv": `id;name;share\n-1;${HOSTILE};0\n${lines.join("")}`,
    "2.tsv": "city\tnote\nOslo\ta, b, c\n",
    "3.parquet": parquetFixture("types"),
    "4.parquet": "not Parquet at all",
    "5.bin": Buffer.alloc(100_000),
    Dockerfile: `FROM scratch\n${"COPY . /app\n".repeat(1000)}`,
    "report.pdf": pdf(),
    "script.pdf": "<script>document.title='ran'</script>",
  });
  const page = await web.open("/buckets/files/");
  const reads = readsOf(page, "files");
  const rangesOf = (key: string) => reads.filter(({ path }) => path === `/files/${key}`).map(({ range }) => range);
  const loaded = () => page.evaluate<string>(`performance.getEntriesByType("resource").map((one) => one.name).join()`);
  const panel = page.getByRole("complementary");
  const cellsOf = (row: number) => panel.locator(".preview tr").nth(row).locator("th, td").allTextContents();
  const next = () => panel.getByRole("button", { name: /^Next (?:file|object)$/ }).click();
  await link(page, "1.csv").waitFor();
  expect(await loaded()).not.toMatch(/\/(?:papaparse|pdf)/);

  await link(page, "1.csv").click();
  await sees(panel, "The first 100 rows, 3 columns");
  expect([await cellsOf(0), await cellsOf(1), await cellsOf(3)]).toEqual([
    ["id", "name", "share"],
    ["-1", HOSTILE, "0"],
    ["1", "Doe; Jane 1", "0.5"],
  ]);
  expect(rangesOf("1.csv")).toEqual(["bytes=0-262143"]);
  await inspect(page, "preview-csv");

  await next();
  await sees(panel, "1 row, 2 columns");
  expect(await cellsOf(1)).toEqual(["Oslo", "a, b, c"]);

  await next();
  await sees(panel, "3 rows, 17 columns");
  expect(await cellsOf(1)).toEqual(expect.arrayContaining(["9223372036854775807", "12.50", "2024-02-29"]));
  expect(rangesOf("3.parquet")).toEqual([]);
  await button(panel, "Enlarge").click();
  await inspect(page, "preview-parquet");
  await button(panel, "Shrink").click();

  await next();
  await sees(panel, "The Parquet file cannot be read");

  await next();
  await sees(panel, "No preview");
  expect(rangesOf("5.bin")).toEqual(["bytes=0-4095"]);

  await next();
  await sees(panel.locator("pre"), "FROM scratch");
  expect((await panel.locator("pre").boundingBox())?.height).toBeGreaterThan(350);

  const corner = () =>
    page.evaluate<number[]>(
      `[...document.querySelector(".sheet canvas").getContext("2d").getImageData(9, 9, 1, 1).data]`,
    );
  const worker = page.waitForEvent("worker");
  await next();
  await panel.locator("canvas", { hasText: "Annual report" }).waitFor();
  expect(await corner()).toEqual([255, 0, 0, 255]);
  await inspect(page, "preview-pdf");
  await button(panel, "Next page").click();
  await panel.locator("canvas", { hasText: "Appendix" }).waitFor();
  expect(await corner()).toEqual([0, 0, 255, 255]);
  expect(rangesOf("report.pdf").length).toBeLessThan(5);
  expect((await button(panel, "Open the PDF").locator("svg").boundingBox())?.height).toBe(16);

  const policy = (await fetch((await worker).url())).headers.get("content-security-policy");
  expect(policy).toBe("default-src 'none'; script-src 'self'");

  await next();
  await sees(panel, "This file is not a valid PDF.");
  await waitFor("the first worker to end", () => page.workers().length === 1);
  expect(await page.title()).not.toBe("ran");
});

test("of 10,000 pictures only those in view are read, and the grid works like the list", async () => {
  const nameOf = (index: number) => `p${String(index).padStart(5, "0")}.png`;
  await bucketWith("photos", { [nameOf(1)]: png(640, 480) });
  const page = await web.open("/buckets");

  // The listing and the pictures are made up, because uploading them would take minutes.
  const [wide, tall] = [png(640, 480), png(300, 500)];
  await page.route(
    (url) => /^\/photos\?.*list-type=2/.test(targetOf(url)),
    (route) => {
      const from = Number(/continuation-token=(\d+)/.exec(targetOf(route.request().url()))?.[1] ?? 0);
      const entries = Array.from({ length: 1000 }, (_, i) => {
        const size = from + i === 2 ? 100_000_000 : wide.length;
        return `<Contents><Key>${nameOf(from + i)}</Key><Size>${size}</Size><ETag>e</ETag></Contents>`;
      });
      const more = `<IsTruncated>true</IsTruncated><NextContinuationToken>${from + 1000}</NextContinuationToken>`;
      return route.fulfill({
        body: `<ListBucketResult>${from < 9000 ? more : ""}${entries.join("")}</ListBucketResult>`,
      });
    },
  );
  const released = Promise.withResolvers<void>();
  await page.route(
    (url) => /^\/photos\/p(?!00001)\d+\.png$/.test(targetOf(url)),
    async (route) => {
      await released.promise;
      await route.fulfill({ body: /[37]\.png$/.test(targetOf(route.request().url())) ? tall : wide });
    },
  );
  const reads = readsOf(page, "photos");
  const tile = (index: number) => page.getByRole("gridcell", { name: nameOf(index), exact: true });
  const focused = () => page.evaluate<string>("document.activeElement.ariaLabel");

  await link(page, "photos").click();
  await button(page, "Thumbnails").click();
  // The second picture is real and arrives, the third is too large, and three reads hang.
  await tile(1).locator("img").waitFor();
  await waitFor("three reads", () => reads.length >= 4);
  expect(reads.map(({ path }) => path).sort()).toEqual([0, 1, 3, 4].map((index) => `/photos/${nameOf(index)}`));
  const width = `document.querySelector(".tile img").naturalWidth`;
  await waitFor("a small copy", async () => (await page.evaluate(width)) === 320);
  released.resolve();
  await tile(20).locator("img").waitFor();

  await tile(0).focus();
  for (const key of ["ArrowRight", "Space", "ArrowRight", "ArrowRight", "Shift+Space"]) await page.keyboard.press(key);
  await sees(page, /^3 (?:files )?selected/);
  await tile(1).click();
  await page.locator("img.preview").waitFor();
  expect(await tile(1).getAttribute("aria-current")).toBe("true");
  await inspect(page, "thumbnails");
  await page.keyboard.press("Escape");
  await page.getByRole("complementary").waitFor({ state: "detached" });

  await waitFor("the last picture", async () => {
    await page.keyboard.press("End");
    return (await focused()) === nameOf(9999);
  });
  await tile(9999).locator("img").waitFor();
  expect(await page.getByRole("gridcell").count()).toBeLessThan(80);
  expect(reads.length).toBeLessThan(1000);
  expect(reads.filter(({ path }) => path.endsWith(nameOf(2)))).toEqual([]);

  await page.keyboard.press("Home");
  await page.keyboard.press("ArrowRight");
  await page.keyboard.press("Enter");
  await sees(page.getByRole("complementary"), nameOf(1));

  await page.getByLabel("Select all").check();
  expect(await tile(0).getAttribute("aria-selected")).toBe("true");
});
