/** Options for encryption and compression (docs/reference/s3.md §4.14). They are part of the table in `options.ts`. */
import { row } from "./option-row.ts";
import { anyText, onOff, optionalText, wordList } from "./option-values.ts";

const text = (env: string, value: string, help: string) =>
  row({ flag: null, env, schema: optionalText, fallback: "", value, help });

export const PROTECTION_OPTIONS = {
  kmsSecretKey: row({
    flag: null,
    env: "KMS_SECRET_KEY",
    schema: optionalText,
    fallback: "",
    value: "NAME:BASE64",
    help:
      "master key that encrypts objects, identities and settings: a name and 32 bytes in base64; " +
      "if you list several keys, separated by commas, the first key encrypts new data",
    secret: true,
  }),
  acceptKeyLoss: row({
    flag: "accept-key-loss",
    env: "ACCEPT_KEY_LOSS",
    isOurs: true,
    schema: onOff,
    fallback: "off",
    value: null,
    help:
      "for one start: continue without a lost master key, " +
      "and set aside the users and settings that the lost key encrypted",
  }),
  kmsAutoEncryption: row({
    flag: null,
    env: "KMS_AUTO_ENCRYPTION",
    schema: onOff,
    fallback: "off",
    ifInvalid: "off",
    value: "on|off",
    help: "encrypt new objects with SSE-S3 unless the request specifies its own encryption",
  }),
  compressionEnable: row({
    flag: null,
    env: "COMPRESSION_ENABLE",
    aliases: ["MINIO_COMPRESS_ENABLE", "MINIO_COMPRESS", "MINIO_COMPRESSION"],
    schema: onOff,
    fallback: "off",
    ifInvalid: "off",
    value: "on|off",
    help: "compress new objects that match by extension or content type",
  }),
  compressionExtensions: row({
    flag: null,
    env: "COMPRESSION_EXTENSIONS",
    aliases: ["MINIO_COMPRESS_EXTENSIONS"],
    schema: wordList,
    fallback: ".txt,.log,.csv,.json,.tar,.xml,.bin",
    value: "EXT,…",
    help: "extensions of objects to compress; * for all",
  }),
  compressionTypes: row({
    flag: null,
    env: "COMPRESSION_MIME_TYPES",
    aliases: ["MINIO_COMPRESS_MIME_TYPES", "MINIO_COMPRESS_MIMETYPES"],
    schema: wordList,
    fallback: "text/*,application/json,application/xml,binary/octet-stream",
    value: "TYPE,…",
    help: "content types of objects to compress; * for all",
  }),
  compressionEncrypted: row({
    flag: null,
    env: "COMPRESSION_ALLOW_ENCRYPTION",
    aliases: ["MINIO_COMPRESS_ALLOW_ENCRYPTION"],
    schema: onOff,
    fallback: "off",
    ifInvalid: "off",
    value: "on|off",
    help: "also compress encrypted objects; their size then reveals something about their content",
  }),
  kesEndpoint: text("KMS_KES_ENDPOINT", "URL,…", "KES servers that hold the master keys"),
  kesKeyName: text("KMS_KES_KEY_NAME", "NAME", "name of the default master key in KES"),
  kesApiKey: row({
    flag: null,
    env: "KMS_KES_API_KEY",
    schema: optionalText,
    fallback: "",
    value: "kes:v1:…",
    help: "API key for KES, instead of a client certificate",
    secret: true,
  }),
  kesCertFile: text("KMS_KES_CERT_FILE", "FILE", "client certificate for KES"),
  kesKeyFile: text("KMS_KES_KEY_FILE", "FILE", "private key of the client certificate for KES"),
  kesKeyPassword: row({
    flag: null,
    env: "KMS_KES_KEY_PASSWORD",
    schema: optionalText,
    fallback: "",
    value: "SECRET",
    help: "passphrase for the KES client's private key, if it is encrypted",
    secret: true,
  }),
  kesCaPath: row({
    flag: null,
    env: "KMS_KES_CAPATH",
    aliases: ["MINIO_KMS_KES_CA_PATH"],
    schema: optionalText,
    fallback: "",
    value: "FILE",
    help: "CA certificates for KES servers, in addition to the system's and `certs/CAs`",
  }),
  vaultEndpoint: text("KMS_VAULT_ENDPOINT", "URL", "HashiCorp Vault whose Transit engine keeps the master keys"),
  vaultToken: row({
    flag: null,
    env: "KMS_VAULT_TOKEN",
    schema: optionalText,
    fallback: "",
    value: "TOKEN",
    help: "token for Vault",
    secret: true,
  }),
  vaultKeyName: text("KMS_VAULT_KEY_NAME", "NAME", "name of the default master key in Vault"),
  vaultMount: row({
    flag: null,
    env: "KMS_VAULT_MOUNT",
    schema: anyText,
    fallback: "transit",
    value: "PATH",
    help: "where Vault's Transit engine is mounted",
  }),
  vaultCaPath: text(
    "KMS_VAULT_CAPATH",
    "FILE",
    "CA certificates for Vault, in addition to the system's and `certs/CAs`",
  ),
} as const;
