"""The registers for objects and multipart uploads."""
import collections
import hashlib
import time

from client import RequestFailed, bare_etag
from register import NEVER, Register, random_label

KIB = 1 << 10
MIB = 1 << 20

PLAIN_BUCKET = "plain"
VERSIONED_BUCKET = "versioned"
LOCKED_BUCKET = "locked"

# `label` is a value in the user metadata, and differs for each write.
Version = collections.namedtuple("Version", "md5 label tag_count has_hold")
DELETE_MARKER = "delete marker"


class Key(Register):
    """The state is a tuple of Versions and DELETE_MARKERs, newest first. `sizes` are the sizes of its PUTs."""

    def __init__(self, position, bucket, key, sizes, versions_max=1):
        super().__init__(position, f"/{bucket}/{key}", ())
        self.bucket = bucket
        self.key = key
        self.sizes = sizes
        self.versions_max = versions_max
        self.is_versioned = bucket != PLAIN_BUCKET
        self.uploads = []

    def read(self, client):
        return self.read_listed(client, client.list_versions(self.bucket, self.key))

    def read_listed(self, client, listing):
        """Downloads each version that `listing` has for this key. `listing` is a result of `list_versions`."""
        if self.key not in listing and client.find("HEAD", self.name) is not None:
            raise RequestFailed("the key exists, but is not listed")
        return tuple(self.read_version(client, listed) for listed in listing.get(self.key, []))

    def read_version(self, client, listed):
        if listed.etag is None:
            return DELETE_MARKER

        response = client.call("GET", self.name, query={"versionId": listed.id} if self.is_versioned else None)
        if bare_etag(response.headers["etag"]) != listed.etag:
            raise RequestFailed("the key is listed with another ETag")

        return Version(
            md5=md5_of(response.body),
            label=response.headers.get("x-amz-meta-label"),
            tag_count=int(response.headers.get("x-amz-tagging-count", 0)),
            has_hold=response.headers.get("x-amz-object-lock-legal-hold") == "ON",
        )

    def step(self, client, rng):
        if self.is_versioned and len(self.state) >= self.versions_max:
            self.delete_version(client, rng)
            return

        weights = {self.put: 50}
        if max(self.sizes) > 128 * KIB:
            weights[self.upload_in_parts] = 8
        if self.is_versioned and self.state:
            weights[self.delete_version] = 10
        if self.state and self.state[0] != DELETE_MARKER:
            weights.update({self.copy_onto_itself: 12, self.put_tags: 8, self.delete: 10, self.delete_in_batch: 5})
            if self.bucket == LOCKED_BUCKET:
                weights[self.toggle_hold] = 10

        [operation] = rng.choices(list(weights), list(weights.values()))
        operation(client, rng)

    def state_after_adding(self, version):
        return (version, *self.state) if self.is_versioned else (version,)

    def state_after_updating(self, index, **fields):
        versions = list(self.state)
        versions[index] = versions[index]._replace(**fields)
        return tuple(versions)

    def state_after_delete(self):
        return self.state_after_adding(DELETE_MARKER) if self.is_versioned else ()

    def put(self, client, rng):
        body = rng.randbytes(rng.choice(self.sizes))
        version = Version(md5_of(body), random_label(rng), tag_count=0, has_hold=False)

        operation = "large put" if len(body) > 256 * KIB else "small put"
        with self.changing(operation, self.state_after_adding(version)):
            client.call("PUT", self.name, body, {"x-amz-meta-label": version.label})

    def copy_onto_itself(self, client, rng):
        version = self.state[0]._replace(label=random_label(rng), has_hold=False)
        headers = {
            "x-amz-copy-source": self.name,
            "x-amz-metadata-directive": "REPLACE",
            "x-amz-meta-label": version.label,
        }
        with self.changing("metadata copy", self.state_after_adding(version)):
            client.call("PUT", self.name, headers=headers)

    def put_tags(self, client, _rng):
        # A GET reports the number of tags, so a different number shows the change. S3 allows ten tags.
        count = self.state[0].tag_count % 9 + 1
        body = tagging_xml({f"tag{number}": "value" for number in range(count)})

        with self.changing("tags", self.state_after_updating(0, tag_count=count)):
            client.call("PUT", self.name, body, query={"tagging": ""})

    def toggle_hold(self, client, _rng):
        self.set_hold(client, 0, not self.state[0].has_hold, {})

    def set_hold(self, client, index, has_hold, version_query):
        body = f"<LegalHold><Status>{'ON' if has_hold else 'OFF'}</Status></LegalHold>".encode()
        with self.changing("legal hold", self.state_after_updating(index, has_hold=has_hold)):
            client.call("PUT", self.name, body, query={"legal-hold": "", **version_query})

    def delete(self, client, _rng):
        with self.changing("delete", self.state_after_delete()):
            client.call("DELETE", self.name)

    def delete_in_batch(self, client, _rng):
        body = f"<Delete><Object><Key>{self.key}</Key></Object></Delete>".encode()
        with self.changing("batch delete", self.state_after_delete()):
            client.call("POST", f"/{self.bucket}", body, query={"delete": ""})

    def delete_version(self, client, rng):
        index = rng.randrange(len(self.state))
        listed = client.list_versions(self.bucket, self.key).get(self.key, [])
        if len(listed) != len(self.state):
            raise RequestFailed(f"{self.name} is listed with {len(listed)} versions instead of {len(self.state)}")

        query = {"versionId": listed[index].id}
        if self.state[index] != DELETE_MARKER and self.state[index].has_hold:
            self.set_hold(client, index, False, query)

        with self.changing("delete version", self.state[:index] + self.state[index + 1:]):
            client.call("DELETE", self.name, query=query)

    def upload_in_parts(self, client, rng):
        # Every part but the last needs 5 MiB, so few uploads have two parts.
        sizes = [5 * MIB] if rng.random() < 0.08 else []
        sizes.append(rng.choice([900, 200 * KIB, 400 * KIB]))
        bodies = [rng.randbytes(size) for size in sizes]
        version = Version(md5_of(b"".join(bodies)), random_label(rng), tag_count=0, has_hold=False)

        created = client.call("POST", self.name, headers={"x-amz-meta-label": version.label}, query={"uploads": ""})
        upload = Upload(self.position, self.name, created.first("UploadId"))
        self.uploads.append(upload)

        if rng.random() < 0.3:
            upload.put_part(client, 1, rng.randbytes(70 * KIB))  # the next part replaces this one
        for number, body in enumerate(bodies, 1):
            upload.put_part(client, number, body)

        # Leave the upload open for a moment, so that some cuts find it.
        time.sleep(rng.random() * 0.2)
        upload.closed = self.position.now()
        with self.changing("complete upload", self.state_after_adding(version)):
            upload.complete(client, upload.state)

    def continue_from(self, cut):
        super().continue_from(cut)
        self.uploads = []


class Upload(Register):
    """A multipart upload, which its Key drives. The state is a tuple with the MD5 of each part."""

    def __init__(self, position, path, upload_id):
        super().__init__(position, f"upload to {path}", ())
        self.path = path
        self.query = {"uploadId": upload_id}
        self.opened = position.now()
        self.closed = NEVER

    def is_open_at(self, cut):
        return self.opened <= cut < self.closed

    def read(self, client):
        return tuple(bare_etag(etag) for etag in client.call("GET", self.path, query=self.query).all("ETag"))

    def put_part(self, client, number, body):
        with self.changing("put part", (*self.state[:number - 1], md5_of(body))):
            client.call("PUT", self.path, body, query={**self.query, "partNumber": number})

    def complete(self, client, etags):
        parts = [f"<Part><PartNumber>{n}</PartNumber><ETag>{etag}</ETag></Part>" for n, etag in enumerate(etags, 1)]
        body = f"<CompleteMultipartUpload>{''.join(parts)}</CompleteMultipartUpload>".encode()
        client.call("POST", self.path, body, query=self.query)


def md5_of(body):
    return hashlib.md5(body).hexdigest()


def tagging_xml(tags):
    rows = [f"<Tag><Key>{key}</Key><Value>{value}</Value></Tag>" for key, value in tags.items()]
    return f"<Tagging><TagSet>{''.join(rows)}</TagSet></Tagging>".encode()
