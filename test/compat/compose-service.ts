/**
 * Prints the arguments of `docker run` for the first service of a compose file, one on each line. It knows what our
 * compose file uses. Volumes and configs become files in FOLDER, and variables come from the environment.
 *   bun compose-service.ts FILE FOLDER
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

interface Compose {
  readonly services: Record<string, Service>;
  readonly configs: Record<string, { readonly content: string }>;
}

interface Service {
  readonly command: string;
  readonly environment: Record<string, string>;
  readonly volumes: readonly string[];
  readonly configs: readonly { readonly source: string; readonly target: string }[];
}

function interpolated(text: string): string {
  return text.replace(/\$\$|\$\{(\w+)[^}]*\}|\$(\w+)/g, (whole, braced?: string, bare?: string) =>
    whole === "$$" ? "$" : (process.env[braced ?? bare ?? ""] ?? ""),
  );
}

const [file = "", folder = ""] = process.argv.slice(2);
const compose = Bun.YAML.parse(readFileSync(file, "utf8")) as Compose;
const service = Object.values(compose.services)[0] as Service;
const words: string[] = [];

for (const [name, value] of Object.entries(service.environment)) words.push("-e", `${name}=${interpolated(value)}`);

for (const volume of service.volumes) {
  mkdirSync(join(folder, volume.split(":")[0] ?? ""), { recursive: true });
  words.push("-v", join(folder, volume));
}

for (const { source, target } of service.configs) {
  const path = join(folder, "configs", source);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, interpolated(compose.configs[source]?.content ?? ""), { mode: 0o444 });
  words.push("-v", `${path}:${target}`);
}

console.log([...words, "--", ...service.command.split(" ")].join("\n"));
