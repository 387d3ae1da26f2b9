"""The concurrent clients, and the registers that each of them changes."""
import random
import threading
import time
import traceback

from client import RequestFailed
from objects import KIB, LOCKED_BUCKET, MIB, PLAIN_BUCKET, VERSIONED_BUCKET, Key
from programs import POLL_SECONDS
from settings import Bucket, Policy, User

# Changes of settings are slow and cause many flushes. Without a pause they would dominate the journal.
SETTINGS_PAUSE_SECONDS = 0.03


def make_buckets(client):
    client.call("PUT", f"/{PLAIN_BUCKET}")
    client.call("PUT", f"/{LOCKED_BUCKET}", headers={"x-amz-bucket-object-lock-enabled": "true"})

    versioning = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    client.call("PUT", f"/{VERSIONED_BUCKET}")
    client.call("PUT", f"/{VERSIONED_BUCKET}", versioning, query={"versioning": ""})


def make_register_groups(position, drive_count, folder):
    """Returns one list of registers for each client."""
    # Bodies just below the inline limit fill the commit log fastest. The limit applies to each shard.
    inline = 120 * KIB * max(1, drive_count // 2)
    mixed = [0, 30, 3000, inline, inline, 300 * KIB, MIB + 77]

    flat = [Key(position, PLAIN_BUCKET, f"flat-{n:02}", mixed) for n in range(16)]
    nested = [Key(position, PLAIN_BUCKET, f"deep/{n % 3}/{n % 5}/key-{n:02}", mixed) for n in range(16)]
    small = [Key(position, PLAIN_BUCKET, f"deep/{n % 3}/small-{n:03}", [inline, inline, 200]) for n in range(100)]
    locked = [Key(position, LOCKED_BUCKET, f"key-{n}", [20, 300 * KIB], versions_max=4) for n in range(5)]

    sizes = [20, 9000, 300 * KIB]
    versioned = [Key(position, VERSIONED_BUCKET, f"{n % 2}/key-{n}", sizes, versions_max=5) for n in range(6)]
    # The inline versions of this key add up to a large xl.meta.
    versioned.append(Key(position, VERSIONED_BUCKET, "many", [15 * KIB], versions_max=30))

    settings = [Bucket(position, f"temporary-{n}") for n in range(3)]
    settings += [Policy(position, f"policy-{n}") for n in range(2)]
    settings.append(User(position, "anna", folder))

    return [flat, nested, small, versioned, locked, settings]


class Workload:
    """Runs one thread for each group of registers. The threads send requests only between `resume` and `pause`."""

    def __init__(self, register_groups, rng):
        self.client = None
        self.is_finished = False
        # What went wrong without any power cut.
        self.failures = []

        self.threads = []
        for registers in register_groups:
            own_rng = random.Random(rng.random())
            thread = threading.Thread(target=self.run_client, args=(registers, own_rng), daemon=True)
            thread.start()
            self.threads.append(thread)

    def resume(self, client):
        self.client = client

    def pause(self):
        """Does not wait for the requests in progress, so that a kill or a stop can interrupt them."""
        self.client = None

    def finish(self):
        self.is_finished = True
        for thread in self.threads:
            thread.join()

    def run_client(self, registers, rng):
        try:
            while not self.is_finished:
                client = self.client
                if client is None:
                    time.sleep(POLL_SECONDS)
                else:
                    self.change(rng.choice(registers), client, rng)
        except Exception:
            self.failures.append(f"a client crashed: {traceback.format_exc()}")

    def change(self, register, client, rng):
        try:
            mismatch = None if register.is_known else register.resolve(client)
            if mismatch is not None:
                self.failures.append(f"after a restart: {mismatch}")
            register.step(client, rng)
        except RequestFailed as error:
            if self.client is client:
                self.failures.append(f"a request to a healthy server failed: {register.name}: {error}")
            time.sleep(POLL_SECONDS)

        if not isinstance(register, Key):
            time.sleep(SETTINGS_PAUSE_SECONDS)
