/** The pages that the visitor of a link sees. They have no script, and their policy would run none. Pure. */
import { createHash } from "node:crypto";
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { withVisibleControls } from "#base/core/formats/visible-name.ts";
import { escapeXml } from "#base/core/formats/xml.ts";
import type { HeaderList } from "#base/http/response.ts";
import { PAGE_STYLE } from "./page-style.ts";

/** For all responses. No cache may outlive a link, and its address must not travel on as a referrer. */
export const LINK_HEADERS: HeaderList = [
  ["Cache-Control", "no-store, no-transform"],
  ["Referrer-Policy", "no-referrer"],
  ["X-Content-Type-Options", "nosniff"],
  ["X-Robots-Tag", "noindex"],
];

const PAGE_POLICY = [
  "default-src 'none'",
  `style-src 'sha256-${createHash("sha256").update(PAGE_STYLE).digest("base64")}'`,
  "img-src 'self' data:",
  "media-src 'self'",
  "frame-src 'self'",
  "frame-ancestors 'none'",
  "form-action 'none'",
  "base-uri 'none'",
].join("; ");

export const PAGE_HEADERS: HeaderList = [
  ["Content-Type", "text/html; charset=utf-8"],
  ["Content-Security-Policy", PAGE_POLICY],
  ...LINK_HEADERS,
];

/** A page that says why there is nothing to see. */
export interface Notice {
  readonly status: number;
  readonly title: string;
  readonly text: string;
}

/** A name and its relative address. */
export interface Anchor {
  readonly name: string;
  readonly href: string;
}

/** What the pages of files and folders have in common. */
export interface PageHeading {
  readonly name: string;
  /** The folders above it, from the shared one down. */
  readonly parents: readonly Anchor[];
  readonly expiresMs: number;
}

export type FilePreview =
  | { readonly kind: "image" | "video" | "audio" | "pdf"; readonly href: string }
  | { readonly kind: "text"; readonly text: string; readonly isWhole: boolean }
  | { readonly kind: "none" };

export interface FileFacts {
  readonly sizeBytes: number;
  readonly changedMs: number;
  readonly downloadHref: string;
}

export interface FolderListing {
  readonly folders: readonly Anchor[];
  readonly files: readonly (Anchor & FileFacts)[];
  /** Null on the last page. */
  readonly nextHref: string | null;
}

export function noticePage({ title, text }: Notice): string {
  return page(title, `<div class="card notice"><h1>${title}</h1><p>${text}</p></div>`);
}

export function filePage(place: PageHeading, file: FileFacts, preview: FilePreview): string {
  const facts = `<p>${bytesText(file.sizeBytes)}, changed on ${dayOf(file.changedMs)}</p>`;
  const button = `<a class="button" href="${escapeXml(file.downloadHref)}">Download</a>`;
  const header = `<header><div>${headingOf(place)}${facts}</div>${button}</header>`;

  return page(place.name, header + previewOf(place.name, preview) + footerOf(place));
}

export function folderPage(place: PageHeading, { folders, files, nextHref }: FolderListing): string {
  const titles = `<th>Name</th><th>Size</th><th class="optional">Changed</th><td></td>`;
  const rows = [...folders.map(folderRow), ...files.map(fileRow)].join("\n");
  const table = `<div class="card"><table><thead><tr>${titles}</tr></thead><tbody>${rows}</tbody></table></div>`;
  const content = rows === "" ? `<p class="card notice">This folder is empty.</p>` : table;
  const next = nextHref === null ? "" : `<a class="button" rel="next" href="${escapeXml(nextHref)}">Next page</a>`;

  return page(place.name, `<header><div>${headingOf(place)}</div></header>${content}${next}${footerOf(place)}`);
}

function folderRow({ name, href }: Anchor): string {
  return `<tr><td>${anchorOf({ name: `${name}/`, href })}</td><td></td><td class="optional"></td><td></td></tr>`;
}

function fileRow(file: Anchor & FileFacts): string {
  const download = `<a href="${escapeXml(file.downloadHref)}" aria-label="Download ${shown(file.name)}">Download</a>`;
  const size = `<td class="soft">${bytesText(file.sizeBytes)}</td>`;
  const changed = `<td class="soft optional">${dayOf(file.changedMs)}</td>`;

  return `<tr><td>${anchorOf(file)}</td>${size}${changed}<td>${download}</td></tr>`;
}

function previewOf(name: string, preview: FilePreview): string {
  switch (preview.kind) {
    case "none":
      return `<p class="card notice">There is no preview of this file.</p>`;
    case "text": {
      const rest = preview.isWhole ? "" : "<p>This is the beginning. Download the file to see all of it.</p>";
      return `<pre class="card">\n${escapeXml(preview.text)}</pre>${rest}`;
    }
    case "image":
      return `<div class="card"><img src="${escapeXml(preview.href)}" alt="${shown(name)}"></div>`;
    case "pdf":
      return `<div class="card"><iframe src="${escapeXml(preview.href)}" title="${shown(name)}"></iframe></div>`;
    case "video":
    case "audio": {
      const { kind, href } = preview;
      return `<div class="card"><${kind} src="${escapeXml(href)}" controls preload="metadata"></${kind}></div>`;
    }
  }
}

function headingOf({ name, parents }: PageHeading): string {
  const path = parents.map((parent) => `${anchorOf(parent)} / `).join("");
  return `${path === "" ? "" : `<nav aria-label="Folders">${path}</nav>`}<h1>${shown(name)}</h1>`;
}

function footerOf({ expiresMs }: PageHeading): string {
  const time = new Date(expiresMs).toISOString().slice(11, 16);
  return `<footer>This link works until ${dayOf(expiresMs)}, ${time} UTC.</footer>`;
}

function anchorOf({ name, href }: Anchor): string {
  return `<a href="${escapeXml(href)}">${shown(name)}</a>`;
}

function shown(name: string): string {
  return escapeXml(withVisibleControls(name));
}

/** Formats a date in UTC, such as "3 Mar 2027". */
function dayOf(timeMs: number): string {
  return new Date(timeMs).toUTCString().slice(5, 16).replace(/^0/, "");
}

/**
 * Wraps content in an HTML page. The empty icon keeps browsers from asking the S3 port for a bucket named favicon.ico.
 */
function page(title: string, content: string): string {
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${shown(title)}</title>
<link rel="icon" href="data:,">
<style>${PAGE_STYLE}</style>
</head>
<body><main>${content}</main></body>
</html>
`;
}
