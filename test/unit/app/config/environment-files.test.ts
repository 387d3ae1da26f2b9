/** Settings in files, and the names that are understood or refused: no typo can leave a server unprotected. */
import { describe, expect, test } from "bun:test";
import { type Command, parseCommandLine } from "#app/cli/command-line.ts";
import { parseEnvironmentFile, type SettingFile } from "#app/config/environment-files.ts";
import type { ServerOptions } from "#app/config/options.ts";

type Files = Readonly<Record<string, string | SettingFile>>;
type Variables = Readonly<Record<string, string>>;

function parse(env: Variables, files: Files, argv: readonly string[] = ["server", "/d"]): Command {
  return parseCommandLine(argv, env, (path) => {
    const file = files[path];
    return typeof file === "string" ? { kind: "text", text: file } : (file ?? { kind: "absent" });
  });
}
function options(env: Variables, files: Files = {}): ServerOptions {
  const command = parse(env, files);
  if (command.name !== "server") throw new Error(JSON.stringify(command));
  return command.options;
}
function refusal(env: Variables, files: Files = {}): string {
  const command = parse(env, files);
  if (command.name !== "error") throw new Error(`accepted: ${JSON.stringify(env)}`);
  return command.message;
}

/** The variables that MinIO's image sets by default. */
const IMAGE = {
  MINIO_ACCESS_KEY_FILE: "access_key",
  MINIO_SECRET_KEY_FILE: "secret_key",
  MINIO_ROOT_USER_FILE: "access_key",
  MINIO_ROOT_PASSWORD_FILE: "secret_key",
  MINIO_KMS_SECRET_KEY_FILE: "kms_master_key",
  MINIO_UPDATE_MINISIGN_PUBKEY: "RWTx",
  MINIO_CONFIG_ENV_FILE: "config.env",
};
const KEY = "my-key:OSMM+vkKUTCvQs9YL/CVMIMt43HFhkUpqJxTmGl6rYw=";

describe("credentials in files", () => {
  test.each([
    ["MINIO_ROOT_USER_FILE", "MINIO_ROOT_PASSWORD_FILE"],
    ["MINIO_ACCESS_KEY_FILE", "MINIO_SECRET_KEY_FILE"],
    ["SHERD_ROOT_USER_FILE", "SHERD_ROOT_PASSWORD_FILE"],
    ["SHERD_ACCESS_KEY_FILE", "MINIO_SECRET_KEY_FILE"],
  ])("%s and %s, with line ends of every kind", (user, password) => {
    const files = { "/u": "anna\r\n", "/run/secrets/p": " anna-secret\n\n" };
    expect(options({ [user]: "/u", [password]: "p" }, files)).toMatchObject({
      rootUser: "anna",
      rootPassword: "anna-secret",
      rootIsDefault: false,
    });
  });

  test("the secret of the nodes", () => {
    const secret = "a-secret-of-the-nodes-that-is-long";
    const { clusterSecret } = options({ SHERD_CLUSTER_SECRET_FILE: "/s" }, { "/s": `${secret}\n` });
    expect(clusterSecret).toEqual([secret]);
  });

  test("the files that MinIO's image names by default count only if they exist", () => {
    expect(options(IMAGE)).toMatchObject({ rootIsDefault: true, kmsSecretKey: null, ignoredEnvironment: [] });
    const secrets = { access_key: "anna", secret_key: "anna-secret", kms_master_key: `${KEY}\n` };
    const files = Object.fromEntries(Object.entries(secrets).map(([name, text]) => [`/run/secrets/${name}`, text]));
    expect(options(IMAGE, files)).toMatchObject({ rootUser: "anna", rootPassword: "anna-secret", kmsSecretKey: KEY });
  });

  test("a file wins over its variable, and the file of variables over both, as in MinIO", () => {
    const env = { MINIO_ROOT_USER: "one", MINIO_ROOT_PASSWORD: "one-secret", MINIO_ROOT_USER_FILE: "/u" };
    expect(options(env, { "/u": "two" })).toMatchObject({ rootUser: "two", rootPassword: "one-secret" });
    const all = { ...env, MINIO_CONFIG_ENV_FILE: "/env" };
    expect(options(all, { "/u": "two", "/env": "MINIO_ROOT_USER=three" }).rootUser).toBe("three");
  });

  test.each([
    ["MINIO_ROOT_PASSWORD_FILE", "/gone", {}, "there is no file /gone"],
    ["MINIO_ROOT_PASSWORD_FILE", "pasword", {}, "there is no file pasword, nor /run/secrets/pasword"],
    ["MINIO_ROOT_PASSWORD_FILE", "/p", { "/p": " \n" }, "the file /p is empty"],
    ["MINIO_ROOT_PASSWORD_FILE", "/p", { "/p": { kind: "unreadable", why: "is a directory" } }, "/p is a directory"],
    ["MINIO_ROOT_PASSWORD_FILE", "/p", { "/p": "only-one-half" }, "set SHERD_ROOT_USER too"],
    ["MINIO_ROOT_USER_FILE", "/p", { "/p": "two\nlines" }, "control characters"],
    ["MINIO_KMS_SECRET_KEY_FILE", "/gone", {}, "there is no file /gone"],
    ["MINIO_CONFIG_ENV_FILE", "/gone", {}, "there is no file /gone"],
    ["MINIO_CONFIG_ENV_FILE", "/e", { "/e": "# to be written\n" }, "the file /e sets nothing"],
    [
      "MINIO_CONFIG_ENV_FILE",
      "/e",
      { "/e": "ROOT_USER=anna\nROOT_PASSWORD=anna-secret\n" },
      "the file /e sets nothing",
    ],
  ] as [string, string, Files, string][])("%s=%s is refused: %#", (name, path, files, words) => {
    expect(refusal({ [name]: path }, files)).toContain(words);
  });

  test("two different KMS keys are refused without showing one", () => {
    const said = refusal({ MINIO_KMS_SECRET_KEY: KEY, MINIO_KMS_SECRET_KEY_FILE: "/k" }, { "/k": "other:key" });
    expect(said).toContain("give different keys");
    expect(said).not.toContain("OSMM");
    expect(options({ MINIO_KMS_SECRET_KEY: KEY, MINIO_KMS_SECRET_KEY_FILE: "/k" }, { "/k": KEY }).kmsSecretKey).toBe(
      KEY,
    );
  });
});

describe("a file of variables", () => {
  test("as the operator writes it, drives and all", () => {
    const text = [
      'export MINIO_ARGS="/export{0...3}"',
      'export MINIO_VOLUMES="/other"',
      'export MINIO_PROMETHEUS_JOB_ID="minio-job"',
      'export MINIO_ROOT_PASSWORD="minio123"',
      'export MINIO_ROOT_USER="minio"',
      'export MINIO_SERVER_URL="https://minio.ns.svc.cluster.local:443"',
      'export MINIO_UPDATE="on"',
      "",
    ].join("\n");
    const argv = ["server", "--certs-dir", "/tmp/certs", "--console-address", ":9443"];
    expect(
      parse({ MINIO_CONFIG_ENV_FILE: "/tmp/minio/config.env" }, { "/tmp/minio/config.env": text }, argv),
    ).toMatchObject({
      name: "server",
      endpoints: ["/export{0...3}"],
      options: { rootUser: "minio", rootPassword: "minio123" },
    });
  });

  test("quotes, comments, blanks, line ends and signs in a value are read as MinIO reads them", () => {
    const text = "# a comment\r\n\r\n  export A='x y'  \r\nB=a=b#c\nC=\"it's\"\nD=\nE=\"\nexport\tF=1";
    expect(parseEnvironmentFile(text, "f")).toEqual({ A: "x y", B: "a=b#c", C: "it's", D: "", E: '"', F: "1" });
  });

  test.each([
    ["MINIO_ROOT_USER", "expected KEY=value"],
    ["MINIO_ROOT_USER = anna", "MINIO_ROOT_USER: spaces are not allowed"],
    ["MINIO_ROOT_USER= anna", "MINIO_ROOT_USER: spaces are not allowed"],
    ["set MINIO_ROOT_USER=anna", "not a variable name"],
    ['MINIO_ROOT_PASSWORD="anna-secret" # mine', "text after the closing quote"],
  ])("%s is refused by its line, without the value", (line, words) => {
    const said = refusal({ MINIO_CONFIG_ENV_FILE: "/e" }, { "/e": `# one\n${line}\n` });
    expect(said).toContain("line 2");
    expect(said).toContain(words);
    expect(said).not.toContain("anna");
  });
});

describe("credentials in variables", () => {
  test("the old names count only as a pair and without the new ones", () => {
    expect(options({ MINIO_ACCESS_KEY: "anna", MINIO_SECRET_KEY: "anna-secret" }).rootPassword).toBe("anna-secret");
    expect(refusal({ MINIO_ROOT_USER: "anna", MINIO_SECRET_KEY: "anna-secret" })).toContain("SHERD_ROOT_PASSWORD");
    expect(refusal({ MINIO_SECRET_KEY: "anna-secret" })).toContain("set SHERD_ROOT_USER too");
  });

  test("a name in small letters and a blank password are refused", () => {
    expect(refusal({ sherd_root_password: "anna-secret" })).toContain("upper case: SHERD_ROOT_PASSWORD");
    expect(refusal({ MINIO_ROOT_USER: "anna", MINIO_ROOT_PASSWORD: " ".repeat(9) })).toContain("more than whitespace");
  });

  test("an empty password does not select the default one", () => {
    expect(refusal({ MINIO_ROOT_USER: "", MINIO_ROOT_PASSWORD: "" })).toContain("is set and empty");
  });

  const ANNA = { MINIO_ROOT_USER: "anna", MINIO_ROOT_PASSWORD: "anna-secret" };

  test.each([
    "MINIO_ROOT_PASWORD",
    "MINIO_ROOTUSER",
    "MINIO_PASSWORD",
    "MINIO_USER",
    "MINIO_ACCESS_KEY_ID",
    "MINIO_SECRET_ACCESS_KEY",
    "minio_root_password",
  ])("%s stops the server only if root would have the default credentials", (name) => {
    const said = refusal({ [name]: "a-value" });
    expect(said).toStartWith(`${name} is not a setting`);
    expect(said).not.toContain("a-value");

    expect(options({ [name]: "a-value", ...ANNA }).ignoredEnvironment).toEqual([name]);
    expect(options({ [name]: "minioadmin" }).ignoredEnvironment).toEqual([name]);
  });

  test.each(["MINIO_USE_SSL", "MINIO_TLS_CERT", "MINIO_ROOT_PATH", "MINIO_LDAP_SERVER", "MINIO_KEY_PREFIX"])(
    "%s, which MinIO does not read, is ignored",
    (name) => {
      expect(options({ [name]: "a-value" }).ignoredEnvironment).toEqual([name]);
    },
  );

  test.each(["MINIO_ROOT_PASSWORD_FILE", "MINIO_SECRET_KEY_FILE", "MINIO_CONFIG_ENV_FILE"])(
    "the file of %s may be missing or empty if root has a password, and the variable is named then",
    (name) => {
      for (const files of [{}, { "/f": "\n" }] as Files[]) {
        const expected = { rootPassword: "anna-secret", ignoredEnvironment: [name] };
        expect(options({ [name]: "/f", ...ANNA }, files)).toMatchObject(expected);
      }
    },
  );

  test("the file of the master key may not be missing", () => {
    expect(refusal({ MINIO_KMS_SECRET_KEY_FILE: "/gone", ...ANNA })).toContain("there is no file /gone");
  });

  test("an application's lines in a file of variables need not be clear", () => {
    const text = 'DB_PASSWORD = x\nMINIO_BUCKET="files" # ours\nMINIO_SITE_NAME=rack';
    const expected = { siteName: "rack", ignoredEnvironment: ["MINIO_BUCKET"] };
    expect(options({ MINIO_CONFIG_ENV_FILE: "/e" }, { "/e": text })).toMatchObject(expected);
  });

  test.each([
    "MINIO_KMS_MASTER_KEY",
    "MINIO_KMS_SERVER",
    "MINIO_KMS_VAULT_APPROLE_ID",
    "MINIO_IDENTITY_PLUGIN_URL",
    "MINIO_IDENTITY_OPENID_CLIENT_SECRET_FILE",
    "MINIO_POLICY_PLUGIN_URL",
    "MINIO_POLICY_OPA_URL",
    "MINIO_ETCD_ENDPOINTS",
    "MINIO_CONFIG",
  ])("the server does not start with %s, a protection that it lacks", (name) => {
    const said = refusal({ [name]: "a-value", MINIO_ROOT_USER: "anna", MINIO_ROOT_PASSWORD: "anna-secret" });
    expect(said).toStartWith(name);
    expect(said).not.toContain("a-value");
  });

  test("a request to turn root off is not ignored", () => {
    for (const value of ["off", "false", "0", "disabled", "of"]) {
      expect(options({ MINIO_API_ROOT_ACCESS: value }).rootAccess).toBe(false);
    }
    expect(options({ MINIO_API_ROOT_ACCESS: "on" })).toMatchObject({ rootAccess: true, ignoredEnvironment: [] });
  });

  test("the server starts with secrets for other servers, container links and variables set twice by images", () => {
    const env = {
      MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_T1: "t",
      MINIO_AUDIT_WEBHOOK_CLIENT_KEY: "k",
      MINIO_TLS_SERVICE_HOST: "10.0.0.1",
      MINIO_TLS_PORT: "tcp://10.0.0.1:443",
      MINIO_TLS_PORT_443_TCP_ADDR: "10.0.0.1",
      MINIO_SERVER_ROOT_PASSWORD: "miniosecret",
      MINIO_USERNAME: "minio",
      MINIO_CONN_USER_TIMEOUT: "10m",
    };
    expect(options(env).ignoredEnvironment).toEqual([
      "MINIO_CONN_USER_TIMEOUT",
      "MINIO_SERVER_ROOT_PASSWORD",
      "MINIO_USERNAME",
    ]);
  });
});

test("an old name with SHERD_ does not silently lose to a current one with MINIO_", () => {
  const image = { MINIO_ROOT_USER: "minioadmin", MINIO_ROOT_PASSWORD: "minioadmin" };
  const own = { SHERD_ACCESS_KEY: "keeper", SHERD_SECRET_KEY: "keeper-secret" };
  expect(refusal({ ...image, ...own })).toContain("SHERD_ACCESS_KEY would be ignored");
});
