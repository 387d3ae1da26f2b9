/**
 * Draws the pages of a PDF on a canvas, with pdf.js. Only pixels reach the page: the scripts, forms and links of a PDF
 * are not used. A worker parses the file, under a policy that allows it no requests (src/api/console/assets.ts).
 */
import { getDocument, PDFDataRangeTransport, PDFWorker, version } from "pdfjs-dist/legacy/build/pdf.mjs";
import type { Entry } from "../../../api/objects.ts";
import { readRange } from "./content.ts";

/** The most that is read of one file. */
const READ_BYTES_MAX = 64 * 1024 * 1024;
/** pdf.js allocates the whole length of a file, although it fills only what it reads. */
const FILE_BYTES_MAX = 1024 * 1024 * 1024;
const RANGE_BYTES = 256 * 1024;
const IMAGE_PIXELS_MAX = 64_000_000;
const CANVAS_SIDE_MAX = 4096;
const TOO_LARGE = "This PDF is too large to be shown here.";

/** `scripts/console-bundle.ts` puts the worker and its image decoders there. */
const FOLDER = new URL(`pdfjs-${version}/`, document.baseURI).href;
const WORKER_URL = `${FOLDER}worker.js`;

interface TrustedTypes {
  createPolicy(name: string, rules: { createScriptURL(): string }): { createScriptURL(url: string): string };
}

/** A worker's address must be a trusted type. This policy can make no other address. */
const policy = (globalThis as { trustedTypes?: TrustedTypes }).trustedTypes?.createPolicy("pdf-worker", {
  createScriptURL: () => WORKER_URL,
});

export interface PdfDocument {
  readonly pages: number;
  /** Returns a page, counted from 1, on a canvas that is `width` pixels wide, and its text. */
  draw(page: number, width: number): Promise<{ readonly canvas: HTMLCanvasElement; readonly text: string }>;
}

/** Reads by ranges what its pages need, until `signal` closes it. Errors have a message for people. */
export async function openPdf(bucket: string, { key, size }: Entry, signal: AbortSignal): Promise<PdfDocument> {
  signal.throwIfAborted();
  if (size > FILE_BYTES_MAX) throw new Error(TOO_LARGE);

  // pdf.js has no way to hear of a failed read, and would wait for ever.
  const failure = Promise.withResolvers<never>();
  const range = new PDFDataRangeTransport(size, null);
  let readBytes = 0;

  range.requestDataRange = (start, end) => {
    readBytes += end - start;
    if (readBytes > READ_BYTES_MAX) return failure.reject(new Error(TOO_LARGE));
    readRange(bucket, key, { start, end, signal })
      .then((bytes) => range.onDataRange(start, bytes))
      .catch(failure.reject);
  };

  const port = new Worker(policy?.createScriptURL("") ?? WORKER_URL, { type: "module" });
  port.addEventListener("error", () => failure.reject(new Error("The PDF viewer has failed.")));

  const task = getDocument({
    range,
    worker: PDFWorker.create({ port, verbosity: 0 }),
    rangeChunkSize: RANGE_BYTES,
    disableAutoFetch: true,
    disableStream: true,
    maxImageSize: IMAGE_PIXELS_MAX,
    useWasm: false,
    wasmUrl: FOLDER,
    verbosity: 0,
  });

  // A hostile file can keep the worker busy, so it is not asked to stop. Its fonts are then ours to remove.
  const ownFonts = new Set(document.fonts);
  signal.addEventListener("abort", () => {
    port.terminate();
    for (const font of [...document.fonts]) if (!ownFonts.has(font)) document.fonts.delete(font);
  });

  const pdf = await Promise.race([task.promise.catch(explain), failure.promise]);

  const draw: PdfDocument["draw"] = async (number, width) => {
    const page = await pdf.getPage(number);
    const natural = page.getViewport({ scale: 1 });
    const scale = Math.min(width / natural.width, CANVAS_SIDE_MAX / Math.max(natural.width, natural.height));
    const viewport = page.getViewport({ scale });

    const canvas = document.createElement("canvas");
    canvas.width = Math.ceil(viewport.width);
    canvas.height = Math.ceil(viewport.height);
    await page.render({ canvas, viewport }).promise;

    const { items } = await page.getTextContent();
    page.cleanup();
    return { canvas, text: items.map((item) => ("str" in item ? item.str : "")).join(" ") };
  };

  return { pages: pdf.numPages, draw: (page, width) => Promise.race([draw(page, width), failure.promise]) };
}

function explain(cause: Error): never {
  const text = cause.name === "PasswordException" ? "This PDF needs a password." : "This file is not a valid PDF.";
  throw new Error(text, { cause });
}
