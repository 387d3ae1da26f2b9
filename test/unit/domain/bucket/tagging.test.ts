/** The tags of a bucket, as an export has them. */
import { expect, test } from "bun:test";
import { parseXmlDocument } from "#base/core/formats/xml.ts";
import { storedTagging } from "#domain/bucket/tagging.ts";

test("a missing TagSet is not reported as too many tags", () => {
  const root = parseXmlDocument(Buffer.from("<Tagging/>"), "Tagging");
  expect(() => storedTagging(root)).toThrow("The TagSet element is missing.");
});
