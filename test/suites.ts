/**
 * The table of test suites. It alone decides what `make test`, `make ci`, `make nightly` and the workflows run.
 * `make suites` prints the table, and `make check` fails if a test file is in no row.
 */
import { SLOW_TAG } from "./support/runner/report.ts";
import { containing, glob, type Suite, type Variables } from "./support/runner/suite.ts";

/** The part of a row that says what runs, and how. */
type Recipe = Omit<Suite, "name" | "tier" | "minutes" | "purpose">;

const SHORT_LIVED = "scripts/short-lived.sh";
/** All suites of the tier `test` have these settings, because `make test` runs their files together. */
const QUICK = { variables: { QUICK: "1" }, wrapper: SHORT_LIVED };

const WEB_CLIENTS = ["aws-sdk-2", "django-storages", "tus"];
const CLIENTS = ["aws", "boto3", "aws-sdk", "minio-js", "minio-go", "rclone", "s3cmd", "restic", "mc", ...WEB_CLIENTS];
const PACKAGES = ["entrypoint", "image", "deb", "rpm", "chart", "kubernetes"];

export const SUITES: readonly Suite[] = [
  // The tier `test` needs no other programs and no privileges.
  {
    name: "unit",
    tier: "test",
    minutes: 0.7,
    purpose: "single modules, the drive contract and the test runner",
    files: glob("{unit,support}/**/*.test.ts", "!unit/tidy/*"),
    ...QUICK,
  },
  {
    name: "protocol",
    tier: "test",
    minutes: 0.1,
    purpose: "message schedules that once broke the commit protocol",
    files: glob("protocol/**/*.test.ts"),
    ...QUICK,
  },
  {
    name: "sim",
    tier: "test",
    minutes: 0.5,
    purpose: "the real store on simulated disks, networks and clocks",
    files: glob("sim/**/*.test.ts"),
    ...QUICK,
  },
  {
    name: "fuzz",
    tier: "test",
    minutes: 0.1,
    purpose: "every parser on a fixed sample of mutated input",
    files: glob("fuzz/*.test.ts"),
    ...QUICK,
  },
  {
    name: "e2e",
    tier: "test",
    minutes: 1.5,
    purpose: "every feature on a real server",
    files: glob("e2e/**/*.test.ts"),
    programs: ["server"],
    ...QUICK,
  },

  // The tier `ci` runs for every change.
  {
    name: "check",
    tier: "ci",
    minutes: 2,
    purpose: "formatting, lint, types and the repository's rules",
    files: glob("unit/tidy/*.test.ts"),
    command: "scripts/check.sh",
  },
  {
    name: "unit-slow",
    tier: "ci",
    minutes: 2,
    purpose: "the slow tests of unit, protocol and fuzz",
    files: slowFilesIn("{unit,protocol,fuzz,support}"),
    wrapper: SHORT_LIVED,
  },
  {
    name: "sim-slow",
    tier: "ci",
    minutes: 5,
    purpose: "the seed sweeps and fault matrices of the simulator",
    files: slowFilesIn("sim", "!sim/weeks/*", "!sim/cluster/sweep.slow.ts"),
    wrapper: SHORT_LIVED,
  },
  {
    name: "api-slow",
    tier: "ci",
    minutes: 4,
    purpose: "the slow tests of the S3 and admin APIs, sites and imports",
    files: slowFilesIn("e2e/api"),
    programs: ["release"],
    wrapper: SHORT_LIVED,
  },
  {
    name: "security-slow",
    tier: "ci",
    minutes: 3,
    purpose: "floods, hostile peers and permission matrices",
    files: slowFilesIn("e2e/security"),
    programs: ["release"],
    wrapper: SHORT_LIVED,
  },
  {
    name: "server-slow",
    tier: "ci",
    minutes: 5,
    purpose: "crashes, failed and full drives, drains and restarts",
    files: slowFilesIn("e2e/server"),
    programs: ["release"],
    wrapper: SHORT_LIVED,
  },
  {
    name: "processes",
    tier: "ci",
    minutes: 5,
    purpose: "the quick API tests, sites and revocations, with two processes per server",
    files: glob(
      "e2e/{api,security}/**/*.test.ts",
      "e2e/api/site-replication.slow.ts",
      "e2e/security/{held-bodies,revoked-transfers}.slow.ts",
    ),
    programs: ["release"],
    variables: { QUICK: "1", SHERD_PROCESSES: "2" },
    wrapper: SHORT_LIVED,
  },
  {
    name: "cluster",
    tier: "ci",
    minutes: 4,
    purpose: "four real nodes under short partitions, freezes and drive losses",
    ...realCluster(["known-losses", "partition", "freeze"], { SHORT: "1" }),
  },
  {
    name: "cluster-processes",
    tier: "ci",
    minutes: 6,
    purpose: "the suite `cluster`, with two processes per node",
    ...realCluster(["known-losses", "partition", "freeze"], { SHORT: "1", SHERD_PROCESSES: "2" }),
  },
  {
    name: "console",
    tier: "ci",
    minutes: 1,
    purpose: "a user's first minutes with the web console",
    files: glob("e2e/console/{first-minutes,sharing}.slow.ts"),
    needs: ["chromium"],
    programs: ["release"],
    variables: { TESTS_AT_ONCE: "1" },
  },
  {
    name: "web",
    tier: "ci",
    minutes: 0.5,
    purpose: "a page of another origin in Chromium, through nginx with TLS",
    files: glob("compat/web/*.slow.ts"),
    needs: ["chromium", "nginx"],
    programs: ["release"],
  },
  {
    name: "native",
    tier: "ci",
    minutes: 3,
    purpose: "the C code with sanitizers, on every instruction set",
    files: glob("unit/native/**/*-{test,fuzz}.c"),
    command: "scripts/codec-native.sh",
  },
  {
    name: "clients",
    tier: "ci",
    minutes: 4,
    purpose: "real S3 clients, the guides' commands and three MinIO drive sets",
    ...compatScripts([...CLIENTS, "executable", "pages", "takeover"], { SHORT: "1" }),
  },
  {
    name: "clients-cluster",
    tier: "ci",
    minutes: 1,
    purpose: "four real clients against four nodes",
    ...compatScripts(["boto3", "aws-sdk", "minio-js", "mc"], { NODES: "4" }),
  },
  {
    name: "packages",
    tier: "ci",
    minutes: 4,
    purpose: "the image, the packages and the chart, as users install them",
    ...compatScripts(PACKAGES, { SHORT: "1" }),
  },
  {
    name: "brokers",
    tier: "ci",
    minutes: 1,
    purpose: "events to the most common brokers and databases",
    ...brokers("webhook redis postgresql nats jetstream mqtt elasticsearch"),
  },
  {
    name: "differential",
    tier: "ci",
    minutes: 2,
    purpose: "the same requests to sherd and to MinIO",
    files: glob("compat/differential/main.ts"),
    needs: ["minio"],
    programs: ["server"],
    variables: { SEEDS: "1" },
    command: "bun test/compat/differential/main.ts",
  },
  {
    name: "minio-import",
    tier: "ci",
    minutes: 1,
    purpose: "importing from MinIO, its stored settings, copies of its objects, and configuring events with mc",
    files: glob(
      "e2e/api/import.slow.ts",
      "compat/minio-{copies,settings}.slow.ts",
      "compat/brokers/minio-client.slow.ts",
    ),
    needs: ["minio", "mc"],
    programs: ["server"],
    variables: { IMPORT_FROM: "minio" },
  },
  {
    name: "minio-sites",
    tier: "ci",
    minutes: 1,
    purpose: "site replication with mc, and the takeover of MinIO sites",
    files: glob("compat/sites.sh"),
    needs: ["minio", "mc"],
    programs: ["server"],
    command: "test/compat/sites.sh",
  },
  {
    name: "minio-rollback",
    tier: "ci",
    minutes: 3,
    purpose: "MinIO on drives that sherd wrote, with one drive and with four",
    ...minioScript("both-ways.py", "one:rollback four:rollback settings"),
  },
  {
    name: "minio-story",
    tier: "ci",
    minutes: 2,
    purpose: "one store from MinIO through the guides and back, with one drive and with four",
    files: glob("compat/story/*.slow.ts"),
    needs: ["minio"],
    programs: ["server"],
  },

  // The tier `nightly`: models, simulators and fuzzers.
  {
    name: "spec",
    tier: "nightly",
    minutes: 1,
    purpose: "the model checker on the commit protocol, with small bounds",
    files: glob("protocol/spec/main.ts"),
    needs: ["spin"],
    variables: { SHORT: "1" },
    command: "bun test/protocol/spec/main.ts",
  },
  {
    name: "spec-long",
    tier: "nightly",
    minutes: 20,
    purpose: "the model checker on the commit protocol, with all bounds",
    files: glob("protocol/spec/main.ts"),
    needs: ["spin"],
    command: "bun test/protocol/spec/main.ts",
  },
  {
    name: "search",
    tier: "nightly",
    minutes: 30,
    purpose: "random schedules of late and lost messages on the protocol's code",
    files: glob("protocol/schedules/main.ts"),
    variables: { MINUTES: "30" },
    command: "bun ${MUTANT:+--preload ./test/sim/mutants/loader.ts} test/protocol/schedules/main.ts",
    seedVariable: "FROM",
  },
  {
    name: "model-pools",
    tier: "nightly",
    minutes: 5,
    purpose: "the model of moves between pools",
    files: glob("protocol/model/pools/main.ts"),
    command: "bun test/protocol/model/pools/main.ts",
    seedVariable: "FROM",
  },
  {
    name: "mutants",
    tier: "nightly",
    minutes: 12,
    purpose: "each mutant must be caught by its test",
    files: glob("sim/mutants/main.ts"),
    command: "bun test/sim/mutants/main.ts",
  },
  {
    name: "unit-long",
    tier: "nightly",
    minutes: 10,
    purpose: "the long forms of unit and protocol",
    files: containing("IS_LONG", glob("{unit,protocol}/**/*.{test,slow}.ts", "!unit/tidy/*")),
    variables: { LONG: "1" },
  },
  {
    name: "sim-long",
    tier: "nightly",
    minutes: 30,
    purpose: "the long forms of the simulator's tests",
    files: glob("sim/**/*.{test,slow}.ts", "!sim/{sites,weeks}/*", "!sim/cluster/sweep.slow.ts"),
    variables: { LONG: "1" },
    seedVariable: "FROM",
  },
  {
    name: "sim-cluster",
    tier: "nightly",
    minutes: 50,
    purpose: "simulated nodes that all write, under every fault and during resizes",
    files: glob("sim/cluster/{sweep,resizes}.*.ts"),
    variables: { LONG: "1" },
    seedVariable: "FROM",
  },
  {
    name: "sim-cluster-times",
    tier: "nightly",
    minutes: 15,
    purpose: "the suite `sim-cluster`, with versions that bring their own times",
    files: glob("sim/cluster/sweep.slow.ts"),
    variables: { TIMES: "given", SEEDS: "100" },
    seedVariable: "FROM",
  },
  {
    name: "sim-sites",
    tier: "nightly",
    minutes: 20,
    purpose: "simulated sites under partitions, losses and wrong clocks",
    files: glob("sim/sites/*.{test,slow}.ts"),
    variables: { LONG: "1", SEEDS: "200" },
    seedVariable: "FROM",
  },
  {
    name: "sim-weeks",
    tier: "nightly",
    minutes: 15,
    purpose: "90 simulated days with constant data, in which nothing may grow",
    files: glob("sim/weeks/weeks.slow.ts"),
    seedVariable: "SEED",
  },
  {
    name: "crash-points",
    tier: "nightly",
    minutes: 5,
    purpose: "a simulated power cut before every step of a recorded run",
    files: glob("sim/*crash-points.*.ts"),
    variables: { LONG: "1", CRASH_STRIDE: "1" },
    seedVariable: "FROM",
  },
  {
    name: "fuzz-long",
    tier: "nightly",
    minutes: 5,
    purpose: "every parser on new mutated input",
    files: glob("fuzz/*.{test,slow}.ts"),
    variables: { SECONDS_EACH: "15" },
    seedVariable: "SEED",
  },
  {
    name: "fuzz-native",
    tier: "nightly",
    minutes: 10,
    purpose: "the C code on new mutated input, with sanitizers",
    files: glob("unit/native/fuzz/*-fuzz.c"),
    command: "scripts/fuzz-native.sh",
    seedVariable: "SEED",
  },

  // The tier `nightly`: real servers.
  {
    name: "busy",
    tier: "nightly",
    minutes: 8,
    purpose: "`make test` next to four busy loops",
    files: glob("{unit,support,protocol,sim,fuzz,e2e}/**/*.test.ts", "!unit/tidy/*"),
    programs: ["server"],
    variables: { QUICK: "1" },
    wrapper: `scripts/busy-machine.sh ${SHORT_LIVED}`,
  },
  {
    name: "e2e-long",
    tier: "nightly",
    minutes: 30,
    purpose: "the long forms of the API, security and server tests",
    files: glob("e2e/{api,security,server}/**/*.{test,slow}.ts"),
    programs: ["server", "crashing"],
    variables: { LONG: "1", SLOW_CLIENTS: "1000", TEST_TIMEOUT_MINUTES: "30" },
    wrapper: SHORT_LIVED,
  },
  {
    name: "processes-long",
    tier: "nightly",
    minutes: 10,
    purpose: "the slow API and security tests, with two processes per server",
    files: slowFilesIn("e2e/{api,security}"),
    programs: ["server"],
    variables: { SHERD_PROCESSES: "2" },
    wrapper: SHORT_LIVED,
  },
  {
    name: "crash",
    tier: "nightly",
    minutes: 45,
    purpose: "kill -9 before every step of every operation, and under load",
    files: glob("e2e/server/{crash,kill-loop}.slow.ts"),
    programs: ["server", "crashing"],
    variables: { CRASH_STRIDE: "1", KILL_SECONDS: "60", TEST_TIMEOUT_MINUTES: "60" },
    wrapper: SHORT_LIVED,
  },
  {
    name: "cluster-faults",
    tier: "nightly",
    minutes: 50,
    purpose: "four real nodes under long kills, outages, partitions and freezes",
    needs: ["nftables"],
    ...realCluster(["kill", "outage", "partition", "freeze", "known-losses", "stuck-streams", "processes"]),
  },
  {
    name: "cluster-requests",
    tier: "nightly",
    minutes: 5,
    purpose: "latency, odd requests, monitoring and alerts on four real nodes",
    needs: ["nftables"],
    ...realCluster(["latency", "odd-requests", "observe", "alerts-and-links"]),
  },
  {
    name: "cluster-pools",
    tier: "nightly",
    minutes: 15,
    purpose: "pools that join real nodes, or that go offline",
    ...realCluster(["pools"]),
  },
  {
    name: "cluster-drain",
    tier: "nightly",
    minutes: 45,
    purpose: "draining 100,000 objects from real nodes under faults",
    ...realCluster(["drain"]),
  },
  {
    name: "cluster-replication",
    tier: "nightly",
    minutes: 25,
    purpose: "two real clusters that replicate under kills and a cut link",
    ...realCluster(["replication"], { TEST_TIMEOUT_MINUTES: "120" }),
  },
  {
    name: "cluster-sites",
    tier: "nightly",
    minutes: 30,
    purpose: "a real cluster that joins a site with 10,000 users",
    ...realCluster(["sites"], { TEST_TIMEOUT_MINUTES: "120" }),
  },
  {
    name: "linearizability",
    tier: "nightly",
    minutes: 4,
    purpose: "client histories under faults, on four nodes",
    ...linearizability("-layout 4x4"),
  },
  {
    name: "linearizability-versions",
    tier: "nightly",
    minutes: 4,
    purpose: "client histories under faults, on a versioned bucket",
    ...linearizability("-layout 4x2 -versioned"),
  },
  {
    name: "linearizability-pools",
    tier: "nightly",
    minutes: 4,
    purpose: "client histories under faults, on two pools",
    ...linearizability("-layout 4x2,4x2"),
  },
  {
    name: "linearizability-add-node",
    tier: "nightly",
    minutes: 4,
    purpose: "client histories under faults, on a cluster that gets a fifth node",
    ...linearizability("-layout 4x2 -resize 5x2 -versioned"),
  },
  {
    name: "linearizability-add-drive",
    tier: "nightly",
    minutes: 4,
    purpose: "client histories under faults, on nodes that get a third drive",
    ...linearizability("-layout 4x2 -resize 4x3"),
  },
  {
    name: "linearizability-processes",
    tier: "nightly",
    minutes: 4,
    purpose: "client histories under faults, on two processes per node",
    ...linearizability("-layout 4x2 -processes 2 -versioned -faults worker,kill,stop,freeze,isolate,crash"),
  },
  {
    name: "linearizability-power",
    tier: "nightly",
    minutes: 4,
    purpose: "client histories under faults, on nodes that lose power",
    ...linearizability("-layout 4x2 -processes 2 -loop -faults power,blackout"),
  },
  {
    name: "resize",
    tier: "nightly",
    minutes: 25,
    purpose: "real servers that get more drives or fewer, under load and kills",
    files: glob("e2e/resize/*.slow.ts"),
    needs: ["minio"],
    programs: ["release"],
    variables: { TESTS_AT_ONCE: "1", TEST_TIMEOUT_MINUTES: "30" },
  },
  {
    name: "upgrade",
    tier: "nightly",
    minutes: 5,
    purpose: "a rolling upgrade and its rollback, under load and kills",
    files: glob("e2e/upgrade/*.slow.ts"),
    variables: { TEST_TIMEOUT_MINUTES: "30" },
    programs: ["release"],
  },
  {
    name: "filesystems",
    tier: "nightly",
    minutes: 3,
    purpose: "exFAT, FUSE, read-only, missing and full disks, and a fast clock",
    files: glob("e2e/filesystems/*.slow.ts"),
    needs: ["root", "loop devices", "fuse", "exfat", "faketime", "bindfs", "mergerfs", "xfsprogs"],
    programs: ["server"],
  },
  {
    name: "power-cuts",
    tier: "nightly",
    minutes: 40,
    purpose: "power cuts below ext4, XFS, Btrfs and FUSE, with reordered and lost writes",
    files: glob("e2e/power-cuts/main.py"),
    needs: ["root", "loop devices", "fuse", "xfsprogs", "btrfs-progs", "bindfs", "mergerfs", "python3"],
    programs: ["server"],
    command: "python3 test/e2e/power-cuts/main.py $ONLY",
    seedVariable: "SEED",
  },
  {
    name: "hard-disks",
    tier: "nightly",
    minutes: 40,
    purpose: "XFS on a model of a hard disk, with a cold cache and 600,000 keys",
    files: glob("e2e/hard-disks/main.py"),
    needs: ["root", "loop devices", "fuse", "xfsprogs", "python3", "minio"],
    programs: ["release"],
    command: "python3 test/e2e/hard-disks/main.py $ONLY",
  },
  {
    name: "memory",
    tier: "nightly",
    minutes: 5,
    purpose: "memory under the heaviest loads, with 12 GB below TMPDIR",
    files: glob("e2e/memory/*.slow.ts"),
    programs: ["release"],
  },
  {
    name: "console-long",
    tier: "nightly",
    minutes: 15,
    purpose: "every page and form of the web console",
    files: glob("e2e/console/*.slow.ts"),
    needs: ["chromium"],
    programs: ["release"],
    variables: { TESTS_AT_ONCE: "1" },
  },

  // The tier `nightly`: other programs.
  {
    name: "clients-long",
    tier: "nightly",
    minutes: 10,
    purpose: "all checks of the real S3 clients, and Apache Arrow's S3 tests",
    needs: ["mc", "python3"],
    ...compatScripts([...CLIENTS, "arrow"]),
  },
  {
    name: "web-on-minio",
    tier: "nightly",
    minutes: 0.5,
    purpose: "the suite `web` against a real MinIO",
    files: glob("compat/web/*.slow.ts"),
    needs: ["chromium", "nginx", "minio"],
    variables: { SERVER: "minio" },
  },
  {
    name: "clients-on-minio",
    tier: "nightly",
    minutes: 1,
    purpose: "the libraries of web applications against a real MinIO",
    needs: ["minio", "python3"],
    ...compatScripts(WEB_CLIENTS, { SERVER: "minio" }),
  },
  {
    name: "applications",
    tier: "nightly",
    minutes: 95,
    purpose: "five real applications on one folder, from MinIO through kills and a full disk, and back",
    ...applications(1),
  },
  {
    name: "applications-cluster",
    tier: "nightly",
    minutes: 95,
    purpose: "the suite `applications` on four nodes",
    ...applications(4),
  },
  {
    name: "minio-java",
    tier: "nightly",
    minutes: 1,
    purpose: "two releases of MinIO's Java SDK",
    needs: ["maven"],
    ...compatScripts(["minio-java"]),
  },
  {
    name: "takeover",
    tier: "nightly",
    minutes: 3,
    purpose: "every MinIO drive set, including the sets in SHERD_FIXTURES",
    needs: ["python3"],
    ...compatScripts(["takeover"]),
  },
  {
    name: "s3-tests",
    tier: "nightly",
    minutes: 10,
    purpose: "Ceph's S3 conformance tests",
    files: glob("compat/s3-tests/run.sh"),
    needs: ["python3", "S3TESTS_DIR"],
    programs: ["release"],
    command: "test/compat/s3-tests/run.sh",
  },
  {
    name: "packages-long",
    tier: "nightly",
    minutes: 12,
    purpose: "all checks of the packages, and each executable in an empty root",
    needs: ["root"],
    ...compatScripts([...PACKAGES, "libc"]),
  },
  {
    name: "brokers-long",
    tier: "nightly",
    minutes: 3,
    purpose: "events to every supported broker and database",
    ...brokers(""),
  },
  {
    name: "source-build",
    tier: "nightly",
    minutes: 4,
    purpose: "the build from a source archive, in a path with spaces, and with clang",
    ...compatScripts(["source-build"]),
    programs: [],
  },
  {
    name: "docker",
    tier: "nightly",
    minutes: 5,
    purpose: "`docker build .` and `docker compose up` in a Windows checkout",
    needs: ["docker"],
    ...compatScripts(["docker"]),
    programs: [],
  },
  {
    name: "kubelet",
    tier: "nightly",
    minutes: 8,
    purpose: "the Kubernetes guide with running pods and TLS",
    needs: ["root"],
    ...compatScripts(["kubelet"]),
    programs: [],
  },
  {
    name: "differential-long",
    tier: "nightly",
    minutes: 5,
    purpose: "the suite `differential` with three seeds",
    files: glob("compat/differential/main.ts"),
    needs: ["minio"],
    programs: ["release"],
    command: "bun test/compat/differential/main.ts",
  },
  {
    name: "mc-commands",
    tier: "nightly",
    minutes: 5,
    purpose: "the same command lines with `sherd client` and with mc",
    files: glob("compat/client.slow.ts"),
    needs: ["minio", "mc"],
    programs: ["release"],
  },
  {
    name: "minio-rollback-long",
    tier: "nightly",
    minutes: 15,
    purpose: "takeovers and rollbacks in every topology, and a comparison of xl.meta",
    ...minioScript("both-ways.py"),
  },
  {
    name: "minio-rollback-cluster",
    tier: "nightly",
    minutes: 5,
    purpose: "a MinIO cluster on drives that four sherd nodes wrote",
    ...minioScript("cluster-both-ways.py"),
  },
  {
    name: "minio-half-moved",
    tier: "nightly",
    minutes: 3,
    purpose: "a takeover after MinIO was killed in a decommission or a rebalance",
    ...minioScript("half-moved.py"),
  },
];

/**
 * Returns the files of a folder that `make test` leaves out, in whole or in part. A file with tagged tests runs in
 * whole, because a tagged test may depend on the tests before it.
 */
function slowFilesIn(folder: string, ...exclusions: readonly string[]): string[] {
  const files = glob(`${folder}/**/*.{test,slow}.ts`, ...exclusions);
  const tagged = containing(SLOW_TAG, files);
  return files.filter((file) => file.endsWith(".slow.ts") || tagged.includes(file));
}

/** The named files of e2e/cluster. They measure recovery times, so they run one at a time. */
function realCluster(names: readonly string[], variables: Variables = {}): Recipe {
  return {
    files: glob(...names.map((name) => `e2e/cluster/${name}.slow.ts`)),
    programs: ["server", "faulty"],
    variables: { TESTS_AT_ONCE: "1", TEST_TIMEOUT_MINUTES: "30", ...variables },
    wrapper: "scripts/own-network.sh",
  };
}

/** The named scripts of test/compat/run.sh. */
function compatScripts(names: readonly string[], variables: Variables = {}): Recipe {
  const scripts = names.map((name) => (name === "deb" || name === "rpm" ? "service" : name));
  return {
    files: glob(...scripts.map((script) => `compat/**/${script}{.sh,.mjs,-suite.py}`), "!compat/applications/*"),
    programs: ["release"],
    variables: { ONLY: names.join(" "), ...variables },
    command: "test/compat/run.sh $ONLY",
  };
}

/** A Python script that exchanges drives with MinIO. `cases` are separated by spaces, and the default is all cases. */
function minioScript(script: string, cases = ""): Recipe {
  return {
    files: glob(`compat/${script}`),
    needs: ["minio", "mc", "python3"],
    programs: ["release"],
    variables: { ONLY: cases },
    wrapper: "scripts/with-clients.sh",
    command: `python3 test/compat/${script} $ONLY`,
  };
}

/** The private mount namespace keeps an interrupted run from leaving its file systems mounted. */
function applications(nodes: number): Recipe {
  return {
    files: glob("compat/applications/applications.slow.ts"),
    needs: ["root", "loop devices", "minio", "mc", "applications"],
    programs: ["release"],
    variables: { NODES: String(nodes), MINUTES: "90" },
    wrapper: "unshare --mount",
  };
}

/** `names` are types of event targets, separated by spaces. The empty string means all types. */
function brokers(names: string): Recipe {
  return {
    files: glob("compat/brokers/targets.slow.ts"),
    programs: ["release"],
    variables: { ONLY: names },
    command: "bun test/support/runner/run-files.ts test/compat/brokers/targets.slow.ts --",
  };
}

/** Do not add the fault `hang` to `flags`: a run that is killed would leave a frozen file system behind. */
function linearizability(flags: string): Recipe {
  // Real processes never repeat their timing, so a replay must not overwrite the history that failed.
  const output = '-out "build/linearizability/out-$(date +%Y%m%d-%H%M%S)"';
  return {
    files: glob("e2e/linearizability/{run.sh,*.go}"),
    needs: ["root", "go", "nftables"],
    programs: ["release"],
    command: `test/e2e/linearizability/run.sh ${flags} -time 3m -seed "\${SEED:-1}" ${output}`,
    seedVariable: "SEED",
  };
}
