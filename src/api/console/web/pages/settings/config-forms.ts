/**
 * The forms of the server's configuration: for each sub-system, the few fields that most people need, and the advanced
 * ones. Keys that the server only stores for MinIO have no field. Pure.
 */

export interface ConfigField {
  readonly key: string;
  readonly label: string;
  /** Default: a line of text. */
  readonly kind?: "secret" | "switch";
  /** Pairs of a value and its text. The first is what the server does without a value. */
  readonly choices?: readonly (readonly [string, string])[];
  readonly isRequired?: boolean;
  /** The placeholder: an example, or in an optional field the default. */
  readonly example?: string;
  readonly hint?: string;
  /** A key without a field, which is "on" while this field has a value. */
  readonly turnsOn?: string;
}

export interface ConfigForm {
  readonly title: string;
  readonly note?: string;
  /** Whether there can be several, each with a name. */
  readonly isNamed: boolean;
  /** The first is the address. */
  readonly fields: readonly ConfigField[];
  readonly advanced: readonly ConfigField[];
}

function required(key: string, label: string, example: string, hint?: string): ConfigField {
  return { key, label, example, isRequired: true, ...(hint === undefined ? {} : { hint }) };
}

function toggle(key: string, label: string): ConfigField {
  return { key, label, kind: "switch" };
}

function clientCertificate(certificateKey: string, privateKey: string): ConfigField[] {
  return [
    { key: certificateKey, label: "Client certificate", hint: "The path of a PEM file on every node." },
    { key: privateKey, label: "Key of the client certificate", hint: "The path of a PEM file on every node." },
  ];
}

const USER: ConfigField = { key: "username", label: "User name" };
const PASSWORD: ConfigField = { key: "password", label: "Password", kind: "secret" };
const TLS = toggle("tls", "Use TLS");
const SKIP_VERIFY = toggle("tls_skip_verify", "Accept any certificate (not safe)");
const TABLE = required("table", "Table", "events", "It is created if it is missing.");
const FORMAT: ConfigField = {
  key: "format",
  label: "Keep",
  choices: [
    ["namespace", "The latest event of each file"],
    ["access", "Every event"],
  ],
};

const KAFKA: readonly ConfigField[] = [
  required("brokers", "Brokers", "kafka1:9092,kafka2:9092"),
  required("topic", "Topic", "events"),
  { key: "sasl_username", label: "User name", turnsOn: "sasl" },
  { ...PASSWORD, key: "sasl_password" },
  TLS,
];
const KAFKA_ADVANCED: readonly ConfigField[] = [
  {
    key: "sasl_mechanism",
    label: "SASL mechanism",
    choices: [
      ["plain", "PLAIN"],
      ["sha256", "SCRAM-SHA-256"],
      ["sha512", "SCRAM-SHA-512"],
    ],
  },
  ...clientCertificate("client_tls_cert", "client_tls_key"),
  SKIP_VERIFY,
];

const QUEUE: readonly ConfigField[] = [
  { key: "queue_size", label: "Entries that may wait", example: "100000", hint: "On each node." },
  { key: "queue_dir", label: "Directory for waiting entries", hint: "On each node. They then survive a restart." },
];
const LOG_WEBHOOK = {
  isNamed: true,
  fields: [
    required("endpoint", "URL", "https://logs.example.com/sherd"),
    { key: "auth_token", label: "Authorization header", kind: "secret", hint: "Its whole value: Bearer abc123." },
  ],
  advanced: [
    { key: "batch_size", label: "Entries in one request", example: "1", hint: "Use 100 or more on a busy store." },
    ...QUEUE,
    { key: "max_retry", label: "Retries", example: "0", hint: "Then entries are dropped. 0: no limit." },
    { key: "retry_interval", label: "Pause between retries", example: "3s" },
    { key: "http_timeout", label: "Timeout", example: "5s" },
    { key: "proxy", label: "URL of a proxy" },
    ...clientCertificate("client_cert", "client_key"),
  ],
} as const;

/** By sub-system, in the order in which they are offered. */
export const CONFIG_FORMS: Readonly<Record<string, ConfigForm>> = {
  notify_webhook: {
    title: "Webhook",
    isNamed: true,
    fields: [
      required("endpoint", "URL", "https://app.example.com/events", "Each event is sent there as a POST request."),
      { key: "auth_token", label: "Token", kind: "secret", hint: "It is sent as a bearer token." },
    ],
    advanced: clientCertificate("client_cert", "client_key"),
  },
  notify_kafka: {
    title: "Kafka",
    isNamed: true,
    fields: KAFKA,
    advanced: [
      {
        key: "compression_codec",
        label: "Compression",
        choices: ["none", "gzip", "snappy", "lz4", "zstd"].map((codec) => [codec, codec]),
      },
      ...KAFKA_ADVANCED,
    ],
  },
  notify_amqp: {
    title: "AMQP (RabbitMQ)",
    isNamed: true,
    fields: [
      required("url", "URL", "amqp://user:password@rabbit:5672", "Use amqps:// for TLS."),
      { key: "exchange", label: "Exchange", hint: "Empty: the default exchange." },
      { key: "routing_key", label: "Routing key", hint: "For the default exchange, the name of a queue." },
    ],
    advanced: [
      { key: "exchange_type", label: "Type of the exchange", hint: "Such as fanout. Empty: it must exist." },
      {
        key: "delivery_mode",
        label: "Messages are",
        choices: [
          ["2", "Persistent"],
          ["1", "Transient"],
        ],
      },
      toggle("durable", "The exchange is durable"),
      toggle("auto_deleted", "The exchange is deleted when unused"),
      toggle("internal", "The exchange is internal"),
      toggle("mandatory", "Retry while no queue is bound"),
    ],
  },
  notify_mqtt: {
    title: "MQTT",
    isNamed: true,
    fields: [
      required("broker", "Broker", "tcp://mqtt:1883", "Use ssl:// for TLS, and ws:// or wss:// for WebSockets."),
      required("topic", "Topic", "sherd/events"),
      USER,
      PASSWORD,
    ],
    advanced: [
      {
        key: "qos",
        label: "Quality of service",
        choices: [
          ["1", "1: at least once"],
          ["2", "2: exactly once"],
        ],
      },
    ],
  },
  notify_nats: {
    title: "NATS",
    isNamed: true,
    fields: [
      required("address", "Address", "nats:4222"),
      required("subject", "Subject", "events"),
      USER,
      PASSWORD,
      toggle("jetstream", "Wait until JetStream has stored each event"),
    ],
    advanced: [
      { key: "token", label: "Token", kind: "secret", hint: "In place of user name and password." },
      { key: "cert_authority", label: "Certificate authority", hint: "The path of a PEM file on every node." },
      ...clientCertificate("client_cert", "client_key"),
      TLS,
      SKIP_VERIFY,
    ],
  },
  notify_redis: {
    title: "Redis",
    isNamed: true,
    fields: [
      required("address", "Address", "redis:6379", "Begin it with rediss:// for TLS."),
      required("key", "Key", "events"),
      FORMAT,
      { ...USER, key: "user", example: "default" },
      PASSWORD,
    ],
    advanced: [],
  },
  notify_postgres: {
    title: "PostgreSQL",
    isNamed: true,
    fields: [
      {
        ...required("connection_string", "Connection string", "host=db user=sherd password=… dbname=events"),
        kind: "secret",
        hint: "Add sslmode=disable if the database has no TLS.",
      },
      TABLE,
      FORMAT,
    ],
    advanced: [],
  },
  notify_mysql: {
    title: "MySQL",
    isNamed: true,
    fields: [
      {
        ...required("dsn_string", "Connection string", "user:password@tcp(db:3306)/events"),
        kind: "secret",
        hint: "Add ?tls=true for TLS.",
      },
      TABLE,
      FORMAT,
    ],
    advanced: [],
  },
  notify_elasticsearch: {
    title: "Elasticsearch",
    isNamed: true,
    fields: [
      required("url", "URL", "https://search.example.com:9200"),
      required("index", "Index", "events", "It is created if it is missing."),
      FORMAT,
      USER,
      PASSWORD,
    ],
    advanced: [],
  },
  audit_webhook: { ...LOG_WEBHOOK, title: "Audit webhook" },
  audit_kafka: { title: "Audit to Kafka", isNamed: true, fields: KAFKA, advanced: [...QUEUE, ...KAFKA_ADVANCED] },
  logger_webhook: { ...LOG_WEBHOOK, title: "Log webhook" },
  identity_openid: {
    title: "OpenID Connect",
    isNamed: true,
    fields: [
      required("config_url", "Discovery URL", "https://login.example.com/.well-known/openid-configuration"),
      required("client_id", "Client ID", "sherd"),
      { key: "client_secret", label: "Client secret", kind: "secret", hint: "Without it, only programs can sign in." },
      {
        key: "role_policy",
        label: "Policies for everyone who signs in",
        hint: "Such as readonly. If empty, the “policy” claim of each person's token names the policies.",
      },
      { key: "display_name", label: "Name on the sign-in page" },
    ],
    advanced: [
      { key: "scopes", label: "Scopes", example: "profile,email" },
      { key: "claim_name", label: "Claim that names the policies", example: "policy" },
      { key: "claim_prefix", label: "Prefix of that claim" },
      { key: "redirect_uri", label: "Fixed redirect URI", hint: "Empty: it follows the address of the console." },
      toggle("redirect_uri_dynamic", "Ignore the fixed redirect URI"),
      toggle("claim_userinfo", "Also read claims from the UserInfo endpoint"),
    ],
  },
  identity_ldap: {
    title: "LDAP",
    isNamed: false,
    fields: [
      required("server_addr", "Server", "ldap.example.com:636", "With TLS. For StartTLS or none, see Advanced."),
      required("lookup_bind_dn", "Lookup account", "cn=lookup,dc=example,dc=com", "It only needs to read."),
      { ...PASSWORD, key: "lookup_bind_password", label: "Password of the lookup account" },
      required("user_dn_search_base_dn", "Where the users are", "ou=people,dc=example,dc=com"),
      required("user_dn_search_filter", "Filter for a user", "(uid=%s)", "%s is the name that the person types."),
    ],
    advanced: [
      { key: "group_search_base_dn", label: "Where the groups are", hint: "Such as ou=groups,dc=example,dc=com." },
      { key: "group_search_filter", label: "Filter for a user's groups", hint: "Such as (member=%d). %d is the DN." },
      toggle("server_starttls", "Use StartTLS"),
      toggle("server_insecure", "Use no TLS (passwords can be read on the network)"),
      SKIP_VERIFY,
    ],
  },
  identity_tls: {
    title: "Client certificates",
    note: "A client whose certificate a trusted CA has signed gets temporary keys, with the policy that its CN names.",
    isNamed: false,
    fields: [],
    advanced: [],
  },
  browser: {
    title: "Security headers",
    isNamed: false,
    fields: [
      { key: "hsts_seconds", label: "HSTS, in seconds", hint: "Browsers use only https for this long. 0: off." },
      toggle("hsts_include_subdomains", "HSTS includes subdomains"),
      toggle("hsts_preload", "HSTS may be preloaded"),
    ],
    advanced: [
      { key: "csp_policy", label: "Content security policy", hint: "Empty: the console's own, which is strict." },
      { key: "referrer_policy", label: "Referrer policy", hint: "Empty: the console's own." },
    ],
  },
};
