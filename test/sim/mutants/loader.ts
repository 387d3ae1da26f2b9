/** Preloaded by the test process of a mutant: applies the edit that MUTANT names while its source file is read. */

import { join } from "node:path";
import { plugin } from "bun";
import { MUTANTS } from "./mutants.ts";

const mutant = MUTANTS.find(({ name }) => name === process.env["MUTANT"]);
if (mutant === undefined) throw new Error(`there is no mutant ${process.env["MUTANT"]}`);
const { name, file, find, replace } = mutant;
const target = join(import.meta.dir, "../../..", file);

plugin({
  name,
  setup(build) {
    build.onLoad({ filter: new RegExp(`${file.replaceAll(/[./-]/g, "\\$&")}$`) }, async ({ path }) => {
      const text = await Bun.file(path).text();
      const parts = text.split(find);
      if (path === target && parts.length !== 2) throw new Error(`MUTANT DOES NOT APPLY: ${name} in ${file}`);
      return { contents: parts.join(replace), loader: "ts" };
    });
  },
});

// A worker loads its own modules, so the worker needs this loader too.
globalThis.Worker = new Proxy(Worker, {
  construct: (plain, [url, options]) => Reflect.construct(plain, [url, { ...options, preload: [import.meta.path] }]),
});
