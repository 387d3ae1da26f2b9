/** A wrong value from outside costs no more than a right one, however many of its elements are wrong. */
import { expect, test } from "bun:test";
import { z } from "zod";
import { validated } from "#base/core/formats/validated.ts";

test("a right value is returned with its defaults", () => {
  expect(validated(z.object({ a: z.int().default(1) }), {})).toEqual({ a: 1 });
});

test("no element is looked at after one of the wrong type", () => {
  let looks = 0;
  const element = z.preprocess((value) => {
    looks++;
    return value;
  }, z.string());

  expect(() => validated(z.object({ list: z.array(element) }), { list: ["", {}, {}, {}] })).toThrow(/^list\.1: /);
  expect(looks).toBe(2);
});

test.each(["array", "record"])("only the first wrong element of a long %s is described", (kind) => {
  let descriptions = 0;
  const element = z.string().min(1, { error: () => `description ${++descriptions}` });
  const schema = kind === "array" ? z.array(element) : z.record(z.string(), element);

  expect(() => validated(schema, kind === "array" ? ["", ""] : { 0: "", 1: "" })).toThrow("0: description 1");
  expect(descriptions).toBe(1);
});
