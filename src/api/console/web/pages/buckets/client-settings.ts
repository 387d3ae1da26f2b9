/** Settings to paste into common S3 clients. Pure. */

export interface Connection {
  readonly endpoint: string;
  readonly region: string;
  readonly bucket: string;
  /** The folder to list: "", or with a slash at its end. */
  readonly folder: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

/** A string in Python, JavaScript, Go, Java and YAML. People choose secrets and folders, so they can have any sign. */
const literal = (text: string): string => JSON.stringify(text);

/** One word of a shell. */
function word(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}

/** The name under which a client keeps the key. Plain "sherd" would replace the alias that the guides give to root. */
function aliasOf(c: Connection): string {
  return `sherd-${c.bucket.replaceAll(/[^\w-]/g, "_")}`;
}

function credentialsOf(c: Connection): [name: string, value: string][] {
  return [
    ["AWS_ACCESS_KEY_ID", c.accessKeyId],
    ["AWS_SECRET_ACCESS_KEY", c.secretAccessKey],
    ["AWS_DEFAULT_REGION", c.region],
  ];
}

/** Returns the environment variables for an SDK. Some SDKs read AWS_REGION, and others AWS_DEFAULT_REGION. */
function variablesOf(c: Connection): [name: string, value: string][] {
  return [...credentialsOf(c), ["AWS_REGION", c.region], ["AWS_ENDPOINT_URL", c.endpoint], ["S3_BUCKET", c.bucket]];
}

function exported(c: Connection): string {
  return credentialsOf(c)
    .map(([name, value]) => `export ${name}=${word(value)}`)
    .join("\n");
}

function kubernetesSecret(c: Connection): string {
  const data = variablesOf(c).map(([name, value]) => `  ${name}: ${literal(value)}`);
  return `# Give it to a container with envFrom and secretRef.
apiVersion: v1
kind: Secret
metadata:
  name: s3-${c.bucket.toLowerCase()}
stringData:
${data.join("\n")}`;
}

const go = (c: Connection): string => `package main

import (
	"context"
	"fmt"
	"log"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

func main() {
	client := s3.New(s3.Options{
		BaseEndpoint: aws.String(${literal(c.endpoint)}),
		Region:       ${literal(c.region)},
		UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(
			${literal(c.accessKeyId)}, ${literal(c.secretAccessKey)}, ""),
	})
	page, err := client.ListObjectsV2(context.Background(), &s3.ListObjectsV2Input{
		Bucket: aws.String(${literal(c.bucket)}),
		Prefix: aws.String(${literal(c.folder)}),
	})
	if err != nil {
		log.Fatal(err)
	}
	for _, object := range page.Contents {
		fmt.Println(*object.Key)
	}
}`;

const java = (c: Connection): string => `import java.net.URI;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.auth.credentials.StaticCredentialsProvider;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.s3.S3Client;

public class Main {
    public static void main(String[] args) {
        S3Client s3 = S3Client.builder()
            .endpointOverride(URI.create(${literal(c.endpoint)}))
            .region(Region.of(${literal(c.region)}))
            .forcePathStyle(true)
            .credentialsProvider(StaticCredentialsProvider.create(AwsBasicCredentials.create(
                ${literal(c.accessKeyId)}, ${literal(c.secretAccessKey)})))
            .build();
        s3.listObjectsV2(list -> list.bucket(${literal(c.bucket)}).prefix(${literal(c.folder)}))
            .contents()
            .forEach(object -> System.out.println(object.key()));
    }
}`;

/** The name of a client → its settings. */
export const CLIENT_SETTINGS: Readonly<Record<string, (connection: Connection) => string>> = {
  "AWS CLI": (c) => `${exported(c)}
export AWS_ENDPOINT_URL=${word(c.endpoint)}
aws s3 ls ${word(`s3://${c.bucket}/${c.folder}`)}`,
  mc: (c) => `mc alias set ${aliasOf(c)} ${word(c.endpoint)} ${word(c.accessKeyId)} ${word(c.secretAccessKey)}
mc ls ${word(`${aliasOf(c)}/${c.bucket}/${c.folder}`)}`,
  rclone: (c) => `[${aliasOf(c)}]
type = s3
provider = Minio
endpoint = ${c.endpoint}
region = ${c.region}
access_key_id = ${c.accessKeyId}
secret_access_key = ${c.secretAccessKey}
no_check_bucket = true`,
  restic: (c) => `${exported(c)}
restic -r ${word(`s3:${c.endpoint}/${c.bucket}/${c.folder}`.slice(0, -1))} init`,
  ".env": (c) =>
    variablesOf(c)
      .map(([name, value]) => `${name}=${word(value)}`)
      .join("\n"),
  "Kubernetes Secret": kubernetesSecret,
  boto3: (c) => `import boto3

s3 = boto3.client(
    "s3",
    endpoint_url=${literal(c.endpoint)},
    region_name=${literal(c.region)},
    aws_access_key_id=${literal(c.accessKeyId)},
    aws_secret_access_key=${literal(c.secretAccessKey)},
)
print(s3.list_objects_v2(Bucket=${literal(c.bucket)}, Prefix=${literal(c.folder)}))`,
  JavaScript: (c) => `import { ListObjectsV2Command, S3Client } from "@aws-sdk/client-s3";

const s3 = new S3Client({
  endpoint: ${literal(c.endpoint)},
  region: ${literal(c.region)},
  forcePathStyle: true,
  credentials: {
    accessKeyId: ${literal(c.accessKeyId)},
    secretAccessKey: ${literal(c.secretAccessKey)},
  },
});
console.log(await s3.send(new ListObjectsV2Command({ Bucket: ${literal(c.bucket)}, Prefix: ${literal(c.folder)} })));`,
  Go: go,
  Java: java,
};
