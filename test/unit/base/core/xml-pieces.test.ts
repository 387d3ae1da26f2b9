/** A long document is read in pieces, and is the same as if it had been read at once. */
import { expect, test } from "bun:test";
import { readXml, readXmlInPieces } from "#base/core/formats/xml-reader.ts";

test.each([0, 1, 2, 3, 4, 5, 6])(
  "text is cut neither in a reference nor in a character: shifted by %i",
  async (shift) => {
    const piece = "a&amp;😀&#x1F600;ü";
    const text = `${"b".repeat(shift)}${piece.repeat(20_000)}`;
    const plain = text.replaceAll("&amp;", "&").replaceAll("&#x1F600;", "😀");
    let pauses = 0;
    const root = await readXmlInPieces(`<a>${text}<b>c</b>${text}</a>`, () => {
      pauses++;
      return Promise.resolve();
    });
    expect(root.text === plain + plain).toBe(true);
    expect(root.children).toEqual([{ name: "b", text: "c", children: [] }]);
    expect(pauses).toBeGreaterThan(10);
  },
);

test("a short document is read without a pause, and a malformed one is refused wherever it ends", async () => {
  const never = (): Promise<void> => Promise.reject(new Error("a pause"));
  expect(await readXmlInPieces("<a><b>c</b></a>", never)).toEqual(readXml("<a><b>c</b></a>"));
  const soon = (): Promise<void> => Promise.resolve();
  const long = "x".repeat(100_000);
  for (const wrong of [`<a>${long}`, `<a>${long}</b>`, `<a/>${long}`, `${long}<a/>`, `<a>${long}&</a>`, ""])
    expect(await readXmlInPieces(wrong, soon).catch(() => "refused")).toBe("refused");
});
