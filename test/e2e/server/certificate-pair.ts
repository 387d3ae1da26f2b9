/** Makes certificates for the servers of tests. */
import { expect } from "bun:test";
import { mkdirSync } from "node:fs";
import { join } from "node:path";

/** A self-signed pair made now; `names` as openssl writes subjectAltName. */
export function makePair(folder: string, commonName: string, names: string): void {
  mkdirSync(folder, { recursive: true });
  const made = Bun.spawnSync([
    "openssl",
    "req",
    "-x509",
    "-newkey",
    "ec",
    "-pkeyopt",
    "ec_paramgen_curve:prime256v1",
    "-nodes",
    "-days",
    "2",
    "-subj",
    `/CN=${commonName}`,
    "-addext",
    `subjectAltName=${names}`,
    "-keyout",
    join(folder, "private.key"),
    "-out",
    join(folder, "public.crt"),
  ]);
  expect(made.exitCode).toBe(0);
}

/** Signs the certificate in `folder` again, so that it expires at once. */
export function expirePair(folder: string): void {
  const command = "openssl x509 -in public.crt -signkey private.key -days 0 -out public.crt".split(" ");
  expect(Bun.spawnSync(command, { cwd: folder }).exitCode).toBe(0);
}
