"""Compares a server that has started after a cut with what the clients were told before the cut."""
from client import RequestFailed
from objects import LOCKED_BUCKET, PLAIN_BUCKET, VERSIONED_BUCKET, Key, md5_of
from programs import wait_for
from server import read_status


def uploads_of(registers):
    return [upload for register in registers if isinstance(register, Key) for upload in register.uploads]


def wait_for_writes(client):
    """A server that started without a quorum refuses versioned writes until it has retried reading its settings."""
    wait_for("a write to succeed", lambda: client.send("PUT", f"/{VERSIONED_BUCKET}/probe").ok)


class Checker:
    """Collects descriptions of what is wrong. A method raises RequestFailed if the server cannot even list a bucket."""

    def __init__(self, registers, cut):
        self.registers = registers
        self.cut = cut
        # Acknowledged changes that are missing or unreadable.
        self.losses = []
        # Everything else, such as listings that contradict each other.
        self.problems = []

    def check_contents(self, client):
        listings = {bucket: client.list_versions(bucket) for bucket in (PLAIN_BUCKET, VERSIONED_BUCKET, LOCKED_BUCKET)}

        for register in self.registers:
            if isinstance(register, Key):
                self.compare(register, lambda: register.read_listed(client, listings[register.bucket]))
            else:
                self.compare(register, lambda: register.read(client))

        for upload in self.open_uploads():
            self.compare(upload, lambda: upload.read(client))

        for bucket, versions in listings.items():
            self.check_object_listing(client, bucket, versions)
        self.check_folder_listing(client, listings[PLAIN_BUCKET])

    def open_uploads(self):
        return [upload for upload in uploads_of(self.registers) if upload.is_open_at(self.cut)]

    def compare(self, register, read):
        try:
            mismatch = register.mismatch(self.cut, read())
        except RequestFailed as error:
            mismatch = f"{register.expectation(self.cut)}, but {error}"

        if mismatch is not None:
            self.losses.append(mismatch)

    def check_object_listing(self, client, bucket, versions):
        expected = sorted(key for key, listed in versions.items() if listed[0].etag is not None)
        if client.call("GET", f"/{bucket}", query={"list-type": 2}).all("Key") != expected:
            self.problems.append(f"the listings of objects and of versions differ in the bucket {bucket}")

    def check_folder_listing(self, client, versions):
        folders = {key.split("/")[1] for key in versions if key.startswith("deep/")}
        expected = [f"<Prefix>deep/{folder}/</Prefix>" for folder in sorted(folders)]

        query = {"list-type": 2, "prefix": "deep/", "delimiter": "/"}
        found = client.call("GET", f"/{PLAIN_BUCKET}", query=query).all("CommonPrefixes")
        if found != expected:
            self.problems.append(f"expected the folders {expected}, found {found}")

    def check_part_data(self, client):
        """Completes the open uploads that have one part, which is the only way to read a part. This changes keys."""
        for upload in self.open_uploads():
            etags = upload.read(client)
            if len(etags) != 1:
                continue

            upload.complete(client, etags)
            response = client.send("GET", upload.path)
            if md5_of(response.body) != etags[0]:
                self.losses.append(f"{upload.name}: completed after the cut, it has other data ({response})")

    def check_status(self, client):
        """Waits until the server has healed whatever the cut left behind."""
        try:
            wait_for("the status `safe`", lambda: read_status(client)["state"] == "safe")
        except TimeoutError:
            status = read_status(client)
            texts = [problem["text"] for problem in status["problems"]]
            self.problems.append(f"the status stays {status['state']}: {status['headline']} {texts}")
