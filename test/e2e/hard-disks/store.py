"""Drives of XFS on loop devices over the model of platter.py, and a server on them."""
import collections
import contextlib
import ctypes
import fcntl
import hashlib
import json
import os
import re
import shutil
import socket
import sqlite3
import subprocess
import sys
import time
import urllib.request

import platter
from client import SECRET, USER, Client

PROGRAM = os.path.abspath(os.environ.get("SHERD_BIN") or "dist/sherd")
IOPS = int(os.environ.get("IOPS") or 150)


def run(*command, **options):
    words = [str(word) for word in command]
    return subprocess.run(words, check=True, capture_output=True, text=True, **options).stdout


def succeeds(*command):
    return subprocess.run(command, capture_output=True).returncode == 0


def wait_for(what, condition, seconds=180):
    until = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < until, f"waited {seconds} s for {what}"
        time.sleep(0.3)


def blank_image(path):
    """An empty XFS with as many allocation groups as a disk of 16 TB has."""
    with open(path, "wb") as image:
        image.truncate(platter.DISK_BYTES)
    run("mkfs.xfs", "-q", "-K", "-s", f"size={platter.BLOCK_BYTES}", "-d", "agcount=16", "-l", "size=128m", path)
    run("fallocate", "--dig-holes", path)
    return path


class Disk:
    """A mounted drive that begins as `image`. With `is_plain` it has no model, and the image itself is written."""

    def __init__(self, cleanup, folder, image, is_plain):
        self.folder = folder
        os.makedirs(folder)
        self.counters = [0, 0, 0]
        file = image if is_plain else self.start_model(cleanup, image)

        self.device = run("losetup", "--find", "--show", "--sector-size", platter.BLOCK_BYTES, file).strip()
        cleanup.enter_context(open(self.device, "rb"))
        run("losetup", "--detach", self.device)  # takes effect when its last user has gone, even after a kill

        self.settings = f"/sys/block/{os.path.basename(self.device)}"
        for name, value in (("read_ahead_kb", "128"), ("rotational", "1")):
            with open(f"{self.settings}/queue/{name}", "w") as setting:
                setting.write(value)

        self.mount()
        cleanup.callback(succeeds, "umount", folder)
        cleanup.callback(self.set_speed, 0)

    def start_model(self, cleanup, image):
        file = f"{self.folder}.disk"
        counters = f"{self.folder}.counters"
        for path, size in ((file, 0), (counters, platter.COUNTERS_BYTES)):
            with open(path, "wb") as made:
                made.truncate(size)
        self.counters = platter.map_counters(counters)

        fuse = os.open("/dev/fuse", os.O_RDWR)
        options = f"fd={fuse},rootmode=100000,user_id=0,group_id=0"
        assert ctypes.CDLL(None).mount(b"disk", file.encode(), b"fuse", 0, options.encode()) == 0, "cannot mount FUSE"

        command = [sys.executable, "-BS", platter.__file__, str(fuse), counters, image, f"{self.folder}.own"]
        model = subprocess.Popen(command, pass_fds=[fuse], start_new_session=True)
        os.close(fuse)
        cleanup.callback(model.wait)
        cleanup.callback(model.kill)
        cleanup.callback(wait_for, f"{file} to be unused", lambda: succeeds("umount", file), 30)
        return file

    def mount(self):
        run("mount", "-t", "xfs", "-o", "nouuid", self.device, self.folder)

    def remount(self):
        """Ends all deferred work of the file system, and empties its cache."""
        run("umount", self.folder)
        self.mount()

    def set_speed(self, iops):
        self.counters[platter.SPEED] = iops

    def counts(self):
        with open(f"{self.settings}/stat") as file:
            stat = [int(word) for word in file.read().split()]
        seeks, passed = self.counters[platter.SEEKS], self.counters[platter.PASSED]
        return collections.Counter(bytes=(stat[2] + stat[6]) * 512, seeks=seeks, passed=passed)


class Store(contextlib.ExitStack):
    """One server and its drives below `folder`, which is removed at the end. `absent` more drives cannot be used."""

    def __init__(self, folder, images, absent=0, is_plain=False):
        super().__init__()
        self.folder = folder
        self.drive_count = len(images) + absent
        self.process = None
        self.client = None

        with contextlib.ExitStack() as cleanup:
            os.makedirs(folder)
            cleanup.callback(shutil.rmtree, folder)
            self.disks = [Disk(cleanup, f"{folder}/d{i + 1}", image, is_plain) for i, image in enumerate(images)]
            self.push(cleanup.pop_all())

        for number in range(len(images) + 1, self.drive_count + 1):
            open(f"{folder}/d{number}", "w").close()

    def start(self, *flags, is_slow=False, program=PROGRAM):
        """`is_slow`: the disks take their time from the first moment. `program` may also be MinIO."""
        self.set_speed(IOPS if is_slow else 0)
        with socket.create_server(("127.0.0.1", 0)) as probe:
            port = probe.getsockname()[1]

        drives = f"d{{1...{self.drive_count}}}" if self.drive_count > 1 else "d1"
        command = [program, "server", "--address", f"127.0.0.1:{port}", *map(str, flags)]
        environment = {
            "HOME": self.folder,
            "SHERD_ALLOW_ROOT_DRIVE": "on",
            "MINIO_UPDATE": "off",
            "MINIO_ROOT_USER": USER,
            "MINIO_ROOT_PASSWORD": SECRET,
            "MINIO_BROWSER": "off",
            "MINIO_PROMETHEUS_AUTH_TYPE": "public",
        }
        with open(f"{self.folder}/log", "wb") as log:
            self.process = subprocess.Popen([*command, f"{self.folder}/{drives}"], stdout=log, stderr=log, env=environment)
        self.callback(self.kill, self.process)

        self.client = Client(port)
        wait_for("the server", lambda: self.process.poll() is not None or self.client.get("/").ok)
        assert self.process.poll() is None, self.log()[-600:]

    def kill(self, process):
        self.set_speed(0)
        process.kill()
        process.wait()

    def stop(self):
        """Leaves the drives cold."""
        self.set_speed(0)
        self.process.terminate()
        self.process.wait(120)
        for disk in self.disks:
            disk.remount()

    def make_bucket(self, name):
        wait_for(f"the bucket {name}", lambda: self.client.put(f"/{name}").ok)

    def make_due(self, *jobs):
        """Of "scan" and "scrub", these begin a round at the next start, and the others have just ended one."""
        for job in ("scan", "scrub"):
            when_ms = 0 if job in jobs else int(time.time() * 1000)
            for disk in self.disks:
                os.makedirs(f"{disk.folder}/.minio.sys/sherd/{job}", exist_ok=True)
                with open(f"{disk.folder}/.minio.sys/sherd/{job}/position.json", "w") as file:
                    json.dump({"version": 1, "round": 9, "startedMs": when_ms, "endedMs": when_ms}, file)

    def set_speed(self, iops):
        for disk in self.disks:
            disk.set_speed(iops)

    def settle(self):
        """Waits until the start has done its IO, and lets the disks take their time from then on."""
        for _ in range(20):
            before = self.counts()
            time.sleep(1)
            if self.counts() == before:
                break
        self.set_speed(IOPS)

    def counts(self):
        return sum((disk.counts() for disk in self.disks), collections.Counter())

    def metric(self, name):
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f"http://127.0.0.1:{self.client.port}/minio/v2/metrics/node") as response:
            text = response.read().decode()
        return sum(float(value) for value in re.findall(rf"^{name}(?:{{.*}})? (\S+)$", text, re.M))

    def peak_mib(self):
        with open(f"/proc/{self.process.pid}/status") as status:
            return int(re.search(r"VmHWM:\s+(\d+)", status.read())[1]) // 1024

    def log(self):
        with open(f"{self.folder}/log", errors="replace") as file:
            return file.read()

    def trouble(self):
        """Lines of the log about drives that went offline, lost indexes, and a blocked event loop."""
        pattern = "offline|not responding|cannot be used|timed out|event loop blocked"
        return [line for line in self.log().splitlines() if re.search(pattern, line)]


def key(number, folders=0):
    """64 hex digits, as content-addressed stores have."""
    name = hashlib.sha256(b"%d" % number).hexdigest()
    return f"{int(name[:6], 16) % folders:03}/{name}" if folders else name


def prepared_images(top, drives, count, folders=0, by_copies=False):
    """Images of drives with `count` objects of one byte in the bucket `old`. IMAGES keeps them for later runs."""
    place = os.path.join(os.environ.get("IMAGES") or top, f"{drives}x{count}-{folders}")
    images = [f"{place}/d{i}.img" for i in range(drives)]
    os.makedirs(place, exist_ok=True)

    with open(f"{place}/lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # another run may be preparing them
        if os.path.exists(f"{place}/done"):
            return images

        with Store(f"{top}/filling", [blank_image(image) for image in images], is_plain=True) as store:
            store.start()
            store.make_bucket("old")
            store.client.fill("old", [key(number, folders) for number in range(1 if by_copies else count)])
            store.stop()
            for disk in store.disks if by_copies else []:
                multiply(disk.folder, count)

        open(f"{place}/done", "w").close()
    return images


def multiply(drive, count):
    """Makes `count` objects of the only one, much faster than PUTs. They share its xl.meta, which has no name in it."""
    names = [key(number) for number in range(1, count)]
    bucket = os.open(f"{drive}/old", os.O_RDONLY)
    for name in names:
        os.mkdir(name, dir_fd=bucket)
        os.link(f"{key(0)}/xl.meta", f"{name}/xl.meta", src_dir_fd=bucket, dst_dir_fd=bucket)
    os.close(bucket)

    path = f"{drive}/.minio.sys/sherd/index.db"
    with contextlib.closing(sqlite3.connect(path)) as index, index:
        index.execute("pragma cache_size = -400000")
        group, _, *rest = index.execute("select * from rows").fetchone()
        index.executemany(f"insert into rows values (?, ?{', ?' * len(rest)})", ((group, name, *rest) for name in names))
        index.execute("update sums set amount = amount * ?", [count])
        index.execute("delete from notes where name = 'folders'")  # or the changed folder would cause a rebuild
    run("bun", os.path.join(os.path.dirname(__file__), "../../support/index-checksums.ts"), path)
