/** What a suite can need of the machine, and how the runner detects each prerequisite. `.ci/install` installs most. */

/** Each shell command succeeds if the machine has the prerequisite. */
const PROBES = {
  applications: `PATH=\${SHERD_COMPAT_DIR:-\${XDG_CACHE_HOME:-$HOME/.cache}/sherd-compat}/applications/bin:$PATH &&
    hash restic rclone litestream sqlite3 docker-registry skopeo curl rsync && python -c "import deltalake"`,
  bindfs: "command -v bindfs",
  "btrfs-progs": "command -v mkfs.btrfs",
  chromium: 'command -v "${CHROMIUM:-chromium}"',
  docker: "docker info && docker compose version",
  exfat: "command -v mkfs.exfat && command -v mount.exfat-fuse",
  faketime: "command -v faketime",
  fuse: "test -w /dev/fuse",
  go: "command -v go",
  "loop devices": "test -w /dev/loop-control",
  maven: "command -v mvn && command -v javac",
  // Midnight Commander has the same name as MinIO's client.
  mc: '"${SHERD_COMPAT_MC:-mc}" --version | grep -q MinIO',
  mergerfs: "command -v mergerfs",
  minio: 'command -v "${MINIO:-minio}"',
  nftables: "command -v nft && command -v ip",
  nginx: "command -v nginx && command -v openssl",
  python3: "command -v python3",
  root: "unshare --mount --net true",
  S3TESTS_DIR: 'test -d "$S3TESTS_DIR/s3tests"',
  spin: "command -v spin",
  xfsprogs: "command -v mkfs.xfs",
} as const;

export type Prerequisite = keyof typeof PROBES;

/** Returns the prerequisites that this machine lacks. */
export function missing(needs: readonly Prerequisite[] = []): Prerequisite[] {
  const env = { ...process.env, PATH: `${process.env["PATH"]}:/usr/sbin:/sbin:/usr/local/go/bin` };
  return needs.filter((need) => !Bun.spawnSync(["sh", "-c", PROBES[need]], { env }).success);
}
