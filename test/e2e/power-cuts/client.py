"""A small S3 client that never retries, because the checker must know of every request that reached the server."""
import base64
import collections
import hashlib
import hmac
import http.client
import re
import threading
import time
import urllib.parse

from programs import TIMEOUT_SECONDS

ACCESS_KEY = "power-user"
SECRET_KEY = "power-secret"
ADMIN = "/minio/admin/v3"
# Larger bodies are sent without a hash, which saves CPU time and takes the server's path for unsigned uploads.
SIGNED_BYTES_MAX = 4096
MD5_BYTES_MAX = 64 << 10

# The ETag of a delete marker is None.
ListedVersion = collections.namedtuple("ListedVersion", "id etag")


class RequestFailed(Exception):
    """A request was not acknowledged, or a read gave no usable result."""


class Response:
    """The status is 0 if the connection broke."""

    def __init__(self, status, headers, body):
        self.status = status
        self.headers = headers
        self.body = body
        # A copy or the completion of an upload can report an error after the status 200.
        self.ok = 200 <= status < 300 and b"<Error>" not in body[:200]

    def all(self, tag):
        return elements(self.body.decode(errors="replace"), tag)

    def first(self, tag):
        return next(iter(self.all(tag)), "")

    def __str__(self):
        return f"{self.status} {self.first('Code')} {self.first('Message')[:200]}".strip()


class Client:
    """Keeps one connection for each thread."""

    def __init__(self, address):
        self.address = address
        self.local = threading.local()

    def send(self, method, path, body=b"", headers=None, query=None):
        """Returns the response, whatever its status."""
        if not hasattr(self.local, "connection"):
            self.local.connection = http.client.HTTPConnection(self.address, timeout=TIMEOUT_SECONDS)
        connection = self.local.connection

        query_text = urllib.parse.urlencode(sorted((query or {}).items()), quote_via=urllib.parse.quote)
        target = f"{path}?{query_text}" if query_text else path
        signed_headers = self.sign(method, path, query_text, body, headers or {})

        try:
            connection.request(method, target, body, signed_headers)
            response = connection.getresponse()
            return Response(response.status, response.headers, response.read())
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            return Response(0, {}, f"<Code>{type(error).__name__}</Code>".encode())

    def call(self, method, path, body=b"", headers=None, query=None):
        """Like `send`, but raises RequestFailed unless the request succeeds."""
        response = self.send(method, path, body, headers, query)
        if not response.ok:
            raise RequestFailed(f"{method} {path}: {response}")
        return response

    def find(self, method, path, query=None):
        """Like `call`, but returns None for a 404."""
        response = self.send(method, path, query=query)
        if response.status == 404:
            return None
        if not response.ok:
            raise RequestFailed(f"{method} {path}: {response}")
        return response

    def list_versions(self, bucket, prefix=""):
        """Returns a dictionary from each key to its ListedVersions, newest first."""
        versions = {}
        query = {"versions": "", "prefix": prefix}
        while True:
            page = self.call("GET", f"/{bucket}", query=query)
            for kind, row in re.findall(r"<(Version|DeleteMarker)>(.*?)</\1>", page.body.decode(), re.S):
                etag = bare_etag(elements(row, "ETag")[0]) if kind == "Version" else None
                version = ListedVersion(elements(row, "VersionId")[0], etag)
                versions.setdefault(elements(row, "Key")[0], []).append(version)

            if page.first("IsTruncated") != "true":
                return versions
            query["key-marker"] = page.first("NextKeyMarker")
            query["version-id-marker"] = page.first("NextVersionIdMarker")

    def sign(self, method, path, query_text, body, extra_headers):
        """Returns all headers of the request, with a Signature Version 4. The path must need no escapes."""
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        payload = hashlib.sha256(body).hexdigest() if len(body) < SIGNED_BYTES_MAX else "UNSIGNED-PAYLOAD"
        headers = {"host": self.address, "x-amz-date": now, "x-amz-content-sha256": payload, **extra_headers}
        if 0 < len(body) < MD5_BYTES_MAX:
            headers["content-md5"] = base64.b64encode(hashlib.md5(body).digest()).decode()

        names = ";".join(sorted(headers))
        lines = [f"{name}:{headers[name]}" for name in sorted(headers)]
        request = "\n".join([method, path, query_text, *lines, "", names, payload])

        scope = f"{now[:8]}/us-east-1/s3/aws4_request"
        text = "\n".join(["AWS4-HMAC-SHA256", now, scope, hashlib.sha256(request.encode()).hexdigest()])
        signature = f"AWS4{SECRET_KEY}".encode()
        for part in [*scope.split("/"), text]:
            signature = hmac.digest(signature, part.encode(), "sha256")

        credential = f"Credential={ACCESS_KEY}/{scope}, SignedHeaders={names}, Signature={signature.hex()}"
        return {**headers, "authorization": f"AWS4-HMAC-SHA256 {credential}"}


def elements(xml, tag):
    return re.findall(f"<{tag}>(.*?)</{tag}>", xml, re.S)


def bare_etag(text):
    """Removes the quotes, which XML may have escaped."""
    return re.sub(r'"|&quot;|&#34;', "", text)
