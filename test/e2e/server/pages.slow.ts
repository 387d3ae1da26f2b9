/**
 * The commands of the pages for users work as printed. Each page is one bash session on a folder of its own. Blocks
 * marked `sh` are run. Those marked `bash` need the reader's own machine, with disks or systemd. Blocks with clients
 * are run by the suite `clients`, which installs them. `mc` is always sherd's own client.
 */
import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fixturePath } from "../../support/fixtures.ts";
import { PROGRAM } from "../../support/program.ts";

const ROOT = join(import.meta.dir, "../../..");
const folder = mkdtempSync(join(tmpdir(), "sherd-pages-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** Clients whose blocks are run, by the suite `clients`: they take too long for each run of the tests. */
const CLIENTS = (process.env["PAGES_CLIENTS"] ?? "").split(" ");
const LEFT_OUT = ["aws", "mc", "rclone"].filter((name) => !CLIENTS.includes(name));
/** They need no client, but `make test` has no time for them. */
const FURTHER_PAGES = [
  "docs/features/client.md",
  "docs/start/durability.md",
  "docs/deploy/checklist.md",
  "docs/features/encryption.md",
  "docs/features/lifecycle.md",
  "docs/operate/monitoring.md",
  "docs/operate/status.md",
];
/** What the pages assume. */
const HAS_TOOLS = ["bash", "curl", "openssl"].every((name) => Bun.which(name) !== null);

/**
 * `sherd server` and `make run` start a server on any port and wait until it listens; the one before is stopped. Other
 * targets of make are out of scope.
 */
const PREAMBLE = `
set -eu
server=
URL=
stop() { if [ -n "$server" ]; then kill "$server"; while read -r line <&3; do :; done; fi; server=; }
trap stop EXIT
sherd() {
  case "$*" in server* | "drive flush"*) stop ;; esac
  if [ "\${1:-}" != server ]; then "\${SHERD[@]}" "$@"; return; fi
  exec 3< <("\${SHERD[@]}" "$@" --json --address 127.0.0.1:0)
  server=$!
  before=$URL
  URL=
  while [ -z "$URL" ] && read -r line <&3; do
    case $line in *'"serving SFTP"'*) SFTP_PORT=$(sed 's/.*"address":"[^"]*://; s/".*//' <<< "$line") ;; esac
    case $line in *'"event":"listening"'*) URL=$(sed 's/.*"address":"//; s/".*//' <<< "$line") ;; esac
  done
  if [ -z "$URL" ]; then echo "the server did not start"; exit 1; fi
  # A server of a reader has the same address after a restart.
  if [ -f mc/config.json ]; then sed -i "s#$before\\\\b#$URL#" mc/config.json; fi
}
# Pages stop the server before they delete its drives. A running server would create files while rm empties them.
rm() { case "$*" in *data*) stop ;; esac; command rm "$@"; }
make() { if [ "$1" = run ]; then sherd server './data{1...4}'; fi; }
mc() { "\${SHERD[@]}" client --config-dir "$PWD/mc" "$@"; }
`;

/** Drives of MinIO for the migration guides, under the names that the guides use. */
const MINIO = `
for i in 1 2 3 4; do mv "d$i" "mnt-drive$i"; done
export MINIO_ROOT_USER=root-s4 MINIO_ROOT_PASSWORD=root-secret-s4
sherd server './mnt-drive{1...4}'
${LEFT_OUT.includes("mc") ? "" : "mc alias set store $URL root-s4 root-secret-s4"}
`;

function scriptOf(page: string): string {
  const text = readFileSync(join(ROOT, page), "utf8");
  const leftOut = LEFT_OUT.filter((client) => client !== "mc" || page !== "docs/start/quickstart.md");
  const blocks = [...text.matchAll(/^```sh\n(.*?)^```/gms)]
    .map(([, block = ""]) => block)
    .filter((block) => !leftOut.some((client) => new RegExp(`\\b${client} `).test(block)))
    .map((block) => block.replaceAll(/https?:\/\/127\.0\.0\.1:9000/g, "$URL").replaceAll("/mnt/", "./mnt-"))
    .map((block) => block.replaceAll("127.0.0.1:8022", "127.0.0.1:0").replaceAll("8022", "$SFTP_PORT"))
    .map((block) => block.replaceAll("dist/sherd ", "sherd "))
    // Exit code 1 also means that something needs attention, such as a test machine's disk that is nearly full.
    .map((block) => block.replaceAll(/^sherd status .*/gm, "$& || [ $? = 1 ]"));
  const isStarted = /^(?:sherd server|make run)/m.test(blocks.join(""));
  const sherd = PROGRAM.map((word) => `"${word}"`).join(" ");
  const alias = leftOut.includes("mc") ? "" : "mc alias set sherd $URL minioadmin minioadmin";
  const first = page.includes("migrate") ? MINIO : isStarted ? "" : `make run; ${alias}`;
  return [`SHERD=(${sherd})`, PREAMBLE, first, ...blocks].join("\n");
}

test
  .if(HAS_TOOLS)
  .each([
    "README.md",
    "docs/start/quickstart.md",
    "docs/migrate/in-place.md",
    "docs/migrate/rollback.md",
    ...(CLIENTS.includes("aws") ? FURTHER_PAGES : []),
    ...(LEFT_OUT.includes("mc") ? [] : ["trace", "audit", "speed"].map((page) => `docs/operate/${page}.md`)),
    ...(LEFT_OUT.includes("mc") || Bun.which("sftp") === null ? [] : ["docs/features/sftp.md"]),
    ...(LEFT_OUT.includes("mc")
      ? []
      : [
          "docs/features/identities.md",
          "docs/features/select.md",
          "docs/features/events.md",
          "docs/features/tiers.md",
          "docs/features/batch.md",
          "docs/operate/backup.md",
        ]),
  ])("%s", async (page) => {
  const drives = fixturePath("takeover/set4.tar.gz");
  const cwd = join(folder, page.replaceAll("/", "-"));
  cpSync(join(ROOT, "README.md"), join(cwd, "README.md"));
  if (page.includes("migrate")) {
    expect(Bun.spawnSync(["tar", "-xzf", drives, "--no-same-owner"], { cwd }).exitCode).toBe(0);
  }
  const ran = Bun.spawn(["bash", "-c", scriptOf(page)], {
    cwd,
    env: { ...process.env, HOME: cwd, SHERD_ALLOW_ROOT_DRIVE: "on" },
    stdout: "pipe",
    stderr: "pipe",
  });
  const [out, error] = await Promise.all([new Response(ran.stdout).text(), new Response(ran.stderr).text()]);
  expect({ code: await ran.exited, said: `${out}\n${error}`.slice(-2000) }).toEqual({
    code: 0,
    said: expect.any(String),
  });
});
