/** The definitions that `mc batch generate` prints. */
import type { JobType } from "./definition.ts";

const ENDING = `# notify:                       # one POST when the job has ended
#   endpoint: https://hooks.example.com/batch
#   token: Bearer TOKEN
# retry:                        # for each key that fails for a temporary reason
#   attempts: 3
#   delay: 500ms`;

const FLAGS = `  flags:
    filter:                       # a version must meet all conditions
      # newerThan: 7d
      # olderThan: 12h
      # createdAfter: 2024-01-01T00:00:00Z
      # createdBefore: 2025-01-01T00:00:00Z
      # tags: [{key: project, value: "alpha*"}]             # any of these
      # metadata: [{key: content-type, value: "image/*"}]   # any of these`;

export const TEMPLATES: Readonly<Record<JobType, string>> = {
  expire: `expire:
  apiVersion: v1
  bucket: BUCKET
  prefix: "PREFIX"                # optional; may be a list
  rules:                          # the first rule that matches a key's latest version applies
    - type: object                # or "deleted": the latest version is a delete marker
      olderThan: 30d
      # name: "logs/*.gz"         # matches the whole key
      # createdBefore: 2025-01-01T00:00:00Z
      # tags: [{key: project, value: "alpha*"}]             # all of these
      # metadata: [{key: content-type, value: "image/*"}]   # all of these
      # size: {greaterThan: 1MiB, lessThan: 1GiB}
      purge:
        retainVersions: 1         # the newest versions to keep; 0 removes all of them permanently
${ENDING.replace(/^/gm, "  ")}
`,
  keyrotate: `keyrotate:
  apiVersion: v1
  bucket: BUCKET
  prefix: "PREFIX"                # optional; may be a list
  encryption:
    type: sse-kms                 # SSE-KMS and SSE-S3 versions; each version keeps its kind
    # key: KEY-NAME               # for SSE-KMS versions; without it, they get the default key
    # context: BASE64-OF-JSON     # for SSE-KMS versions; without it, they keep their context
${FLAGS}
      # kmskey: OLD-KEY-NAME
${ENDING.replace(/^/gm, "    ")}
`,
  replicate: `replicate:
  apiVersion: v1
  source:                         # to pull instead, move endpoint and credentials here
    type: minio                   # "minio" (also for sherd) keeps all versions, "s3" copies the latest
    bucket: BUCKET
    prefix: "PREFIX"              # optional; may be a list
  target:
    type: minio
    bucket: BUCKET
    prefix: ""                    # put before each key
    endpoint: https://HOST:9000
    credentials:
      accessKey: ACCESS-KEY
      secretKey: SECRET-KEY
${FLAGS}
${ENDING.replace(/^/gm, "    ")}
`,
};
