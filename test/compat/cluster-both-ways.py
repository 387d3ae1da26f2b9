#!/usr/bin/env python3
"""A stopped MinIO cluster starts as sherd with the same arguments and environment. With one pool it goes back.

    [MINIO=FILE] [SHERD_BIN=dist/sherd] python3 test/compat/cluster-both-ways.py [TOPOLOGY…]

These are the steps of docs/migrate/in-place.md, on four nodes with TLS, a master key and users. What is written and
compared is that of both-ways.py. The prerequisites are the same too, plus `unshare --map-root-user --mount`, which
gives each node its own drives under the same paths. Last line: the counts.
"""
import importlib
import itertools
import json
import os
import shutil
import subprocess
import sys
import threading
import time

sys.dont_write_bytecode = True
ways = importlib.import_module("both-ways")  # first, because it switches to the Python environment that has botocore
from botocore.exceptions import BotoCoreError, ClientError  # noqa: E402

check = ways.check
# For each pool: its first node, its last node, and the drives of each. Sets have four drives.
TOPOLOGIES = {"two-sets": [(0, 3, 2)], "two-pools": [(0, 1, 4), (2, 3, 2)]}
NODES = range(4)
POLICY = {"Version": "2012-10-17",
          "Statement": [{"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": ["arn:aws:s3:::plain/*"]}]}


def reserve_ports():
    """Reserves four consecutive ports and returns the first. The drive arguments name the nodes by a port range."""
    for _ in range(100):
        first = ways.reserve_port()
        try:
            for node in NODES[1:]:
                ways.reserve_port(first + node)
            return first
        except (OSError, OverflowError):
            continue
    raise RuntimeError("no four consecutive ports are free")


class Cluster:
    def __init__(self, folder, topology):
        self.folder, self.port, self.processes = folder, reserve_ports(), {}
        self.certs = ways.certificates(folder)
        for name in ("certs/CAs", "drives", *(f"node{node}" for node in NODES)):
            os.makedirs(f"{folder}/{name}")
        shutil.copy(f"{self.certs}/public.crt", f"{self.certs}/CAs")
        volumes = [f"https://127.0.0.1:{{{self.port + first}...{self.port + last}}}{folder}/drives/{{1...{drives}}}"
                   for first, last, drives in TOPOLOGIES[topology]]
        self.env = {**os.environ, **ways.TOPOLOGIES["protected"][1], "MINIO_VOLUMES": " ".join(volumes),
                    "MINIO_ERASURE_SET_DRIVE_COUNT": "4", "MINIO_ROOT_USER": ways.USER, "MINIO_ROOT_PASSWORD": ways.SECRET,
                    "MINIO_CI_CD": "1", "MINIO_BROWSER": "off", "MINIO_UPDATE": "off", "HOME": folder}

    def host(self, node):
        return f"127.0.0.1:{self.port + node}"

    def run_on(self, node, kind, *words):
        binary = ways.program("minio" if kind == "minio" else "sherd")
        mounted = ["unshare", "--map-root-user", "--mount", "sh", "-c", f'mount --bind node{node} drives && exec "$@"', "sh"]
        # Within a container MinIO treats a loopback address as local only if it is configured to.
        env = {**self.env, "_MINIO_SERVER_LOCAL": self.host(node)}
        with open(f"{self.folder}/{kind}{node}.log", "w") as log:
            return subprocess.Popen([*mounted, binary, *words], cwd=self.folder, env=env,
                                    stdout=log, stderr=log)

    def start(self, kind):
        for node in NODES:
            self.processes[node] = self.run_on(node, kind, "server", "--address", self.host(node), "--certs-dir", self.certs)
        for node in NODES:
            ways.wait_until_ready(self.processes[node], f"https://{self.host(node)}")

    def stop(self):
        """All at once. Returns the exit codes."""
        for process in self.processes.values():
            process.terminate()
        return [process.wait(ways.HANG_SECONDS) for process in self.processes.values()]

    def is_flushed(self):
        return subprocess.run("grep -q 'not flushed' sherd?.log", shell=True, cwd=self.folder).returncode == 1

    def kill(self, node):
        self.processes[node].kill()
        self.processes[node].wait()

    def s3(self, node, user=ways.USER, secret=ways.SECRET, attempts=5):
        return ways.s3_client(f"https://{self.host(node)}", user, secret, attempts)

    def admin(self, line):
        env = {**self.env, "MC_HOST_it": f"https://{ways.USER}:{ways.SECRET}@{self.host(1)}"}
        subprocess.run([ways.program("mc"), "--insecure", "admin", *line.split()], env=env, cwd=self.folder, check=True,
                       stdout=subprocess.DEVNULL)


def add_users(cluster, who):
    with open(f"{cluster.folder}/policy.json", "w") as file:
        json.dump(POLICY, file)
    for line in (f"policy create it {who}-read policy.json", f"user add it {who}-member a-secret-1",
                 f"user add it {who}-disabled a-secret-1", f"group add it {who}-staff {who}-member {who}-disabled",
                 f"policy attach it {who}-read --group {who}-staff", f"user disable it {who}-disabled",
                 f"user svcacct add it {who}-member --access-key {who}-key --secret-key a-secret-1"):
        cluster.admin(line)


def check_users(cluster, where, who):
    for node, (user, reads) in itertools.product(NODES, {"member": True, "key": True, "disabled": False}.items()):
        s3 = cluster.s3(node, f"{who}-{user}", "a-secret-1")
        may = ["error" not in ways.attempt(s3.head_object, Bucket=bucket, Key="headers") for bucket in ("plain", "versioned")]
        check(f"{where}: what {who}-{user} may read on node {node}", [reads, False], may)


def stop_under_load(cluster):
    """Stops all nodes while clients overwrite. Returns for each key the number of its last acknowledged write."""
    acknowledged = {}

    def write(s3, key):
        for turn in itertools.count():
            try:
                s3.put_object(Bucket="busy", Key=key, Body=str(turn).ljust(10 + turn % 2 * 400_000))
            except (BotoCoreError, ClientError):
                return
            acknowledged[key] = turn

    cluster.s3(0).create_bucket(Bucket="busy")
    writers = [threading.Thread(target=write, args=(cluster.s3(i % 4, attempts=1), f"k{i}")) for i in range(16)]
    for writer in writers:
        writer.start()

    def is_busy():
        return all(acknowledged.get(f"k{i}", 0) >= 5 or not writer.is_alive() for i, writer in enumerate(writers))

    ways.wait_for("each client to overwrite its key five times", is_busy)
    check("sherd stops under load", [0] * 4, cluster.stop())
    for writer in writers:
        writer.join()
    check("writes were acknowledged", True, len(acknowledged) > 0)
    return acknowledged


def take_over(cluster, topology):
    """Returns what sherd shows after its own changes."""
    cluster.start("minio")
    s3 = cluster.s3(0)
    ways.write_all(s3, "minio", True)
    add_users(cluster, "minio")
    upload = {"Bucket": "plain", "Key": "unfinished"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    etag = s3.upload_part(**upload, PartNumber=1, Body=b"a part")["ETag"]
    written = ways.snapshot(s3)
    for node in NODES:
        check(f"{topology}: plan of node {node}", 0, cluster.run_on(node, "sherd", "plan", "--node", cluster.host(node)).wait())
    began = time.monotonic()
    cluster.stop()
    cluster.start("sherd")
    print(f"   the service was unavailable for {time.monotonic() - began:.1f} s", flush=True)
    ways.compare(f"{topology}, sherd shows what MinIO wrote", written, ways.snapshot(cluster.s3(2)), "sherd")
    check_users(cluster, f"{topology}, sherd", "minio")
    cluster.s3(3).complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    ways.change_all(cluster.s3(1), "sherd")
    add_users(cluster, "sherd")
    check_users(cluster, f"{topology}, sherd", "sherd")
    return ways.snapshot(cluster.s3(3))


def go_back(cluster, topology, changed):
    acknowledged = stop_under_load(cluster)
    if not cluster.is_flushed():
        print("   writes are in doubt: sherd is started and stopped once more", flush=True)
        cluster.start("sherd")
        time.sleep(15)
        cluster.stop()
    check(f"{topology}: all is flushed", True, cluster.is_flushed())
    cluster.start("minio")
    s3 = cluster.s3(1)
    for key, turn in acknowledged.items():
        got = ways.attempt(s3.get_object, Bucket="busy", Key=key)
        check(f"{topology}: MinIO has the last write of {key}", True, int(got["Body"].read()) >= turn if "Body" in got else got)
    found = {name: facts for name, facts in ways.snapshot(s3).items() if not name.startswith("busy")}
    found["buckets"].remove("busy")
    ways.compare(f"{topology}, MinIO shows what sherd changed", changed, found, "minio")
    for who in ("minio", "sherd"):
        check_users(cluster, f"{topology}, MinIO", who)


def run(topology, folder):
    print(f"-- {topology}", flush=True)
    cluster = Cluster(folder, topology)
    try:
        changed = take_over(cluster, topology)
        if len(TOPOLOGIES[topology]) == 1:
            go_back(cluster, topology, changed)
    finally:
        for node in cluster.processes:
            cluster.kill(node)


if __name__ == "__main__":
    ways.run_cases(run, TOPOLOGIES)
