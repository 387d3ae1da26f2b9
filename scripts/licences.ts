/** The npm packages that a bundle contains, and their licence texts. */
import { readdirSync, readFileSync } from "node:fs";
import { resolve } from "node:path";

const MODULES = resolve(import.meta.dir, "../node_modules");
const FONTS = ["@fontsource-variable/inter", "@fontsource-variable/jetbrains-mono"];
/** The licences of other projects' code that a package contains. */
const CONTAINED: Readonly<Record<string, readonly string[]>> = {
  "pdfjs-dist": ["JBIG2", "PDFJS_JBIG2", "OPENJPEG", "PDFJS_OPENJPEG"].map((name) => `wasm/LICENSE_${name}`),
};

/** The sorted names of the packages among the inputs of a bundler's metafile, and of the console's fonts. */
export function packagesIn(inputs: Readonly<Record<string, { readonly bytes: number }>> = {}): string[] {
  // React Aria imports "client-only", which is an empty file.
  const paths = Object.entries(inputs).flatMap(([path, { bytes }]) => (bytes > 0 ? [path] : []));
  const names = paths.flatMap((path) => /.*node_modules\/((?:@[^/]+\/)?[^/]+)\//.exec(path)?.[1] ?? []);
  return [...new Set([...names, ...FONTS])].sort();
}

/** The licence of each package under a heading. Throws if a package has none. */
export function licencesOf(packages: readonly string[]): string {
  const texts = packages.map((name) => {
    const file = readdirSync(resolve(MODULES, name)).find((entry) => /^licen[cs]e(?:\.|$)/i.test(entry));
    if (file === undefined) throw new Error(`${name} has no licence text`);
    const parts = [file, ...(CONTAINED[name] ?? [])].map((path) => readFileSync(resolve(MODULES, name, path), "utf8"));
    return [`${"-".repeat(20)} ${name}`, ...parts.map((text) => text.trim())].join("\n\n");
  });
  return texts.join("\n\n");
}
