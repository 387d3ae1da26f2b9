#!/usr/bin/env python3
"""MinIO serves the drives that sherd wrote, and sherd serves the drives that MinIO wrote.

    [MINIO=FILE] [SHERD_BIN=dist/sherd] python3 test/compat/both-ways.py [CASE…]

TOPOLOGY:rollback  sherd writes objects of every kind. MinIO must show the same listings, content, headers, tags,
                   checksums and uploads. MinIO then changes some objects, and sherd must show the changes.
TOPOLOGY:takeover  The same steps, but MinIO writes first.
TOPOLOGY:metadata  Both servers get the same requests, and their xl.meta files must agree (see xl-meta-shape.ts).
settings           sherd stores the documents of odd_settings.py, and MinIO must still serve every bucket.

For example, `four:rollback` runs one case, and `four` runs every case on four drives. The default is all cases.

Run test/compat/install.sh first, which installs boto3. The PATH must have minio, mc, bun and openssl.
The last line of the output has the counts.
"""
import base64
import hashlib
import json
import os
import random
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import traceback
import urllib.error
import urllib.request
import warnings

# Switch to the Python environment of install.sh, which has the pinned version of boto3.
CACHE = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
VENV = os.path.join(os.environ.get("SHERD_COMPAT_DIR") or f"{CACHE}/sherd-compat", "python")
if os.path.exists(f"{VENV}/installed.txt") and not os.path.samefile(sys.prefix, VENV):
    os.execv(f"{VENV}/bin/python", [f"{VENV}/bin/python", *sys.argv])

import boto3
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

sys.dont_write_bytecode = True
import odd_settings  # noqa: E402

os.environ["BOTO_EXPERIMENTAL__NO_EMPTY_CONTINUE_HEADER"] = "1"  # or boto3 misreads the answer after an empty body
HERE = os.path.dirname(os.path.abspath(__file__))
USER, SECRET = "both-ways", "both-ways-secret"
PROGRAMS = {"minio": os.environ.get("MINIO") or "minio",
            "mc": os.environ.get("SHERD_COMPAT_MC") or "mc",
            "sherd": os.environ.get("SHERD_BIN") or f"{HERE}/../../dist/sherd"}
# Only a server that hangs reaches this timeout, even on a slow machine.
HANG_SECONDS = 480
KIB, MIB = 1024, 1024 * 1024
TOPOLOGIES = {
    "one": (["d1"], {}),
    "four": (["d{1...4}"], {}),
    "sixteen": (["d{1...16}"], {}),
    "two-sets": (["d{1...8}"], {"MINIO_ERASURE_SET_DRIVE_COUNT": "4"}),
    "two-pools": (["p1d{1...4}", "p2d{1...4}"], {}),
    # Over TLS, which both demand for SSE-C; what is compressed differs in bytes, so its xl.meta are not compared.
    "protected": (["d{1...4}"], {"MINIO_KMS_SECRET_KEY": "my-key:QaL+NF7RZ6QIBzS1WPIyovH3AwsdwjQRFQiJmRstrGU=",
                                 "MINIO_COMPRESSION_ENABLE": "on", "MINIO_COMPRESSION_EXTENSIONS": ".txt",
                                 "MINIO_COMPRESSION_MIME_TYPES": "text/*", "MINIO_COMPRESSION_ALLOW_ENCRYPTION": "on"}),
}
SETTINGS = (["d1"], {"MINIO_KMS_SECRET_KEY": TOPOLOGIES["protected"][1]["MINIO_KMS_SECRET_KEY"],
                     "MINIO_NOTIFY_WEBHOOK_ENABLE_HOOK": "on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_HOOK": "http://127.0.0.1:9"})
CUSTOMER_KEY = "a key of a client, of 32 letters!"[:32]
PROTECTIONS = {"sse-s3": {"ServerSideEncryption": "AES256"}, "sse-kms": {"ServerSideEncryption": "aws:kms"},
               "sse-kms-context": {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "my-key",
                                   "SSEKMSEncryptionContext": base64.b64encode(b'{"b":"2","a":"<1>"}').decode()},
               "sse-c": {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": CUSTOMER_KEY}, "clear": {}}
SIZES = [0, 1, 999, 16 * KIB, 16 * KIB + 1, 128 * KIB - 1, 128 * KIB, 128 * KIB + 1, 256 * KIB, 256 * KIB + 1,
         384 * KIB + 7, MIB - 1, MIB, MIB + 1, 2 * MIB + 17, 10 * MIB, 5_000_003]
try:
    import awscrt  # noqa: F401  boto3 computes these two with it only
    ALGORITHMS = ("CRC32", "CRC32C", "SHA1", "SHA256", "CRC64NVME")
except ImportError:
    ALGORITHMS = ("CRC32", "SHA1", "SHA256")
passed, failed = 0, 0


def check(where, expected, found):
    global passed, failed
    if expected == found:
        passed += 1
        return
    failed += 1
    print(f"FAIL {where}:", flush=True)
    for path, one, other in list(differences(expected, found, ""))[:6]:
        print(f"     {path or 'it'}: expected {one!r:.200}, found {other!r:.200}", flush=True)


def differences(one, other, path):
    """The leaves that differ."""
    if isinstance(one, dict) and isinstance(other, dict):
        for name in sorted(one.keys() | other.keys()):
            yield from differences(one.get(name, "nothing"), other.get(name, "nothing"), f"{path}.{name}")
    elif isinstance(one, (list, tuple)) and isinstance(other, (list, tuple)) and len(one) == len(other):
        for at, (a, b) in enumerate(zip(one, other)):
            yield from differences(a, b, f"{path}[{at}]")
    elif one != other:
        yield path, one, other


def program(name):
    """Returns the absolute path of "minio", "mc" or "sherd". Raises an error if the program is not installed."""
    path = shutil.which(PROGRAMS[name])
    if path is None:
        raise FileNotFoundError(f"{PROGRAMS[name]} is not installed")
    return os.path.abspath(path)


def wait_for(what, is_done, pause_seconds=0.1):
    """Calls `is_done` until it returns true. `what` completes the sentence "waiting for …"."""
    deadline = time.monotonic() + HANG_SECONDS
    while not is_done():
        if time.monotonic() > deadline:
            raise TimeoutError(f"gave up waiting for {what}")
        time.sleep(pause_seconds)


def reserve_port(port=0):
    """Reserves a loopback port until this process exits, and returns the port. Raises OSError if the port is taken.

    A server can still listen on the port, because the reserving socket has SO_REUSEADDR and never listens.
    The option is set after binding, so that a port which another test has reserved counts as taken.
    """
    with socket.socket() as holder:
        holder.bind(("127.0.0.1", port))
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        port = holder.getsockname()[1]
        holder.detach()
    return port


def wait_until_ready(process, endpoint):
    """Waits until the server can accept writes. Raises an error if the server exits first."""
    def is_ready():
        if process.poll() is not None:
            raise RuntimeError(f"the server at {endpoint} exited with code {process.returncode}")
        try:
            url = f"{endpoint}/minio/health/cluster"
            return urllib.request.urlopen(url, timeout=30, context=ssl._create_unverified_context()).status == 200
        except OSError:
            return False

    wait_for(f"{endpoint} to be ready", is_ready)


def s3_client(endpoint, user=USER, secret=SECRET, attempts=2):
    config = Config(retries={"total_max_attempts": attempts}, s3={"addressing_style": "path"},
                    connect_timeout=HANG_SECONDS, read_timeout=HANG_SECONDS,
                    request_checksum_calculation="when_required", response_checksum_validation="when_required")
    return boto3.client("s3", endpoint_url=endpoint, aws_access_key_id=user, aws_secret_access_key=secret,
                        region_name="us-east-1", verify=False, config=config)


def certificates(folder):
    certs = os.path.join(folder, "certs")
    if not os.path.isdir(certs):
        os.makedirs(certs)
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2",
                        "-subj", "/CN=localhost", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", f"{certs}/private.key",
                        "-out", f"{certs}/public.crt"], check=True, capture_output=True)
    return certs


class Server:
    def __init__(self, kind, folder, topology, **more_env):
        args, env = SETTINGS if topology == "settings" else TOPOLOGIES[topology]
        port = reserve_port()
        # MinIO takes a single folder only by its path; ellipses it expands itself.
        tls = ["--certs-dir", certificates(folder)] if topology == "protected" else []
        command = [program(kind), "server", "--address", f"127.0.0.1:{port}", *tls,
                   *[os.path.join(folder, a) for a in args]]
        own = {**os.environ, **env, "MINIO_ROOT_USER": USER, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_CI_CD": "1",
               "MINIO_BROWSER": "off", "MINIO_UPDATE": "off", "HOME": folder, **more_env}
        self.log = open(os.path.join(folder, f"{kind}.log"), "a")
        self.process = subprocess.Popen(command, cwd=folder, env=own, stdout=self.log, stderr=self.log)
        self.endpoint = f"http{'s' if tls else ''}://127.0.0.1:{port}"
        self.kind = kind
        self.binary, self.env = command[0], own
        self.s3 = s3_client(self.endpoint)

        try:
            wait_until_ready(self.process, self.endpoint)
        except BaseException:
            self.process.kill()
            raise

    def ask(self, method, path, body="", is_signed=True):
        """Sends a document as it is. Returns status, headers and text."""
        data = body.encode()
        request = AWSRequest(method, self.endpoint + path, data=data,
                             headers={"Content-MD5": base64.b64encode(hashlib.md5(data).digest()).decode(), "Content-Type": "text/plain"})
        if is_signed:
            S3SigV4Auth(Credentials(USER, SECRET), "s3", "us-east-1").add_auth(request)
        try:
            response = urllib.request.urlopen(urllib.request.Request(request.url, data or None, dict(request.headers), method=method))
        except urllib.error.HTTPError as error:
            response = error
        return response.status, response.headers, response.read().decode()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()
        try:
            code = self.process.wait(HANG_SECONDS)
        finally:
            self.process.kill()
            self.log.close()

        if self.kind == "sherd":
            check("sherd stops cleanly", 0, code)


def content(name, size):
    return random.Random(name).randbytes(size)


def own_key(key):
    """What every request about an object with SSE-C must bring."""
    return PROTECTIONS["sse-c"] if key.startswith("sse-c/") else {}


def lines(name, size):
    text = "".join(f"{name}: line {i} that is much like the others {i * i % 89}\n" for i in range(size // 30 + 1))
    return text.encode()[:size]


def write_protected(s3, bucket, who):
    for kind, how in PROTECTIONS.items():
        for size in (0, 1, 1000, 4097, 64 * KIB - 1, 64 * KIB, 64 * KIB + 1, 600_000, MIB, MIB + 1, 9 * MIB + 17):
            s3.put_object(Bucket=bucket, Key=f"{kind}/{size}", Body=content(f"{who}{size}", size), **how)
            s3.put_object(Bucket=bucket, Key=f"{kind}/{size}.txt", Body=lines(who, size), **how)
        s3.put_object(Bucket=bucket, Key=f"{kind}/sum", Body=content("sum", 100_000), ChecksumAlgorithm="SHA256", **how)
        for name in ("multi", "multi.txt"):
            put_multipart(s3, bucket, f"{kind}/{name}", [5 * MIB, 5 * MIB + 1, 70_000], **how)
        source = {f"CopySource{name}": value for name, value in how.items() if name.startswith("SSECustomer")}
        for other, target in PROTECTIONS.items():
            if kind == "sse-kms-context" and other in ("sse-kms", "clear"):
                continue  # MinIO leaves the source's context in the copy, and then cannot read it
            s3.copy_object(Bucket=bucket, Key=f"{other}/from-{kind}", CopySource={"Bucket": bucket, "Key": f"{kind}/600000"},
                           **source, **target)


def put_multipart(s3, bucket, key, sizes, **extra):
    upload = s3.create_multipart_upload(Bucket=bucket, Key=key, **extra)["UploadId"]
    algorithm = extra.get("ChecksumAlgorithm")
    parts = []
    for number, size in enumerate(sizes, 1):
        checks = {"ChecksumAlgorithm": algorithm} if algorithm else {}
        done = s3.upload_part(Bucket=bucket, Key=key, UploadId=upload, PartNumber=number,
                              Body=content(f"{key}{number}", size), **checks, **own_key(key))
        part = {"PartNumber": number, "ETag": done["ETag"]}
        if algorithm:
            part[f"Checksum{algorithm}"] = done[f"Checksum{algorithm}"]
        parts.append(part)
    s3.complete_multipart_upload(Bucket=bucket, Key=key, UploadId=upload, MultipartUpload={"Parts": parts})


def write_all(s3, who, is_protected=False):
    for bucket in ("plain", "versioned"):
        s3.create_bucket(Bucket=bucket)
    if is_protected:
        write_protected(s3, "plain", who)
        s3.create_bucket(Bucket="encrypted")
        rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "my-key"}}
        s3.put_bucket_encryption(Bucket="encrypted", ServerSideEncryptionConfiguration={"Rules": [rule]})
        s3.put_object(Bucket="encrypted", Key="by-default", Body=content("default", 200_000))
    s3.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": "Enabled"})
    for bucket in ("plain", "versioned"):
        for size in SIZES:
            s3.put_object(Bucket=bucket, Key=f"size/{size}", Body=content(f"{who}{size}", size))
    write_kinds(s3, "plain", who)
    write_kinds(s3, "versioned", who)
    for turn in range(3):
        s3.put_object(Bucket="versioned", Key="thrice", Body=content(f"{who}thrice{turn}", 1 + turn * 400_000))
    s3.delete_object(Bucket="versioned", Key="thrice")
    s3.put_object(Bucket="versioned", Key="middle", Body=b"1")
    middle = s3.put_object(Bucket="versioned", Key="middle", Body=content("m", 900_000))["VersionId"]
    s3.put_object(Bucket="versioned", Key="middle", Body=b"3")
    s3.delete_object(Bucket="versioned", Key="middle", VersionId=middle)
    s3.delete_object(Bucket="versioned", Key="never-was")
    s3.put_object(Bucket="plain", Key="gone", Body=content("gone", 3 * MIB))
    s3.delete_object(Bucket="plain", Key="gone")
    s3.create_bucket(Bucket="suspended")
    s3.put_object(Bucket="suspended", Key="k", Body=b"before")
    s3.put_bucket_versioning(Bucket="suspended", VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket="suspended", Key="k", Body=content("enabled", 300_000))
    s3.put_bucket_versioning(Bucket="suspended", VersioningConfiguration={"Status": "Suspended"})
    s3.put_object(Bucket="suspended", Key="k", Body=b"null again")
    s3.put_object(Bucket="suspended", Key="d", Body=b"x")
    s3.delete_object(Bucket="suspended", Key="d")


def write_kinds(s3, bucket, who):
    s3.put_object(Bucket=bucket, Key="headers", Body=b"h", ContentType="text/x-odd", CacheControl="no-cache",
                  ContentEncoding="identity", ContentLanguage="de", ContentDisposition='attachment; filename="a b"',
                  Metadata={"Upper-Case": "value", "utf": "plain", "who": who})
    s3.put_object(Bucket=bucket, Key="tagged", Body=content("tagged", 200_000), Tagging="a=1&b=two%20words")
    s3.put_object_tagging(Bucket=bucket, Key="tagged", Tagging={"TagSet": [{"Key": "c", "Value": "3"}]})
    s3.put_object(Bucket=bucket, Key="reduced", Body=content("rrs", 700_000), StorageClass="REDUCED_REDUNDANCY")
    for algorithm in ALGORITHMS:
        s3.put_object(Bucket=bucket, Key=f"checksum/{algorithm}", Body=content(algorithm, 150_000), ChecksumAlgorithm=algorithm)
    for key in ("folder/", "a b/c+d&e%25", "ünï/é/日本", "x" * 200 + "/" + "y" * 200, "deep/" * 20 + "end", "-._~!*'()"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"" if key.endswith("/") else key.encode())
    put_multipart(s3, bucket, "multi/two", [5 * MIB, 1_234_567], ContentType="video/odd", Metadata={"m": "p"})
    put_multipart(s3, bucket, "multi/one", [17])
    put_multipart(s3, bucket, "multi/sha256", [5 * MIB + 1, 6 * MIB, 3], ChecksumAlgorithm="SHA256")
    put_multipart(s3, bucket, "multi/crc32", [5 * MIB, 5 * MIB], ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT")
    s3.copy_object(Bucket=bucket, Key="copied", CopySource={"Bucket": bucket, "Key": "multi/two"})
    s3.copy_object(Bucket=bucket, Key="headers-replaced", CopySource={"Bucket": bucket, "Key": "headers"},
                   MetadataDirective="REPLACE", Metadata={"new": "one"})


def change_all(s3, who):
    """What the second does to the objects of the first."""
    for bucket in ("plain", "versioned"):
        for size in SIZES[::2]:
            s3.put_object(Bucket=bucket, Key=f"size/{size}", Body=content(f"over{who}{size}", (size * 3 + 1) % (3 * MIB)))
        for size in SIZES[1::4]:
            s3.delete_object(Bucket=bucket, Key=f"size/{size}")
        s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "multi/one"}, {"Key": "folder/"}, {"Key": "copied"}]})
        s3.put_object_tagging(Bucket=bucket, Key="multi/two", Tagging={"TagSet": [{"Key": "by", "Value": who}]})
        s3.delete_object_tagging(Bucket=bucket, Key="tagged")
        s3.put_object(Bucket=bucket, Key=f"new/{who}", Body=content(who, 600_000))
        put_multipart(s3, bucket, "multi/sha256", [5 * MIB, 99])
    versions = s3.list_object_versions(Bucket="versioned", Prefix="thrice")
    s3.delete_object(Bucket="versioned", Key="thrice", VersionId=versions["DeleteMarkers"][0]["VersionId"])
    s3.delete_object(Bucket="versioned", Key="thrice", VersionId=versions["Versions"][1]["VersionId"])
    s3.put_object(Bucket="suspended", Key="k", Body=content("over null", 500_000))
    s3.create_bucket(Bucket=f"bucket-of-{who}")


HEAD_FIELDS = ("ContentLength", "ETag", "ContentType", "CacheControl", "ContentEncoding", "ContentLanguage", "ContentDisposition",
               "Metadata", "LastModified", "VersionId", "StorageClass", "PartsCount", "TagCount", "ChecksumCRC32",
               "ChecksumCRC32C", "ChecksumSHA1", "ChecksumSHA256", "ChecksumCRC64NVME", "ChecksumType", "ServerSideEncryption",
               "SSEKMSKeyId", "SSECustomerAlgorithm", "SSECustomerKeyMD5")


def attempt(call, **arguments):
    try:
        return call(**arguments)
    except ClientError as error:
        return {"error": error.response["Error"]["Code"]}


def fields(answer, names):
    return {name: answer[name] for name in (*names, "error") if answer.get(name) is not None}


def version_facts(s3, bucket, entry):
    at = {"Bucket": bucket, "Key": entry["Key"], "VersionId": entry["VersionId"]}
    key = own_key(entry["Key"])
    facts = {"head": fields(attempt(s3.head_object, **at, **key, ChecksumMode="ENABLED"), HEAD_FIELDS)}
    facts["head"].setdefault("VersionId", "null")  # MinIO does not name the null version; sherd does, as AWS
    facts["part 1"] = fields(attempt(s3.head_object, **at, **key, PartNumber=1), ("ContentLength", "PartsCount"))
    got = attempt(s3.get_object, **at, **key)
    facts["sha256"] = hashlib.sha256(got["Body"].read()).hexdigest() if "Body" in got else got
    size = entry.get("Size", 0)
    if size > 10:
        ranged = attempt(s3.get_object, **at, **key, Range=f"bytes={size // 3}-{size // 3 + size // 2}")
        facts["range"] = hashlib.sha256(ranged["Body"].read()).hexdigest() if "Body" in ranged else ranged
    facts["tags"] = fields(attempt(s3.get_object_tagging, **at), ("TagSet",))
    # Not ObjectParts, which AWS shows of multipart objects only and MinIO of all, nor ObjectSize, which MinIO leaves out when 0.
    names = ["ETag", "Checksum", "StorageClass"]
    facts["attributes"] = fields(attempt(s3.get_object_attributes, **at, **key, ObjectAttributes=names), (*names, "LastModified"))
    return facts


def snapshot(s3):
    """Everything that a client can see, by name."""
    seen = {"buckets": sorted(b["Name"] for b in s3.list_buckets()["Buckets"])}
    for bucket in seen["buckets"]:
        seen[f"{bucket} versioning"] = s3.get_bucket_versioning(Bucket=bucket).get("Status")
        keys = [o for page in s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, PaginationConfig={"PageSize": 7})
                for o in page.get("Contents", [])]
        seen[f"{bucket} keys"] = [(o["Key"], o["Size"], o["ETag"], o["LastModified"], o.get("StorageClass")) for o in keys]
        top = s3.list_objects_v2(Bucket=bucket, Delimiter="/")
        seen[f"{bucket} top"] = [p["Prefix"] for p in top.get("CommonPrefixes", [])], [o["Key"] for o in top.get("Contents", [])]
        for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket, PaginationConfig={"PageSize": 7}):
            for marker in page.get("DeleteMarkers", []):
                seen[f"{bucket}/{marker['Key']} {marker['VersionId']}"] = "marker", marker["IsLatest"], marker["LastModified"]
            for entry in page.get("Versions", []):
                name = f"{bucket}/{entry['Key']} {entry['VersionId']}"
                seen[name] = entry["IsLatest"], entry["Size"], entry["ETag"], version_facts(s3, bucket, entry)
    return seen


def without_extra(fields, of_sherd, of_minio):
    """Returns a copy of sherd's value without the given fields, wherever MinIO's value lacks them. Works at any depth."""
    if isinstance(of_sherd, dict) and isinstance(of_minio, dict):
        return {name: without_extra(fields, inner, of_minio.get(name))
                for name, inner in of_sherd.items() if name in of_minio or name not in fields}
    if isinstance(of_sherd, (list, tuple)) and type(of_sherd) is type(of_minio) and len(of_sherd) == len(of_minio):
        return type(of_sherd)(without_extra(fields, ours, theirs) for ours, theirs in zip(of_sherd, of_minio))
    return of_sherd


def compare(where, expected, found, reader):
    """Compares the snapshots of the two servers. `reader` is the server that showed `found`: "minio" or "sherd"."""
    # MinIO 2025-01-20 omits ChecksumType from most responses. Where MinIO sends the field, it must match.
    if reader == "minio":
        expected = without_extra(["ChecksumType"], expected, found)
    else:
        found = without_extra(["ChecksumType"], found, expected)

    for name in sorted(expected.keys() | found.keys()):
        check(f"{where}: {name}", expected.get(name), found.get(name))


def there_and_back(topology, first, second, scratch):
    folder = tempfile.mkdtemp(prefix=f"{topology}-{first}-", dir=scratch)
    print(f"-- {topology}: {first} writes, {second} reads and changes, {first} reads", flush=True)
    with Server(first, folder, topology) as server:
        write_all(server.s3, first, topology == "protected")
        upload = server.s3.create_multipart_upload(Bucket="plain", Key="unfinished", Metadata={"u": first})["UploadId"]
        etag = server.s3.upload_part(Bucket="plain", Key="unfinished", UploadId=upload, PartNumber=1,
                                     Body=content("part", 5 * MIB))["ETag"]
        written = snapshot(server.s3)
    with Server(second, folder, topology) as server:
        compare(f"{topology}, {second} shows what {first} wrote", written, snapshot(server.s3), second)
        listed = server.s3.list_parts(Bucket="plain", Key="unfinished", UploadId=upload)["Parts"]
        check(f"{topology}: {second} lists the parts of {first}", [(1, etag, 5 * MIB)],
              [(p["PartNumber"], p["ETag"], p["Size"]) for p in listed])
        last = server.s3.upload_part(Bucket="plain", Key="unfinished", UploadId=upload, PartNumber=2, Body=b"last")["ETag"]
        done = {"Parts": [{"PartNumber": 1, "ETag": etag}, {"PartNumber": 2, "ETag": last}]}
        server.s3.complete_multipart_upload(Bucket="plain", Key="unfinished", UploadId=upload, MultipartUpload=done)
        change_all(server.s3, second)
        changed = snapshot(server.s3)
    with Server(first, folder, topology) as server:
        compare(f"{topology}, {first} shows what {second} changed", changed, snapshot(server.s3), first)


# The system metadata that sherd writes and MinIO may lack, by object key.
EXTRA_METADATA = {
    # sherd gives every copy a checksum (docs/reference/s3.md). MinIO 2025-01-20 does not.
    "copied": ["x-minio-internal-crc"],
    "headers-replaced": ["x-minio-internal-crc"],
    # sherd records the time of a metadata change, to order concurrent changes (docs/internals/format.md).
    "tagged": ["x-minio-internal-sherd-stamp", "x-minio-internal-tagging-timestamp"],
}


def same_shape(topology, scratch):
    """Both write the same on drives of their own: the decoded xl.meta agree."""
    print(f"-- {topology}: xl.meta of the same requests", flush=True)
    shapes = {}
    for kind in ("minio", "sherd"):
        folder = tempfile.mkdtemp(prefix=f"shape-{kind}-", dir=scratch)
        with Server(kind, folder, topology, SHERD_DEFAULT_CHECKSUM="off") as server:
            write_all(server.s3, "same")
        drives = sorted(name for name in os.listdir(folder) if "d" in name and os.path.isdir(os.path.join(folder, name, ".minio.sys")))
        script = [shutil.which("bun"), os.path.join(HERE, "xl-meta-shape.ts"), *[os.path.join(folder, d) for d in drives]]
        shapes[kind] = json.loads(subprocess.run(script, check=True, capture_output=True).stdout)
        shutil.rmtree(folder)
    for name in sorted(shapes["minio"].keys() | shapes["sherd"].keys()):
        if name.endswith("/never-was"):
            continue  # sherd keeps a delete marker of a key that never was, as AWS does; MinIO keeps nothing

        of_minio = shapes["minio"].get(name)
        extra = EXTRA_METADATA.get(os.path.basename(name), [])
        check(f"{topology}: xl.meta of {name}", of_minio, without_extra(extra, shapes["sherd"].get(name), of_minio))


def remote_target(server, bucket):
    """Lets the bucket replicate to "replicas" on the same server. Returns the ARN."""
    url = server.endpoint.replace("//", f"//{USER}:{SECRET}@")
    subprocess.run([program("mc"), "replicate", "add", f"store/{bucket}", "--remote-bucket", f"{url}/replicas"],
                   env={**server.env, "MC_HOST_store": url}, check=True, capture_output=True)
    return server.s3.get_bucket_replication(Bucket=bucket)["ReplicationConfiguration"]["Rules"][0]["Destination"]["Bucket"]


def effects(server, bucket):
    status, headers, _ = server.ask("GET", f"/{bucket}/key")
    return {"status": status, "expires": "x-amz-expiration" in headers,
            "is public": server.ask("GET", f"/{bucket}/key", is_signed=False)[0] == 200,
            "new objects": server.ask("PUT", f"/{bucket}/new", "new")[1]["x-amz-server-side-encryption"]}


def put_odd_settings(server):
    """Returns the documents that were accepted and their effects, by bucket."""
    enabled = odd_settings.versioning("Enabled", "")[1]
    server.ask("PUT", "/replicas")
    server.ask("PUT", "/replicas?versioning", enabled)

    accepted = {}
    for number, (name, document) in enumerate(odd_settings.OF_BUCKETS):
        bucket = f"odd-{number}"
        server.ask("PUT", f"/{bucket}")
        server.ask("PUT", f"/{bucket}/key", "content")
        if name in ("replication", "object-lock"):
            server.ask("PUT", f"/{bucket}?versioning", enabled)
        if name == "replication":
            document = document.replace("TARGET", remote_target(server, bucket))

        if server.ask("PUT", f"/{bucket}?{name}", document.replace("BUCKET", bucket))[0] < 300:
            accepted[bucket] = document, effects(server, bucket)
    return accepted


def settings_go_back(scratch):
    """MinIO serves every bucket, and neither allows nor expires more. What it changes stays changed."""
    print("-- settings: sherd accepts odd ones, minio serves the buckets and changes some, sherd follows", flush=True)
    folder = tempfile.mkdtemp(prefix="settings-", dir=scratch)
    public = odd_settings.policy(Action=["s3:GetObject", "s3:PutObjectAcl"])[1]
    changed = ("kept", "deleted", "replaced", "made-again")

    with Server("sherd", folder, "settings") as server:
        accepted = put_odd_settings(server)
        check("sherd accepts most documents", True, len(accepted) > 0.8 * len(odd_settings.OF_BUCKETS))
        policies = {f"odd-{number}": document for number, document in enumerate(odd_settings.OF_USERS)
                    if server.ask("PUT", f"/minio/admin/v3/add-canned-policy?name=odd-{number}", document)[0] == 200}
        for bucket in changed:
            server.ask("PUT", f"/{bucket}")
            server.ask("PUT", f"/{bucket}?policy", public.replace("BUCKET", bucket))

        server.ask("PUT", "/blocked")
        server.ask("PUT", "/blocked?policy", odd_settings.policy()[1].replace("BUCKET", "blocked"))
        server.s3.put_public_access_block(Bucket="blocked", PublicAccessBlockConfiguration={"RestrictPublicBuckets": True})
    plan = subprocess.run([server.binary, "plan", f"{folder}/d1"], env=server.env, capture_output=True, text=True).stdout

    check("the plan names a bucket whose policy minio cannot read", True, "check bucket kept:" in plan)
    check("the plan names a bucket that becomes public", True, "check bucket blocked:" in plan)

    # One policy that MinIO cannot parse keeps it from loading the others.
    with Server("sherd", folder, "settings") as server:
        for name in [name for name in policies if f"rewrite policy {name}:" in plan]:
            server.ask("DELETE", f"/minio/admin/v3/remove-canned-policy?name={name}")
            del policies[name]
    check("the plan passes the ordinary policies", True, len(policies) > len(odd_settings.OF_USERS) / 2)

    with Server("minio", folder, "settings") as server:
        for bucket, (document, before) in accepted.items():
            found = effects(server, bucket)
            at_most = {name: before[name] and found[name] for name in ("expires", "is public")}
            check(f"minio with {document}", {**before, **at_most}, found)

        for name, document in policies.items():
            check(f"minio reads {document}", 200, server.ask("GET", f"/minio/admin/v3/info-canned-policy?name={name}")[0])

        server.ask("PUT", "/kept?tagging", odd_settings.tagging("a")[1])
        server.ask("DELETE", "/deleted?policy")
        server.ask("PUT", "/replaced?policy", odd_settings.policy(Effect="Deny")[1].replace("BUCKET", "replaced"))
        server.ask("DELETE", "/made-again")
        server.ask("PUT", "/made-again")

    with Server("sherd", folder, "settings") as server:
        having = [bucket for bucket in changed if "PutObjectAcl" in server.ask("GET", f"/{bucket}?policy")[2]]
        check("the buckets that still have sherd's policy", ["kept"], having)


def run_cases(run_case, all_cases):
    """Calls `run_case(name, folder)` for the cases on the command line, or else for all. Prints the counts and exits.

    Each case gets a temporary folder. An exception counts as one failure, and the remaining cases still run.
    """
    warnings.filterwarnings("ignore")  # the certificates are self-signed

    names = []
    for word in sys.argv[1:] or all_cases:
        matching = [name for name in all_cases if word == name or word in name.split(":")]
        if not matching:
            check(f"{word} is one of the cases {', '.join(all_cases)}", True, False)
        names += matching

    for name in names:
        with tempfile.TemporaryDirectory(prefix="sherd-both-ways-") as folder:
            failed_before = failed
            try:
                run_case(name, folder)
            except Exception as error:
                traceback.print_exc(file=sys.stdout)
                check(f"{name} runs to its end", None, error)

            if failed > failed_before:
                subprocess.run("tail -n 12 *.log */*.log", shell=True, cwd=folder, stderr=subprocess.DEVNULL)

    print(f"{passed} passed, {failed} failed, 0 skipped")
    sys.exit(failed > 0)


def run(case, scratch):
    topology, _, part = case.partition(":")
    if part == "rollback":
        there_and_back(topology, "sherd", "minio", scratch)
    elif part == "takeover":
        there_and_back(topology, "minio", "sherd", scratch)
    elif part == "metadata":
        same_shape(topology, scratch)
    else:
        settings_go_back(scratch)


CASES = [*(f"{topology}:{part}" for topology in TOPOLOGIES for part in ("rollback", "takeover")),
         "one:metadata", "four:metadata", "sixteen:metadata", "settings"]

if __name__ == "__main__":
    run_cases(run, CASES)
