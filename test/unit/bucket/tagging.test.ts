/** The tags of a bucket, as an export has them. */
import { expect, test } from "bun:test";
import { storedTagging } from "../../../src/bucket/tagging.ts";
import { parseXmlDocument } from "../../../src/core/formats/xml.ts";

test("a missing TagSet is not reported as too many tags", () => {
  const root = parseXmlDocument(Buffer.from("<Tagging/>"), "Tagging");
  expect(() => storedTagging(root)).toThrow("The TagSet element is missing.");
});
