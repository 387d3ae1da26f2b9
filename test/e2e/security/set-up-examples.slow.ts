/** The set-up scripts of the examples run at every start of a container, and must not undo a revocation. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { AdminClient } from "../../support/admin-client.ts";
import { PROGRAM } from "../../support/program.ts";
import { KEYS, startServer } from "../../support/server.ts";

const read = (path: string): string => readFileSync(join(import.meta.dir, "../../..", path), "utf8");
const COMPOSE = Bun.YAML.parse(read("packaging/compose/compose.yaml")) as {
  configs: { "set-up": { content: string } };
};
const SCRIPTS = {
  "the compose file": COMPOSE.configs["set-up"].content.replaceAll("$$", "$"),
  "the guide": /# \.\/set-up\/.*?(?=mc cp)/s.exec(read("docs/deploy/containers.md"))?.[0] ?? "",
};

test.each(Object.entries(SCRIPTS))("the script of %s does not restore a replaced secret", async (_, script) => {
  const s3 = await startServer();
  const url = `http://${KEYS.user}:${KEYS.secret}@${s3.host}:${s3.port}`;
  const env = { HOME: s3.root, APP_SECRET: "leaked-secret", MC_HOST_local: url };
  const command = [
    "/bin/bash",
    "-ec",
    `program=("$@"); mc() { "\${program[@]}" client "$@"; }\n${script}`,
    "-",
    ...PROGRAM,
  ];

  const statusAfterSetUp = async (): Promise<number> => {
    expect(await Bun.spawn(command, { env, stdout: "ignore" }).exited).toBe(0);
    return (await new AdminClient(s3, "app", env.APP_SECRET).s3("PUT", "/uploads/key")).status;
  };

  try {
    expect(await statusAfterSetUp()).toBe(200);
    await new AdminClient(s3).call("PUT", "add-user", {
      query: "accessKey=app",
      sealed: { secretKey: "fresh-secret" },
    });
    expect(await statusAfterSetUp()).toBe(403);
  } finally {
    await s3.stop();
  }
});
