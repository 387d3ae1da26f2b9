/**
 * Files with settings as they occur: written by editors on Windows, or created as folders by a container engine with
 * nothing to mount.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readSettingFile } from "#base/sys/setting-files.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-settings-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

test("a text is read without its byte order mark", () => {
  writeFileSync(join(root, "marked"), "\uFEFFsecret\r\n");
  expect(readSettingFile(join(root, "marked"))).toEqual({ kind: "text", text: "secret\r\n" });
});

test("an unusable file is refused with a reason, and a missing one is absent", () => {
  mkdirSync(join(root, "folder"));
  writeFileSync(join(root, "utf-16"), Buffer.from("\uFEFFsecret", "utf16le"));
  writeFileSync(join(root, "large"), Buffer.alloc(2 ** 20 + 1, "x"));
  const why = ["folder", "utf-16", "large"].map((name) => readSettingFile(join(root, name)));
  expect(why.map((found) => (found.kind === "unreadable" ? found.why : found.kind))).toEqual([
    expect.stringContaining("is a directory"),
    "is not in UTF-8",
    expect.stringContaining("more than 1 MiB"),
  ]);
  expect(readSettingFile(join(root, "nowhere"))).toEqual({ kind: "absent" });
  expect(readSettingFile(join(root, "large/below"))).toMatchObject({ kind: "unreadable" });
});
