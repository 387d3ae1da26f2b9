"""The server under test."""
import collections
import json
import os
import re
import subprocess

from client import ACCESS_KEY, ADMIN, SECRET_KEY, Client
from programs import TIMEOUT_SECONDS, wait_for

PROGRAM = os.path.abspath(os.environ.get("SHERD_BIN") or "dist/sherd")
# With the smallest commit log and a short delay, a few seconds of load cause checkpoints and reuse log segments.
FLAGS = ["--json", "--address", "127.0.0.1:0", "--log-size", "48MiB", "--apply-after", "1s"]

CommitLog = collections.namedtuple("CommitLog", "checkpoint_age_seconds unapplied_keys")


class Server:
    def __init__(self, folder, drives):
        self.drives = drives
        self.log_path = f"{folder}/server.log"
        self.process = None
        open(self.log_path, "w").close()

    def start(self):
        """Returns a client once the server answers requests. Raises RuntimeError if the server exits instead."""
        environment = {
            # Anything that the server keeps in its home folder must go back in time with the drives.
            "HOME": f"{self.drives.mount_points[0]}/home",
            "MINIO_ROOT_USER": ACCESS_KEY,
            "MINIO_ROOT_PASSWORD": SECRET_KEY,
            "MINIO_BROWSER": "off",
            "MINIO_UPDATE": "off",
            "MINIO_PROMETHEUS_AUTH_TYPE": "public",
        }
        command = [PROGRAM, "server", *FLAGS, self.drives.server_argument]
        with open(self.log_path, "wb") as log:
            self.process = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

        return wait_for("the server to start", self.connect)

    def connect(self):
        if self.process.poll() is not None:
            raise RuntimeError(f"the server exited with {self.process.returncode} during its start")

        listening = re.search(r'"event":"listening".*?"address":"(?:http://)?([^"]+)"', self.read_log())
        if listening is None:
            return None

        client = Client(listening[1])
        return client if client.send("GET", "/").ok else None

    def stop(self):
        """Shuts the server down cleanly."""
        self.process.terminate()
        if self.process.wait(TIMEOUT_SECONDS) != 0:
            raise RuntimeError(f"the server exited with {self.process.returncode} during a clean stop")

    def kill(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def read_log(self):
        with open(self.log_path, errors="replace") as log:
            return log.read()

    def warnings(self):
        """Returns the lines that the latest process logged above the level `info`, or outside its logger."""
        routine = re.compile(r'"level":"info"|"event":"listening"')
        return [line for line in self.read_log().splitlines() if not routine.search(line)]


def read_commit_logs(client):
    """Returns a CommitLog for each drive."""
    metrics = client.call("GET", "/minio/v2/metrics/node").body.decode()

    def values(name):
        return [float(value) for value in re.findall(rf"^sherd_commit_log_{name}\S* (\S+)$", metrics, re.M)]

    return list(map(CommitLog, values("checkpoint_age_seconds"), values("unapplied_keys")))


def read_status(client):
    """Returns the facts behind `sherd status`."""
    return json.loads(client.call("GET", f"{ADMIN}/sherd/summary").body)
