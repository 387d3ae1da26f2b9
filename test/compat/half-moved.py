#!/usr/bin/env python3
"""A MinIO cluster is killed during a decommission or a rebalance. sherd takes it over, and then drains the first pool.

    [MINIO=FILE] [SHERD_BIN=dist/sherd] python3 test/compat/half-moved.py [decommission|rebalance]…

Needs what cluster-both-ways.py needs. Each node's drives are on a tmpfs, so that the pools can differ in utilization.
Last line: the counts.
"""
import importlib
import json
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.dont_write_bytecode = True
both = importlib.import_module("cluster-both-ways")
ways = both.ways
check = ways.check
KEYS = 200


def write(s3):
    def key(i):
        for turn in range(2):
            s3.put_object(Bucket="moved", Key=f"k{i}", Body=f"{i} {turn}".ljust(600_000 if i % 20 == 0 else 100))
        if i % 5 == 0:
            s3.delete_object(Bucket="moved", Key=f"k{i}")

    s3.create_bucket(Bucket="moved")
    s3.put_bucket_versioning(Bucket="moved", VersioningConfiguration={"Status": "Enabled"})
    list(ThreadPoolExecutor(8).map(key, range(KEYS)))


def everything(s3):
    """Every version and delete marker in the order of the listing, with its content."""
    def row(version):
        named = {"Bucket": "moved", "Key": version["Key"], "VersionId": version["VersionId"]}
        content = s3.get_object(**named)["Body"].read().rstrip() if "ETag" in version else None
        return [version.get(name) for name in ("Key", "VersionId", "IsLatest", "LastModified", "ETag", "Size")], content

    pages = s3.get_paginator("list_object_versions").paginate(Bucket="moved")
    listed = [version for page in pages for version in page.get("Versions", []) + page.get("DeleteMarkers", [])]
    return list(ThreadPoolExecutor(8).map(row, listed))


def keys_on(cluster, node):
    """The keys on the drives of a node, which takes part in every set of its pool."""
    drives = sorted(os.listdir(f"{cluster.folder}/node{node}"))
    folders = [f"{cluster.folder}/node{node}/{drive}/moved" for drive in drives if drive.isdigit()]
    return {key for folder in folders for key in os.listdir(folder)}


def pool(cluster, verb, *operands):
    url = f"https://{cluster.host(2)}"
    command = cluster.run_on(2, "sherd-pool", "pool", verb, "--json", "--certs-dir", cluster.certs, url, *operands)
    code = command.wait(ways.HANG_SECONDS)
    with open(f"{cluster.folder}/sherd-pool2.log") as output:
        return code, [one["state"] for one in json.loads(output.read().splitlines()[-1])["pools"]]


def take_over(cluster, kind):
    first = cluster.env["MINIO_VOLUMES"].split()[0]
    cluster.start("minio")
    write(cluster.s3(0))
    written = everything(cluster.s3(0))
    if kind == "rebalance":
        for node in (0, 1):
            subprocess.run(["fallocate", "-l", "600M", f"{cluster.folder}/node{node}/ballast"], check=True)
        time.sleep(12)  # MinIO caches the free space
    held = len(keys_on(cluster, 0))
    cluster.admin(f"decommission start it {first}" if kind == "decommission" else "rebalance start it")
    ways.wait_for("MinIO to move 30 % of the keys", lambda: len(keys_on(cluster, 0)) <= 0.7 * held, pause_seconds=0.01)
    for process in cluster.processes.values():
        process.kill()
    cluster.stop()
    left = keys_on(cluster, 0)
    print(f"   {len(left)} of {held} keys are left, {len(left & keys_on(cluster, 2))} of them in both pools")
    check(f"{kind}: it is half done", True, 0 < len(left) < held)

    cluster.start("sherd")
    check(f"{kind}: states", (0, ["closed" if kind == "decommission" else "open", "open"]), pool(cluster, "status"))
    check(f"{kind}: every version is shown once", written, everything(cluster.s3(1)))
    check(f"{kind}: drain", (0, ["drained", "open"]), pool(cluster, "drain", "1"))
    check(f"{kind}: every version is shown once after the drain", written, everything(cluster.s3(3)))
    for node in (0, 1):
        cluster.kill(node)
    check(f"{kind}: and without the first pool", written, everything(cluster.s3(2)))


def run(kind, folder):
    print(f"-- {kind}", flush=True)
    cluster = both.Cluster(folder, "two-pools")
    mounts = [f"{folder}/node{node}" for node in both.NODES]
    for mount in mounts:
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2g", "tmpfs", mount], check=True)

    try:
        take_over(cluster, kind)
    finally:
        for node in cluster.processes:
            cluster.kill(node)
        subprocess.run(["umount", *mounts], check=True)


if __name__ == "__main__":
    if "HAS_OWN_MOUNTS" not in os.environ:
        os.execvpe("unshare", ["unshare", "--map-root-user", "--mount", sys.executable, *sys.argv],
                   {**os.environ, "HAS_OWN_MOUNTS": "1"})
    ways.run_cases(run, ["decommission", "rebalance"])
