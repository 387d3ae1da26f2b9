/** Quick checks that a clone builds anywhere. The nightly suites `docker` and `source-build` run the real builds. */
import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { imageSettings } from "../../packaging/image/settings.ts";

const ROOT = join(import.meta.dir, "../..");
const DOCKERFILE = readFileSync(join(ROOT, "Dockerfile"), "utf8");

const folder = mkdtempSync(join(tmpdir(), "sherd sources "));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

function copyFromClone(path: string): void {
  cpSync(join(ROOT, path), join(folder, path));
}

test("`make image` reads the settings of the Dockerfile", () => {
  expect(imageSettings(DOCKERFILE)).toMatchObject({
    Env: expect.arrayContaining(["MC_CONFIG_DIR=/tmp/.mc", "MINIO_ROOT_USER_FILE=access_key"]),
    Cmd: ["server", "/data"],
    Volumes: { "/data": {} },
    Healthcheck: { Interval: 30e9, Retries: 3 },
    Labels: { "org.opencontainers.image.title": "sherd" },
  });
});

test.each(["USER 1000", "RUN true", "COPY README.md /", 'ENV A="b c"', "ENV A=$B", "HEALTHCHECK NONE"])(
  "`make image` refuses %s instead of building a different image",
  (line) => {
    expect(() => imageSettings(`${DOCKERFILE}${line}\n`)).toThrow("unsupported");
  },
);

test("packages from a source archive take their date from the archive", () => {
  copyFromClone("package.json");
  copyFromClone("packaging/common.sh");
  utimesSync(join(folder, "package.json"), 1_700_000_000, 1_700_000_000);

  const script = "unset SOURCE_DATE_EPOCH; . packaging/common.sh; echo $SOURCE_DATE_EPOCH";
  expect(Bun.spawnSync(["sh", "-ec", script], { cwd: folder }).stdout.toString()).toBe("1700000000\n");
});

test.each(["Darwin", "MINGW64_NT-10.0"])("on %s, the first step of `make run` points to the container", (system) => {
  copyFromClone("scripts/setup.sh");
  const tools = join(folder, system);
  mkdirSync(tools);
  writeFileSync(join(tools, "uname"), `#!/bin/sh\necho ${system}\n`, { mode: 0o755 });

  const env = { PATH: `${tools}:${process.env["PATH"]}` };
  const { exitCode, stderr } = Bun.spawnSync(["sh", "scripts/setup.sh"], { cwd: folder, env });
  expect(exitCode).toBe(1);
  expect(stderr.toString()).toMatch(/needs Linux.*docker compose up/s);
});
