/** Settings to paste into common S3 clients. */

export interface Connection {
  readonly endpoint: string;
  readonly region: string;
  readonly bucket: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

const exported = (c: Connection): string => `export AWS_ACCESS_KEY_ID='${c.accessKeyId}'
export AWS_SECRET_ACCESS_KEY='${c.secretAccessKey}'
export AWS_DEFAULT_REGION=${c.region}`;

/** The name of a client → its settings. */
export const CLIENT_SETTINGS: Readonly<Record<string, (connection: Connection) => string>> = {
  "AWS CLI": (c) => `${exported(c)}
export AWS_ENDPOINT_URL=${c.endpoint}
aws s3 ls s3://${c.bucket}`,
  mc: (c) => `mc alias set sherd ${c.endpoint} '${c.accessKeyId}' '${c.secretAccessKey}'
mc ls sherd/${c.bucket}`,
  rclone: (c) => `[sherd]
type = s3
provider = Minio
endpoint = ${c.endpoint}
region = ${c.region}
access_key_id = ${c.accessKeyId}
secret_access_key = ${c.secretAccessKey}
no_check_bucket = true`,
  boto3: (c) => `import boto3

s3 = boto3.client(
    "s3",
    endpoint_url="${c.endpoint}",
    region_name="${c.region}",
    aws_access_key_id="${c.accessKeyId}",
    aws_secret_access_key="${c.secretAccessKey}",
)
print(s3.list_objects_v2(Bucket="${c.bucket}"))`,
  JavaScript: (c) => `import { ListObjectsV2Command, S3Client } from "@aws-sdk/client-s3";

const s3 = new S3Client({
  endpoint: "${c.endpoint}",
  region: "${c.region}",
  forcePathStyle: true,
  credentials: {
    accessKeyId: "${c.accessKeyId}",
    secretAccessKey: "${c.secretAccessKey}",
  },
});
console.log(await s3.send(new ListObjectsV2Command({ Bucket: "${c.bucket}" })));`,
  restic: (c) => `${exported(c)}
restic -r s3:${c.endpoint}/${c.bucket} init`,
};
