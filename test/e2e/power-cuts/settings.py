"""The registers for buckets, policies and users. The state None means that the thing does not exist."""
import collections
import json
import os
import re
import subprocess

from client import ACCESS_KEY, ADMIN, SECRET_KEY, RequestFailed
from objects import KIB, tagging_xml
from register import Register, random_label
from server import PROGRAM

BucketState = collections.namedtuple("BucketState", "tag keys")
# The bucket exists and is empty, but ListBuckets omits it.
UNLISTED = "unlisted"


class Bucket(Register):
    """A bucket that is repeatedly created, used and removed. The state is None, UNLISTED or a BucketState."""

    def __init__(self, position, bucket):
        super().__init__(position, f"/{bucket}", None)
        self.bucket = bucket

    def read(self, client):
        is_listed = self.bucket in client.call("GET", "/").all("Name")
        listing = client.find("GET", self.name, {"list-type": 2})
        if listing is None:
            if is_listed:
                raise RequestFailed("the bucket is listed, but does not exist")
            return None

        keys = tuple(listing.all("Key"))
        if not is_listed:
            if keys:
                raise RequestFailed("the bucket has objects, but is not listed")
            return UNLISTED

        tagging = client.find("GET", self.name, {"tagging": ""})
        return BucketState(tagging.first("Value") if tagging else None, keys)

    def allows(self, cut, state):
        """Only an interrupted creation or removal may leave a bucket UNLISTED."""
        _, *in_progress = self.possible_changes(cut)
        is_interrupted = any(change.operation in ("make bucket", "remove bucket") for change in in_progress)
        return super().allows(cut, state) or (state == UNLISTED and is_interrupted)

    def step(self, client, rng):
        if self.state is None:
            self.make(client)
        elif self.state == UNLISTED:
            self.remove(client, rng)
        elif self.state.keys:
            self.delete_object(client)
        else:
            rng.choice([self.put_tag, self.put_object, self.remove])(client, rng)

    def make(self, client):
        with self.changing("make bucket", BucketState(tag=None, keys=())):
            client.call("PUT", self.name)

    def remove(self, client, _rng):
        with self.changing("remove bucket", None):
            client.call("DELETE", self.name)

    def put_tag(self, client, rng):
        tag = random_label(rng)
        with self.changing("bucket setting", self.state._replace(tag=tag)):
            client.call("PUT", self.name, tagging_xml({"label": tag}), query={"tagging": ""})

    def put_object(self, client, rng):
        key = f"folder/{random_label(rng)}"
        with self.changing("put in new bucket", self.state._replace(keys=(key,))):
            client.call("PUT", f"{self.name}/{key}", rng.randbytes(rng.choice([10, 300 * KIB])))

    def delete_object(self, client):
        [key] = self.state.keys
        with self.changing("delete", self.state._replace(keys=())):
            client.call("DELETE", f"{self.name}/{key}")


class Policy(Register):
    """The state is the name of the bucket to which the policy grants access."""

    def __init__(self, position, name):
        super().__init__(position, name, None)
        self.query = {"name": name}

    def read(self, client):
        response = client.find("GET", f"{ADMIN}/info-canned-policy", self.query)
        return re.search(r":::(\w+)", response.body.decode())[1] if response else None

    def step(self, client, rng):
        if self.state is not None and rng.random() < 0.4:
            with self.changing("remove policy", None):
                client.call("DELETE", f"{ADMIN}/remove-canned-policy", query=self.query)
            return

        bucket = random_label(rng)
        statement = {"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": [f"arn:aws:s3:::{bucket}/*"]}
        body = json.dumps({"Version": "2012-10-17", "Statement": [statement]}).encode()
        with self.changing("put policy", bucket):
            client.call("PUT", f"{ADMIN}/add-canned-policy", body, query=self.query)


class User(Register):
    """The state is "enabled" or "disabled". `folder` is a scratch folder for the command-line client."""

    def __init__(self, position, name, folder):
        super().__init__(position, name, None)
        self.query = {"accessKey": name}
        self.folder = folder

    def read(self, client):
        response = client.find("GET", f"{ADMIN}/user-info", self.query)
        return json.loads(response.body)["status"] if response else None

    def step(self, client, rng):
        if self.state is None:
            with self.changing("add user", "enabled"):
                self.add(client)
        elif rng.random() < 0.05:
            with self.changing("remove user", None):
                client.call("DELETE", f"{ADMIN}/remove-user", query=self.query)
        else:
            status = "disabled" if self.state == "enabled" else "enabled"
            with self.changing("user status", status):
                client.call("PUT", f"{ADMIN}/set-user-status", query={**self.query, "status": status})

    def add(self, client):
        """Uses sherd's own client, because the body of this request must be encrypted."""
        environment = {
            "HOME": self.folder,
            "PATH": os.environ["PATH"],
            "MC_HOST_store": f"http://{ACCESS_KEY}:{SECRET_KEY}@{client.address}",
        }
        command = [PROGRAM, "client", "admin", "user", "add", "store", self.name, "long-secret"]

        result = subprocess.run(command, env=environment, capture_output=True, text=True)
        if result.returncode != 0:
            raise RequestFailed(f"add {self.name}: {result.stderr.strip()}")
