/** The npm packages that a bundle contains, and their licence texts. */
import { readdirSync, readFileSync } from "node:fs";
import { resolve } from "node:path";

const MODULES = resolve(import.meta.dir, "../node_modules");
const FONTS = ["@fontsource-variable/inter", "@fontsource-variable/jetbrains-mono"];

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
    return `${"-".repeat(20)} ${name}\n\n${readFileSync(resolve(MODULES, name, file), "utf8").trim()}`;
  });
  return texts.join("\n\n");
}
