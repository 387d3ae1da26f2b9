"""A light S3 client that never repeats a request, and load from several threads."""
import collections
import hashlib
import hmac
import http.client
import re
import tarfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

USER = "disks-user"
SECRET = "disks-secret"
TIMEOUT_SECONDS = 120


@dataclass
class Answer:
    status: int  # 0 = the connection broke
    body: bytes

    @property
    def ok(self):
        return 200 <= self.status < 300

    def __str__(self):
        code = re.search(rb"<Code>(.*?)<", self.body)
        return f"{self.status} {(code[1] if code else self.body[:40]).decode(errors='replace')}"


class Client:
    """Keeps one connection for each thread. Paths must need no escapes."""

    def __init__(self, port):
        self.port = port
        self.local = threading.local()

    def get(self, path):
        return self.send("GET", path)

    def put(self, path, body=b"", headers=None):
        return self.send("PUT", path, body, headers)

    def send(self, method, path, body=b"", headers=None):
        if not hasattr(self.local, "connection"):
            self.local.connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT_SECONDS)
        connection = self.local.connection

        try:
            connection.request(method, path, body, self.signed(method, path, headers or {}))
            response = connection.getresponse()
            return Answer(response.status, response.read())
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            return Answer(0, type(error).__name__.encode())

    def signed(self, method, path, more):
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        payload = "UNSIGNED-PAYLOAD"
        headers = {"host": f"127.0.0.1:{self.port}", "x-amz-date": now, "x-amz-content-sha256": payload, **more}
        names = ";".join(sorted(headers))
        lines = [f"{name}:{headers[name]}" for name in sorted(headers)]
        request = "\n".join([method, path, "", *lines, "", names, payload])

        scope = f"{now[:8]}/us-east-1/s3/aws4_request"
        text = "\n".join(["AWS4-HMAC-SHA256", now, scope, hashlib.sha256(request.encode()).hexdigest()])
        signature = f"AWS4{SECRET}".encode()
        for part in [*scope.split("/"), text]:
            signature = hmac.digest(signature, part.encode(), "sha256")

        credential = f"Credential={USER}/{scope}, SignedHeaders={names}, Signature={signature.hex()}"
        return {**headers, "authorization": f"AWS4-HMAC-SHA256 {credential}"}

    def fill(self, bucket, keys):
        """Stores objects of one byte at little cost to the client: as archives that the server extracts."""
        def member(key):
            info = tarfile.TarInfo(key)
            info.size = 1
            info.mtime = int(time.time())
            return info.tobuf(tarfile.USTAR_FORMAT) + b"x".ljust(512, b"\0")

        def send(some):
            archive = b"".join(map(member, some)) + bytes(1024)
            answer = self.put(f"/{bucket}/fill.tar", archive, {"x-amz-meta-snowball-auto-extract": "true"})
            assert answer.ok, answer

        # The members of one archive are stored one after the other. Small archives keep a slow machine within
        # the timeout.
        each(send, [keys[at:at + 25] for at in range(0, len(keys), 25)], at_once=96)


def each(call, items, at_once):
    with ThreadPoolExecutor(at_once) as pool:
        return list(pool.map(call, items))


@dataclass
class Load:
    times_ms: list  # of the requests that succeeded, sorted
    failures: collections.Counter
    seconds: float

    @property
    def rate(self):
        return len(self.times_ms) / self.seconds

    @property
    def median_ms(self):
        return self.times_ms[len(self.times_ms) // 2] if self.times_ms else 0

    @property
    def worst_ms(self):
        return self.times_ms[-1] if self.times_ms else 0

    def __str__(self):
        times = f"median {self.median_ms:.0f} ms, worst {self.worst_ms:.0f} ms"
        return f"{len(self.times_ms)} requests, {self.rate:.1f}/s, {times}, {sum(self.failures.values())} failed"


def run_load(call, items, clients=1, seconds=float("inf"), pause=0):
    """Calls for each item, or until the time is over."""
    items = iter(items)
    times_ms = []
    failures = collections.Counter()
    began = time.monotonic()

    def client(_):
        for item in items:
            sent = time.monotonic()
            if sent - began >= seconds:
                return

            answer = call(item)
            if answer.ok:
                times_ms.append(1000 * (time.monotonic() - sent))
            else:
                failures[str(answer)] += 1
            time.sleep(pause if answer.ok else 0.2)

    each(client, range(clients), clients)
    return Load(sorted(times_ms), failures, time.monotonic() - began)
