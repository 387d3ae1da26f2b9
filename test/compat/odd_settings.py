"""Settings of a bucket and policies of users that are odd, but that sherd may accept. `both-ways.py settings` uses them.

BUCKET stands for the name of the bucket, and TARGET for the ARN of its remote target.
"""
import json

DAYS = "<Expiration><Days>3</Days></Expiration>"
OBJECTS = "arn:aws:s3:::BUCKET/*"


def lifecycle(actions, scope="<Filter/>", status="Enabled"):
    return "lifecycle", f"<LifecycleConfiguration><Rule><Status>{status}</Status>{scope}{actions}</Rule></LifecycleConfiguration>"


def noncurrent(content):
    return lifecycle(f"<NoncurrentVersionExpiration>{content}</NoncurrentVersionExpiration>")


def encryption(default, more=""):
    rule = f"<Rule><ApplyServerSideEncryptionByDefault>{default}</ApplyServerSideEncryptionByDefault>{more}</Rule>"
    return "encryption", f"<ServerSideEncryptionConfiguration>{rule}</ServerSideEncryptionConfiguration>"


def notification(event="s3:ObjectCreated:*", prefix="a", times=1):
    scope = f"<Filter><S3Key><FilterRule><Name>Prefix</Name><Value>{prefix}</Value></FilterRule></S3Key></Filter>"
    queue = f"<QueueConfiguration>{scope}<Event>{event}</Event><Queue>arn:minio:sqs::HOOK:webhook</Queue></QueueConfiguration>"
    return "notification", f"<NotificationConfiguration>{queue * times}</NotificationConfiguration>"


def replication(destination="<Bucket>TARGET</Bucket>", more="", role=""):
    rule = f"<Rule><Status>Enabled</Status>{more}<Destination>{destination}</Destination></Rule>"
    return "replication", f"<ReplicationConfiguration><Role>{role}</Role>{rule}</ReplicationConfiguration>"


def versioning(status, more):
    return "versioning", f"<VersioningConfiguration><Status>{status}</Status>{more}</VersioningConfiguration>"


def tagging(key):
    return "tagging", f"<Tagging><TagSet><Tag><Key>{key}</Key><Value/></Tag></TagSet></Tagging>"


def statement(**changes):
    return {"Effect": "Allow", "Principal": "*", "Action": ["s3:GetObject"], "Resource": [OBJECTS], **changes}


def document(statements, **more):
    return json.dumps({"Version": "2012-10-17", "Statement": statements, **more})


def policy(**changes):
    return "policy", document([statement(**changes)])


CONDITIONS = [
    {}, {"StringEquals": {}},
    *[{operator: {key: value}} for operator, key, value in [
        ("StringLike", "aws:Referer", "a*"), ("StringLike", "aws:referer", "a"), ("StringEquals", "aws:Referer", ["a", "a"]),
        ("StringEquals", "aws:Referer", 1), ("StringEquals", "aws:Referer", ""), ("StringEquals", "aws:SourceIp", "a"),
        ("ForAnyValue:StringEquals", "aws:Referer", "a"), ("ForAllValues:StringNotLike", "aws:Referer", "a"),
        ("StringNotEqualsIgnoreCase", "aws:Referer", "a"), ("BinaryEquals", "aws:Referer", "!"),
        ("IpAddress", "aws:SourceIp", "10.0.0.1"), ("NotIpAddress", "aws:SourceIp", ["10.0.0.1/8", "::1/128"]),
        ("IpAddress", "aws:SourceIp", "::1"), ("IpAddress", "aws:Referer", "10.0.0.0/8"),
        ("Bool", "aws:Referer", "true"), ("Bool", "aws:SecureTransport", False), ("Bool", "aws:SecureTransport", "false"),
        ("BoolIfExists", "aws:SecureTransport", "false"), ("Null", "aws:SourceIp", True), ("Null", "aws:SourceIp", ["true", "false"]),
        ("NumericEquals", "aws:SourceIp", 1), ("NumericEquals", "aws:SourceIp", 1.5), ("NumericEquals", "aws:SourceIp", [1, 2]),
        ("DateLessThan", "aws:SourceIp", "2040-01-01"), ("DateLessThan", "aws:SourceIp", "2040-01-01T00:00:00Z"),
        ("DateLessThan", "aws:SourceIp", "2040-02-30T00:00:00Z"), ("StringNotEquals", "aws:PrincipalArn", "a"),
    ]],
]

OF_BUCKETS = [
    *[lifecycle(f"<Expiration><Date>{date}</Date></Expiration>")
      for date in ("2090-01-01", "2090-01-01T02:00:00+02:00", "2090-01-01T00:00:00+00:00", " 2090-02-30T00:00:00.0001Z ")],
    lifecycle(DAYS, status=" Disabled "),
    lifecycle(DAYS, "<Filter><Prefix>other</Prefix></Filter><Filter><Prefix/></Filter>"),
    lifecycle(DAYS, "<Filter><And><Prefix>other</Prefix><Prefix/></And></Filter>"),
    lifecycle(DAYS, "<Filter><Tag><Key>a</Key><Value/><Other/></Tag></Filter>"),
    lifecycle(DAYS, "<Filter><And/><Tag/><Prefix>other</Prefix></Filter>"),
    lifecycle(DAYS, "<Prefix>other</Prefix><Filter/>"),
    lifecycle(DAYS + "<DelMarkerExpiration/><Other/>", ""),
    lifecycle("<Expiration><Days> +3 </Days><Other/></Expiration>"),
    lifecycle("<Expiration><ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker></Expiration>"),
    lifecycle("<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>"),
    noncurrent("<NoncurrentDays>0</NoncurrentDays><NewerNoncurrentVersions>2</NewerNoncurrentVersions>"),
    noncurrent("<NewerNoncurrentVersions>9</NewerNoncurrentVersions><MaxNoncurrentVersions>1</MaxNoncurrentVersions>"),

    encryption("<SSEAlgorithm>aws:kms</SSEAlgorithm>", "<BucketKeyEnabled>true</BucketKeyEnabled>"),
    encryption("<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID> arn:aws:kms:my-key </KMSMasterKeyID>"),
    encryption("<SSEAlgorithm>AES256</SSEAlgorithm>", "<BlockedEncryptionTypes><EncryptionType>NONE</EncryptionType></BlockedEncryptionTypes>"),

    notification(), notification(times=2), notification(prefix="a\\b"), notification(prefix="../a"),
    *[notification(f"s3:{event}") for event in ("ObjectRemoved:NoOP", "BucketCreated:*", "Scanner:LargeVersions",
                                                "LifecycleDelMarkerExpiration:Delete", "ObjectAccessed:Attributes")],

    replication(more="<Priority/><Other>a</Other><Filter><And/><Tag/></Filter>"),
    replication("<Bucket> TARGET </Bucket>"),
    replication("<Bucket>TARGET</Bucket><StorageClass>GLACIER</StorageClass>"),
    replication("<Bucket>plain</Bucket>", role="TARGET"),
    replication(more="<SourceSelectionCriteria><ReplicaModifications><Status>a</Status></ReplicaModifications></SourceSelectionCriteria>"),

    versioning("Suspended", "<ExcludedPrefixes><Prefix>a</Prefix></ExcludedPrefixes><ExcludeFolders>true</ExcludeFolders>"),
    versioning("Enabled", "<ExcludedPrefixes><Prefix>*</Prefix></ExcludedPrefixes>"),
    ("object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
                    "<Mode>GOVERNANCE</Mode><Years>100</Years></DefaultRetention></Rule></ObjectLockConfiguration>"),
    tagging("+-=._:/@ a"), tagging("ünï"), tagging("a" * 128),

    policy(), policy(Sid=1), policy(Comment="a"), policy(Principal={"AWS": "**"}), policy(Principal={"AWS": ["a", "a"]}),
    ("policy", document(statement())), ("policy", document([statement()], Id=1)), ("policy", document([statement()], Comment="a")),
    ("policy", "\ufeff" + document([statement()])), ("policy", document([statement(), statement()])),
    *[policy(Action=action, Resource=f"arn:aws:s3:::{resource}")
      for action in ("s3:*", "s3:GetObject", "s3:ListBucket")
      for resource in ("BUCKET", "BUCKET*", "*", "o*x", "BUCKET/", "BUCKET/${aws:username}")],
    policy(Action=[f"s3:{name}" for name in "AbortMultipartUpload DeleteObjectVersion GetObjectAttributes GetObjectVersionTagging "
                   "ListMultipartUploadParts PutObjectLegalHold PutObjectRetention PutObjectVersionTagging".split()],
           Condition={"StringLike": {"aws:Referer": "a"}}),
    policy(Action="s3:ListBucket", Resource="arn:aws:s3:::BUCKET", Condition={"NumericLessThan": {"s3:max-keys": "10"}}),
    *[policy(Condition=condition) for condition in CONDITIONS],
]

KEYS = """aws:UserAgent aws:CurrentTime aws:EpochTime aws:principaltype aws:userid aws:username aws:groups s3:prefix s3:delimiter
    s3:versionid s3:LocationConstraint s3:signatureversion s3:signatureAge s3:authType s3:x-amz-metadata-directive
    s3:x-amz-server-side-encryption-aws-kms-key-id s3:object-lock-mode s3:object-lock-legal-hold s3:RequestObjectTagKeys
    s3:ExistingObjectTag/a s3:RequestObjectTag/a jwt:sub jwt:groups jwt:preferred_username jwt:given_name jwt:other ldap:user
    ldap:groups sts:DurationSeconds svc:DurationSeconds s3:x-amz-acl s3:TlsVersion s3:x-amz-storage-class s3:x-amz-copy-source
    s3:x-amz-server-side-encryption s3:x-amz-content-sha256 s3:max-keys s3:object-lock-retain-until-date""".split()
DENY = {"Effect": "Deny", "Action": ["s3:GetObject"], "Resource": ["arn:aws:s3:::a/*"]}
OF_USERS = [
    document(DENY),
    document([{"Effect": "Deny", "Action": ["s3:GetObject"], "NotResource": ["arn:aws:s3:::a/*"]}]),
    *[document([{**DENY, **changes}]) for changes in [
        {}, {"Resource": "*"}, {"Sid": 1},
        *[{"Condition": condition} for condition in CONDITIONS],
        *[{"Condition": {"StringEquals": {key: "a"}}} for key in KEYS],
    ]],
]
