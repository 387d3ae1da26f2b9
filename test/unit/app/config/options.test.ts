/** The option table: precedence, aliases, refusals with the nearest name, the command union, help from the table. */
import { describe, expect, test } from "bun:test";
import { type Command, parseCommandLine } from "#app/cli/command-line.ts";
import { COMMANDS, CONNECTION_FLAGS, type CommandRow } from "#app/cli/commands.ts";
import { GROUPS } from "#app/cli/help-text.ts";
import { OPTION_GROUPS } from "#app/config/option-groups.ts";
import { OPTION_ROWS, type ServerOptions } from "#app/config/options.ts";
import { editDistance, nearestName } from "#base/core/formats/nearest-name.ts";

function serverOptions(flags: readonly string[], env: Record<string, string | undefined> = {}): ServerOptions {
  const command = parseCommandLine(["server", ...flags, "./d1"], env);
  if (command.name !== "server") throw new Error(`not a server: ${JSON.stringify(command)}`);
  return command.options;
}

function refusal(argv: readonly string[], env: Record<string, string | undefined> = {}): string {
  const command = parseCommandLine(argv, env);
  if (command.name !== "error") throw new Error(`accepted: ${JSON.stringify(command)}`);
  return command.message;
}

describe("commands", () => {
  test("server, plan and heal get endpoints as typed", () => {
    for (const name of ["server", "plan", "heal"] as const) {
      expect(parseCommandLine([name, "./d{1...4}", "/mnt/x{01...16}"], {})).toMatchObject({
        name,
        endpoints: ["./d{1...4}", "/mnt/x{01...16}"],
      });
    }
  });

  test("flags may stand before the command, between endpoints and after them", () => {
    const command = parseCommandLine(["--json", "server", "a", "--address", ":1", "b", "--quiet"], {});
    expect(command).toMatchObject({
      name: "server",
      endpoints: ["a", "b"],
      options: { json: true, quiet: true, address: { host: "", port: 1 } },
    });
  });

  test("two dashes end the flags", () => {
    expect(parseCommandLine(["server", "--", "--odd"], {})).toMatchObject({ name: "server", endpoints: ["--odd"] });
  });

  test.each([
    [[], "text"],
    [["--help"], "text"],
    [["server", "-h"], "text"],
    [["help", "server"], "text"],
    [["completion", "zsh"], "text"],
    [["--version"], "version"],
    [["version"], "version"],
    [["codec"], "codec"],
  ] as [string[], Command["name"]][])("%p is %s", (argv, name) => {
    expect(parseCommandLine(argv, {}).name).toBe(name);
  });

  test("MINIO_VOLUMES gives the endpoints when the command line has none", () => {
    expect(parseCommandLine(["server"], { MINIO_VOLUMES: " /d{1...4}  /e{1...4} " })).toMatchObject({
      endpoints: ["/d{1...4}", "/e{1...4}"],
    });
    expect(parseCommandLine(["server", "/x"], { MINIO_VOLUMES: "/y" })).toMatchObject({ endpoints: ["/x"] });
    expect(refusal(["server"])).toContain("needs the drives");
    expect(refusal(["heal"])).toContain("needs a server or drives");
  });

  test("MinIO's variables for drives count in MinIO's order, and must agree with the command line", () => {
    const env = { MINIO_ARGS: "/a{1...2}", MINIO_VOLUMES: "/v", MINIO_ENDPOINTS: "/e" };
    expect(parseCommandLine(["server"], env)).toMatchObject({ endpoints: ["/a{1...2}"], otherDrives: null });
    expect(parseCommandLine(["server"], { ...env, MINIO_ARGS: "" })).toMatchObject({ endpoints: ["/v"] });
    expect(parseCommandLine(["server"], { MINIO_ENDPOINTS: "/e" })).toMatchObject({ endpoints: ["/e"] });
    expect(parseCommandLine(["server", "/v", "/w"], { MINIO_VOLUMES: "/v /w" })).toMatchObject({ otherDrives: null });
    const other = parseCommandLine(["server", "/x"], { MINIO_VOLUMES: "/v" });
    expect(other.name === "server" && other.otherDrives).toContain("MINIO_VOLUMES names /v, which MinIO would serve");
  });

  test.each([
    [["server"], { MINIO_VOLUMES: '"/data{1...4}"' }],
    [["server", '"/data', '/more"'], {}],
    [["plan", "“/data”"], {}],
  ])("quotes that are part of a name are refused, not made into folders: %j %j", (argv, env) => {
    expect(refusal(argv, env)).toContain("quotes");
  });

  test.each(["$DATA", "~/data", "/mnt/disk*", " ", "/data\r", "/data1,/data2"])(
    "what only a shell makes a path of is no new folder: %j",
    (endpoint) => {
      expect(refusal(["server", endpoint])).toContain(JSON.stringify(endpoint));
    },
  );
  test("a folder's name may have commas and tildes in it", () => {
    expect(parseCommandLine(["server", "/data,old~"], {})).toMatchObject({ endpoints: ["/data,old~"] });
  });

  test("each flag of MinIO's server is accepted with a note or refused with a reason", () => {
    const flags = [
      "--anonymous",
      "--no-compat",
      "--log-dir",
      "/l",
      "--log-size",
      "10485760",
      "--conn-user-timeout=10m",
    ];
    const options = serverOptions([...flags, "--interface", "eth0", "-C", "/etc/minio"]);
    expect(options).toMatchObject({ logSizeBytes: 134_217_728, configDir: "/etc/minio" });
    const named = ["--anonymous", "--no-compat", "--log-dir", "--log-size", "--conn-user-timeout", "--interface"];
    expect(options.ignoredFlags).toEqual(named);
    expect(refusal(["server", "--ftp=address=:8021", "/d"])).toContain("there is no FTP server");
    expect(refusal(["server", "--sftp", "address=:8022", "/d"])).toContain("the host key is missing");
    expect(refusal(["server", "--config", "/c.yaml"])).toContain("YAML");
    expect(refusal(["server", "/d", "--log-dir"])).toContain("needs a value");
    expect(serverOptions([], { MINIO_LOG_SIZE: "10485760" }).ignoredEnvironment).toEqual(["MINIO_LOG_SIZE"]);
  });

  test("an unknown command names the nearest one", () => {
    expect(refusal(["sever", "./d1"])).toBe('unknown command "sever"; the closest match is "server"');
  });

  test("a command of the client is pointed to the client", () => {
    expect(refusal(["ls", "one"])).toEndWith("sherd client ls");
    expect(refusal(["mc", "ls"])).toContain("sherd client");
  });
});

describe("precedence", () => {
  test("a flag wins over SHERD_, that over MINIO_, that over the default", () => {
    const minio = { MINIO_ADDRESS: ":3" };
    const both = { ...minio, SHERD_ADDRESS: ":2" };
    expect(serverOptions(["--address", ":1"], both).address.port).toBe(1);
    expect(serverOptions([], both).address.port).toBe(2);
    expect(serverOptions([], minio).address.port).toBe(3);
    expect(serverOptions([]).address.port).toBe(9000);
  });

  test("an empty variable counts as not set", () => {
    expect(serverOptions([], { SHERD_ADDRESS: "", MINIO_ADDRESS: ":3" }).address.port).toBe(3);
  });

  test("a switch can be turned off on the command line", () => {
    expect(serverOptions(["--json=off"], { SHERD_JSON: "on" }).json).toBe(false);
  });

  test("the last of two flags counts", () => {
    expect(serverOptions(["--address=:1", "-address", ":2"]).address.port).toBe(2);
  });
});

describe("values", () => {
  test("proxies are addresses and networks of both kinds", () => {
    const { trustedProxies } = serverOptions(["--trusted-proxies", "10.0.0.0/8, ::1,::ffff:192.0.2.0/120"]);
    const isTrusted = (address: string): boolean => trustedProxies.some((range) => range.contains(address));
    expect(["10.1.2.3", "::1", "::ffff:10.1.2.3", "192.0.2.9"].map(isTrusted)).toEqual([true, true, true, true]);
    expect(["11.0.0.1", "::2", "192.0.3.1"].map(isTrusted)).toEqual([false, false, false]);
  });

  test("the defaults", () => {
    expect(serverOptions([])).toEqual({
      address: { host: "", port: 9000 },
      consoleAddress: null,
      sftp: null,
      browser: true,
      consoleAdmin: true,
      browserRedirect: true,
      browserRedirectUrl: null,
      browserSessionMs: null,
      stsDurationMs: null,
      serverUrl: null,
      siteName: null,
      node: null,
      processes: 0,
      cores: 0,
      clusterSecret: null,
      trustedNetwork: false,
      certsDir: null,
      configDir: null,
      certPassword: null,
      initialBuckets: [],
      initProgram: null,
      json: false,
      quiet: false,
      debug: false,
      allowRootDrive: false,
      acceptClock: false,
      readOnly: false,
      acceptCopy: false,
      acceptLoss: false,
      acceptKeyLoss: false,
      rootUser: "minioadmin",
      rootPassword: "minioadmin",
      rootAccess: true,
      ignoredProtections: [],
      leadingSlashes: "drop",
      domains: [],
      websiteDomains: [],
      region: "",
      defaultChecksum: true,
      tierCompliance: false,
      objectOwnership: "BucketOwnerEnforced",
      versionActions: "either",
      replicationWildcard: "unlocked",
      allowedDestinations: { allows: expect.any(Function) },
      signatureV2: true,
      corsOrigins: ["*"],
      standardClass: "",
      reducedClass: "",
      storageClassOptimize: "availability",
      inlineBlockBytes: null,
      setDriveCount: 0,
      resizeFrom: [],
      codecThreads: 0,
      codecIsa: "auto",
      metricsAuth: "jwt",
      scanSpeed: "default",
      scanIntervalMs: 3_600_000,
      scanGraceMs: 86_400_000,
      scrubDays: 30,
      scrubBytesPerSecond: null,
      moveBytesPerSecond: 100 * 1024 * 1024,
      staleUploadMs: 86_400_000,
      kmsSecretKey: null,
      kmsAutoEncryption: false,
      compressionEnable: false,
      compressionExtensions: [".txt", ".log", ".csv", ".json", ".tar", ".xml", ".bin"],
      compressionTypes: ["text/*", "application/json", "application/xml", "binary/octet-stream"],
      compressionEncrypted: false,
      kesEndpoint: null,
      kesKeyName: null,
      kesApiKey: null,
      kesCertFile: null,
      kesKeyFile: null,
      kesKeyPassword: null,
      kesCaPath: null,
      vaultEndpoint: null,
      vaultToken: null,
      vaultKeyName: null,
      vaultMount: "transit",
      vaultCaPath: null,
      connectionsMax: 16_384,
      trustedProxies: [],
      proxyHeader: "x-forwarded-for",
      headerMs: 30_000,
      idleMs: 75_000,
      bodyIdleMs: 60_000,
      drainTimeoutMs: 30_000,
      driveWaitMs: null,
      logSizeBytes: 134_217_728,
      memoryLimitBytes: null,
      applyAfterMs: 60_000,
      rootIsDefault: true,
      ignoredEnvironment: [],
      invalidEnvironment: [],
      ignoredFlags: [],
      givenFlags: new Map(),
      givenAs: new Map(),
      identityEnvironment: new Map(),
      targetEnvironment: new Map(),
    });
  });

  test("a scrub bandwidth of 0 means the default, because that rate would stop the scrub", () => {
    expect(serverOptions(["--scrub-bandwidth", "0"]).scrubBytesPerSecond).toBeNull();
    expect(serverOptions([], { SHERD_SCRUB_BANDWIDTH: "0MiB" }).scrubBytesPerSecond).toBeNull();
    expect(serverOptions(["--scrub-bandwidth", "1KiB"]).scrubBytesPerSecond).toBe(1024);
  });

  test("MinIO's environment is understood", () => {
    const options = serverOptions(["--console-address", ":9001", "-S", "/certs"], {
      MINIO_ROOT_USER: "root-s4",
      MINIO_ROOT_PASSWORD: "root-secret-s4",
      MINIO_STORAGE_CLASS_STANDARD: "EC:4",
      MINIO_STORAGE_CLASS_RRS: "EC:1",
      MINIO_STORAGE_CLASS_INLINE_BLOCK: "64KiB",
      MINIO_ERASURE_SET_DRIVE_COUNT: "4",
      MINIO_DOMAIN: "s3.example.org, Files.example.net",
      MINIO_REGION: "eu-west-1",
      MINIO_PROMETHEUS_AUTH_TYPE: "public",
      MINIO_CI_CD: "1",
      MINIO_BROWSER: "off",
    });
    expect(options).toMatchObject({
      consoleAddress: { host: "", port: 9001 },
      certsDir: "/certs",
      rootUser: "root-s4",
      rootPassword: "root-secret-s4",
      rootIsDefault: false,
      standardClass: "EC:4",
      reducedClass: "EC:1",
      inlineBlockBytes: 65_536,
      setDriveCount: 4,
      domains: ["s3.example.org", "files.example.net"],
      region: "eu-west-1",
      metricsAuth: "public",
      allowRootDrive: true,
      ignoredEnvironment: [],
    });
  });

  test.each([
    [":0", "", 0],
    ["127.0.0.1:9000", "127.0.0.1", 9000],
    ["[::1]:65535", "::1", 65_535],
    ["localhost:80", "localhost", 80],
  ])("the address %s", (text, host, port) => {
    expect(serverOptions(["--address", text]).address).toEqual({ host, port });
  });

  test("the size of the commit logs", () => {
    expect(serverOptions(["--memlimit", "512Mi"]).memoryLimitBytes).toBe(2 ** 29);
    expect(serverOptions([], { MINIO_MEMLIMIT: "1.5G" }).memoryLimitBytes).toBe(1_500_000_000);
    expect(serverOptions(["--log-size", "1GiB"]).logSizeBytes).toBe(2 ** 30);
    expect(serverOptions([], { SHERD_LOG_SIZE: "100MB" }).logSizeBytes).toBe(100_000_000);
  });

  test.each([
    ["1m30s", 90_000],
    ["500ms", 500],
    ["1h", 3_600_000],
    ["1.5h", 5_400_000],
    ["720h", 2_592_000_000],
    ["1500us", 2],
  ])("the duration %s", (text, ms) => {
    expect(serverOptions([], { MINIO_API_STALE_UPLOADS_EXPIRY: text }).staleUploadMs).toBe(ms);
  });

  test("a timeout fits a timer, and 0 ends neither connections nor uploads at once", () => {
    const env = { MINIO_IDLE_TIMEOUT: "0", MINIO_SHUTDOWN_TIMEOUT: "720h", MINIO_API_STALE_UPLOADS_EXPIRY: "0s" };
    const day = 86_400_000;
    expect(serverOptions([], env)).toMatchObject({ idleMs: 4 * day, drainTimeoutMs: 4 * day, staleUploadMs: day });
  });

  test("a value that MinIO passes over is named, and refused only under sherd's names", () => {
    const options = serverOptions([], { MINIO_SCANNER_SPEED: "off", MINIO_DOMAIN: "s3.example.org,http://minio:9000" });
    expect(options).toMatchObject({ scanSpeed: "default", domains: ["s3.example.org"] });
    expect(options.invalidEnvironment).toEqual(["MINIO_DOMAIN", "MINIO_SCANNER_SPEED"]);
    expect(refusal(["server", "./d1"], { SHERD_SCANNER_SPEED: "off" })).toContain("expected fastest");
    expect(refusal(["server", "--scanner-speed=off", "./d1"])).toContain("expected fastest");
  });

  test("an application's variable sets no option that MinIO lacks", () => {
    const env = { MINIO_ACCEPT_LOSS: "on", MINIO_CERTS_DIR: "./certs", MINIO_DEBUG: "verbose" };
    expect(serverOptions([], env)).toMatchObject({
      acceptLoss: false,
      certsDir: null,
      ignoredEnvironment: Object.keys(env),
    });
  });

  test.each([
    ["--address", "9000", "expected HOST:PORT"],
    ["--address", ":65536", "expected HOST:PORT"],
    ["--address", "0.0.0.0:", "the port is missing"],
    ["--address", "[::1]", "there is no port"],
    ["--address", "host:nine", "a port is a number from 0 to 65535"],
    ["--address", "http://host:9000", "not a URL"],
    ["--address", "::1:9000", "with [ ] around an IPv6 host"],
    ["--json=maybe", null, "expected on or off"],
    ["--codec-isa", "sse9", "expected auto, portable, avx2, avx512 or neon"],
    ["--codec-threads", "-1", "expected a whole number from 0 to 256"],
    ["--shutdown-timeout", "30", "expected a duration"],
    ["--log-size", "32MiB", "expected a size from 48MiB to 4GiB"],
    ["--log-size", "5GiB", "expected a size from 48MiB to 4GiB"],
    ["--log-size", "much", "expected a size from 48MiB to 4GiB"],
  ])("%s %s is refused: %s", (flag, value, message) => {
    expect(refusal(["server", flag, ...(value === null ? [] : [value]), "./d1"])).toContain(message);
  });

  test.each([
    ["MINIO_STORAGE_CLASS_STANDARD", "4", "expected EC:PARITY"],
    ["MINIO_STORAGE_CLASS_RRS", "EC:x", "expected EC:PARITY"],
    ["MINIO_DOMAIN", "a.example.org,example.org", "none a suffix of another"],
    ["SHERD_BUCKETS", "one:read", "each alone or with :private, :download"],
    ["MINIO_DEFAULT_BUCKETS", "a b/c", "names of buckets"],
    ["SHERD_ERASURE_SET_DRIVE_COUNT", "17", "from 0 to 16"],
  ])("%s=%s is refused, naming the variable", (name, value, message) => {
    const said = refusal(["server", "./d1"], { [name]: value });
    expect(said).toStartWith(`${name} "${value}": `);
    expect(said).toContain(message);
  });
});

describe("refusals", () => {
  test("an unknown flag names the nearest one", () => {
    expect(refusal(["server", "--adress", ":1", "./d1"])).toBe("unknown flag --adress; the closest match is --address");
  });

  test("an unknown SHERD_ variable names the nearest one", () => {
    expect(refusal(["server", "./d1"], { SHERD_ROOT_PASWORD: "x" })).toBe(
      "unknown environment variable SHERD_ROOT_PASWORD; the closest match is SHERD_ROOT_PASSWORD",
    );
  });

  test("an unknown MINIO_ variable is reported as having no effect", () => {
    const options = serverOptions([], { MINIO_API_LIST_QUORUM: "e", MINIO_NOTIFY_NSQ_ENABLE_T1: "on", HOME: "/" });
    expect(options.ignoredEnvironment).toEqual(["MINIO_API_LIST_QUORUM", "MINIO_NOTIFY_NSQ_ENABLE_T1"]);
  });

  test("variables that Kubernetes sets for a service named sherd are ignored", () => {
    expect(serverOptions([], { SHERD_SERVICE_HOST: "10.0.0.1", SHERD_PORT: "tcp://10.0.0.1:9000" }).address.port).toBe(
      9000,
    );
  });

  test("a flag without its value names the value", () => {
    expect(refusal(["server", "./d1", "--address"])).toBe("--address needs a value: HOST:PORT");
  });

  test("half of the root credentials is refused, and the secret is never repeated", () => {
    expect(refusal(["server", "./d1"], { SHERD_ROOT_USER: "someone" })).toContain("set SHERD_ROOT_PASSWORD too");
    const short = refusal(["server", "./d1"], { SHERD_ROOT_USER: "someone", SHERD_ROOT_PASSWORD: "shorty" });
    expect(short).toContain("at least 8 characters");
    expect(short).not.toContain("shorty");
  });

  test("root credentials cannot be given as flags", () => {
    expect(refusal(["server", "--root-password", "x", "./d1"])).toStartWith("unknown flag --root-password");
  });
});

describe("help", () => {
  const helpOf = (...argv: string[]): string => {
    const command = parseCommandLine(argv, {});
    return command.name === "text" ? command.text : "";
  };

  const flagsIn = (text: string): string[] => [...text.matchAll(/^ {2}--([\w-]+)/gm)].map(([, flag]) => flag ?? "");

  test("of every command and group fits a screen of 40 lines and 100 columns", () => {
    for (const name of ["", ...Object.keys(GROUPS), ...Object.keys(COMMANDS)]) {
      const lines = helpOf(...name.split(" ").filter(Boolean), "--help").split("\n");
      expect(lines.length, name).toBeWithin(5, 41);
      expect(lines.filter((line) => line.length > 100)).toEqual([]);
    }
  });

  test("without a command names every command, and that of a group its own", () => {
    const text = helpOf();
    for (const name of Object.keys(COMMANDS)) {
      const [first = "", second] = name.split(" ");
      expect(text).toContain(`\n  ${first} `);
      if (second !== undefined) expect(helpOf(first, "--help")).toContain(`\n  ${second} `);
    }
    for (const same of ["--help", "help"]) expect(helpOf(same)).toBe(text);
    expect(helpOf("pool", "--help")).not.toContain("repair");
  });

  test("of the settings has every flag and variable of the server, and none of other commands", () => {
    const text = helpOf("help", "settings");
    for (const word of ["--address HOST:PORT, SHERD_ADDRESS", "SHERD_ROOT_USER", "SHERD_LEADING_SLASHES=keep|drop"])
      expect(text).toContain(word);
    expect(text).not.toMatch(/--detach|--drop|--follow|--watch|SHERD_AT\b|SHERD_FROM_/);
    expect(text.split("\n").filter((line) => line.length > 100)).toEqual([]);
  });

  test("of the settings lists each setting under one subject, and the internal settings last", () => {
    const grouped = OPTION_GROUPS.flatMap(({ options }) => options);
    expect(grouped.toSorted()).toEqual(OPTION_ROWS.map(([name]) => name).sort());

    const [, internal] = helpOf("help", "settings").split("\nInternal settings:\n");
    expect(internal).toContain("SHERD_APPLY_AFTER");
    expect(internal).not.toMatch(/^\S/m);
  });

  test("of each command has its usage, its own flags and what its exit codes mean", () => {
    for (const [name, { failure, flags, remote }] of Object.entries<CommandRow>(COMMANDS)) {
      const text = helpOf(...name.split(" "), "--help");
      expect(helpOf("help", ...name.split(" "))).toBe(text);
      expect(text).toMatch(new RegExp(`^Usage: sherd ${name} \\[FLAGS\\]`, "m"));
      expect(text.replace(/\s+/g, " ")).toContain(` 1 ${failure} 2 `);
      expect(flagsIn(text)).toEqual([...flags, ...(remote === undefined ? [] : CONNECTION_FLAGS)]);
      expect(text).not.toContain("for `sherd");
    }
    expect(helpOf("server", "--help")).toContain("SHERD_ROOT_PASSWORD");
  });

  test("of a client says nothing of logs or drives", () => {
    const text = helpOf("status", "--help");
    expect(text).toMatch(/--json +print JSON/);
    expect(text).not.toContain("using the drives");
  });
});

test("a command refuses the flags of other commands", () => {
  expect(refusal(["pool", "drain", "--dry-run", "http://one", "1"])).toBe(
    "sherd pool drain has no flag --dry-run; see sherd pool drain --help",
  );
  expect(refusal(["server", "--detach", "./d1"])).toStartWith("sherd server has no flag --detach");
  expect(refusal(["status", "one", "--accept-loss"])).toStartWith("sherd status has no flag --accept-loss");
});

test("no flag of a command is a variable, and no command runs as if it were one", () => {
  const settings = OPTION_ROWS.map(([, { flag }]) => flag);
  const own = Object.values(COMMANDS).flatMap(({ flags }) => flags.filter((flag) => !settings.includes(flag)));
  const variables = own.map((flag) => `SHERD_${flag.toUpperCase().replaceAll("-", "_")}`);
  expect(variables).toContain("SHERD_FINAL");

  for (const variable of variables) {
    for (const line of ["pool drain one 1", "import old new", "heal ./d1", "quarantine ./d1"]) {
      expect(refusal(line.split(" "), { [variable]: "on" })).toStartWith(`${variable} is not a setting`);
    }
  }
  expect(parseCommandLine(["quarantine", "./d1"], { MINIO_DROP: "id" })).toHaveProperty("flags", new Map());
  expect(refusal(["heal", "--dry-run=yes", "./d1"])).toBe("--dry-run must be true or false");
});

describe("the nearest name", () => {
  test("has the smallest edit distance", () => {
    expect(editDistance("kitten", "sitting")).toBe(3);
    expect(editDistance("", "abc")).toBe(3);
    expect(nearestName("jsn", ["quiet", "json"])).toBe("json");
    expect(nearestName("x", [])).toBeNull();
  });
});
