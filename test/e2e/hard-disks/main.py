#!/usr/bin/env python3
"""A real server on hard disks with a cold cache: XFS on the model of platter.py.

    [SHERD_BIN=dist/sherd] python3 test/e2e/hard-disks/main.py [CASE…]

Each case takes one to five minutes. A busy machine lowers the measured rates, but hardly changes the counts.
Needs root, mkfs.xfs, loop devices and /dev/fuse; `--missing` prints what is not there. The drives take up to 6 GB below
TMPDIR. IOPS (150) is the speed of a disk, KEYS the size of the prepared stores, and PHASE (30) the seconds of a phase.
IMAGES=folder keeps the prepared stores for later runs. Last line: the counts.
"""
import os
import random
import shutil
import signal
import sys
import tempfile
import time
import traceback

sys.dont_write_bytecode = True
import platter
from client import run_load
from store import IOPS, PROGRAM, Store, blank_image, key, prepared_images, run, wait_for

MIB = 1 << 20
PHASE_SECONDS = int(os.environ.get("PHASE") or 30)
LARGE_KEYS = int(os.environ.get("KEYS") or 600_000)
AGED_KEYS = int(os.environ.get("KEYS") or 50_000)
AGED_FOLDERS = 100
results = []


def check(what, is_good, seen):
    results.append(bool(is_good))
    print("ok  " if is_good else "FAIL", f"{what}: {str(seen)[:900]}", flush=True)


def check_healthy(store, load):
    check("no request fails", not load.failures, dict(load.failures) or load)
    check("no request takes 10 s", load.worst_ms < 10_000, f"{load.worst_ms:.0f} ms")
    check("drives, indexes and event loop keep working", not store.trouble(), store.trouble()[:3])


# ---- requests

def read_small_objects(store):
    for disk in store.disks:
        os.listdir(f"{disk.folder}/old")
    return run_load(lambda number: store.client.get(f"/old/{key(number)}"), range(1, 800, 50))


def latency(top):
    """One client reads small objects from a cold set of 16 drives, which should seek at the same time."""
    with Store(f"{top}/store", prepared_images(top, 16, 800)) as store:
        store.make_due()
        store.start("--processes", 1, "--codec-threads", 16)  # the threads of a machine with 16 cores
        store.settle()

        load = read_small_objects(store)
        check("a cold GET takes five seeks at most", not load.failures and load.median_ms <= 5000 / IOPS, load)


def one_slow(top):
    """Four drives of sixteen are away, as when a node restarts. One of the others takes 300 ms for a seek."""
    with Store(f"{top}/store", prepared_images(top, 16, 800)[:12], absent=4) as store:
        store.make_due()
        store.start("--processes", 1)
        store.settle()
        store.disks[0].set_speed(3.3)

        load = read_small_objects(store)
        check("a read waits for a drive that it needs", not load.failures, dict(load.failures) or load)


def streams(top):
    """Eight cold downloads at once. The bytes that each seek brings decide the rate."""
    with Store(f"{top}/store", [blank_image(f"{top}/blank.img")] * 4) as store:
        body = os.urandom(64 * MIB)
        store.start()
        store.make_bucket("large")
        run_load(lambda number: store.client.put(f"/large/{number}", body), range(8), clients=8)
        store.stop()

        store.make_due()
        store.start()
        store.settle()
        before = store.counts()
        load = run_load(lambda number: store.client.get(f"/large/{number}"), range(8), clients=8)

        counts = store.counts() - before
        kib = counts["bytes"] / 1024 / counts["seeks"]
        check("no download fails", not load.failures, dict(load.failures) or load)
        check("a seek brings 1 MiB or more", kib >= 1024, f"{kib:.0f} KiB")


def sustained(top):
    """Clients write for so long that the commit log must be applied meanwhile."""
    with Store(f"{top}/store", [blank_image(f"{top}/blank.img")]) as store:
        store.start()
        store.make_bucket("new")
        store.settle()

        body = os.urandom(4096)
        put = lambda number: store.client.put(f"/new/{key(number, AGED_FOLDERS)}", body)
        check_healthy(store, run_load(put, range(80_000), clients=32, seconds=2 * PHASE_SECONDS))


def neighbour(top):
    """Another program has written 7,000 scattered pages to the only drive, and has not synced them."""
    with Store(f"{top}/store", [blank_image(f"{top}/blank.img")]) as store:
        store.start()
        store.make_bucket("new")
        store.settle()

        with open(f"{store.disks[0].folder}/neighbour", "wb", buffering=0) as file:
            os.posix_fallocate(file.fileno(), 0, 7000 * 2 * MIB)
            for page in range(7000):
                os.pwrite(file.fileno(), bytes([1]) * 4096, page * 2 * MIB)

        body = os.urandom(256 << 10)
        check_healthy(store, run_load(lambda number: store.client.put(f"/new/{number}", body), range(5)))
        check_healthy(store, run_load(lambda number: store.client.put(f"/bucket{number}"), range(2)))


def seeks_per_put(top, program, clients):
    """Counts the deferred work too, up to the end of a clean stop."""
    with Store(f"{top}/store", [blank_image(f"{top}/blank.img")]) as store:
        store.start(program=program)
        store.make_bucket("new")
        store.settle()

        count = 100 if clients == 1 else 400
        body = os.urandom(256 << 10)
        before = store.counts()
        load = run_load(lambda number: store.client.put(f"/new/{key(number, 10)}", body), range(count), clients)
        assert not load.failures, dict(load.failures)
        store.stop()

        seeks = (store.counts() - before)["seeks"] / count
        print(f"     {os.path.basename(program)}, {clients} clients: {seeks:.1f} seeks for a PUT; {load}")
        return seeks


def put_cost(top):
    """PUTs of 256 KiB on a dedicated disk, compared with MinIO from the PATH."""
    minio = shutil.which("minio")
    assert minio, "this case needs minio"
    for clients in (1, 16):
        ratio = seeks_per_put(top, PROGRAM, clients) / seeks_per_put(top, minio, clients)
        check(f"with {clients} clients a PUT takes fewer seeks than on MinIO", ratio < 1, f"{ratio:.2f} of MinIO's")


# ---- a large store. One drive shows what happens to all drives of a set, since they have the same keys.

def large_store(top):
    return Store(f"{top}/store", prepared_images(top, 1, LARGE_KEYS, by_copies=True))


def cold_index(top):
    """Clients write new random keys into a bucket whose folder is in the cache, and whose key index is not."""
    with large_store(top) as store:
        warm_up = "import os; os.listdir(); [os.path.exists(os.urandom(8).hex()) for _ in range(15_000)]"
        run(sys.executable, "-c", warm_up, cwd=f"{store.disks[0].folder}/old")
        store.make_due()
        store.start()
        store.settle()

        body = os.urandom(4096)
        put = lambda number: store.client.put(f"/old/{key(number)}", body)
        check_healthy(store, run_load(put, range(LARGE_KEYS, 2 * LARGE_KEYS), clients=32, seconds=4 * PHASE_SECONDS))


def index_check(top):
    """A round of the scanner ends while the key index is not in the cache. Clients write keys in order."""
    with large_store(top) as store:
        store.make_due()
        store.start()
        store.make_bucket("new")
        # A walk of the bucket would take hours. Its rows stay in the index.
        os.rename(f"{store.disks[0].folder}/old", f"{store.disks[0].folder}/.old")
        store.stop()

        store.make_due("scan")
        store.start(is_slow=True)
        time.sleep(10)

        body = os.urandom(64 << 10)
        put = lambda number: store.client.put(f"/new/{number:08}", body)
        check_healthy(store, run_load(put, range(4000), clients=8, seconds=2 * PHASE_SECONDS))
        check("a round has ended", store.metric("sherd_scanner_rounds_total") > 0, "sherd_scanner_rounds_total")


def flat_folder(top):
    """The scrub comes to a folder with very many keys, while eight clients read.

    The disk runs at a quarter of its speed. That stands for a folder four times as large.
    """
    with large_store(top) as store:
        store.make_due("scrub")
        store.start(is_slow=True)
        store.set_speed(IOPS / 4)

        numbers = random.Random(1).choices(range(LARGE_KEYS), k=50_000)
        get = lambda number: store.client.get(f"/old/{key(number)}")
        check_healthy(store, run_load(get, numbers, clients=8, seconds=4 * PHASE_SECONDS))
        print(f"     peak memory: {store.peak_mib()} MiB")


# ---- background work

def aged_store(top):
    return Store(f"{top}/store", prepared_images(top, 4, AGED_KEYS, AGED_FOLDERS))


def read_randomly(store, clients, pause=0):
    """Returns the load of one phase, and the percentage of the time for which the disks were busy."""
    numbers = random.Random(clients).sample(range(AGED_KEYS), min(AGED_KEYS, 30_000))
    get = lambda number: store.client.get(f"/old/{key(number, AGED_FOLDERS)}")
    before = store.counts()
    load = run_load(get, numbers, clients, PHASE_SECONDS, pause)

    counts = store.counts() - before
    busy_seconds = counts["seeks"] / IOPS + counts["passed"] / platter.BYTES_PER_SECOND
    return load, 100 * busy_seconds / load.seconds / len(store.disks)


def background(top):
    """A client reads beside the scanner."""
    with aged_store(top) as store:
        store.make_due()
        store.start()
        store.settle()
        _, alone = read_randomly(store, clients=1, pause=0.3)

    with aged_store(top) as store:
        store.make_due("scan")
        store.start()
        wait_for("the scanner", lambda: store.metric("minio_node_scanner_objects_scanned") > 0)
        store.set_speed(IOPS)
        _, beside = read_randomly(store, clients=1, pause=0.3)

    check("the scanner takes a tenth of the disks at most", beside - alone <= 10, f"{beside - alone:.0f} %")


def takeover(top):
    """Four clients read during the first start on drives that MinIO has used last."""
    with aged_store(top) as store:
        store.make_due()
        store.start(is_slow=True)
        usual, _ = read_randomly(store, clients=4)

    with aged_store(top) as store:
        for disk in store.disks:
            shutil.rmtree(f"{disk.folder}/.minio.sys/sherd")
            shutil.rmtree(f"{disk.folder}/.minio.sys/tmp")
            disk.remount()
        store.start(is_slow=True)
        first, _ = read_randomly(store, clients=4)
        check_healthy(store, first)

    print(f"     clients get {100 * first.rate / usual.rate:.0f} % of their usual rate; the goal is 60 %")


CASES = [
    one_slow, latency, streams, sustained, neighbour, put_cost, cold_index, index_check, flat_folder, background, takeover,
]


def missing():
    needs = {
        "root": os.geteuid() == 0,
        "mkfs.xfs": shutil.which("mkfs.xfs"),
        "loop devices": os.path.exists("/dev/loop-control"),
        "/dev/fuse": os.path.exists("/dev/fuse"),
    }
    return ", ".join(name for name, is_there in needs.items() if not is_there)


def run_cases(names):
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))
    with tempfile.TemporaryDirectory(prefix="sherd-disks-") as top:
        for case in CASES:
            if names and case.__name__ not in names:
                continue

            print(f"# {case.__name__}: {case.__doc__.splitlines()[0]}", flush=True)
            try:
                case(top)
            except Exception:
                check("the case runs to its end", False, traceback.format_exc()[-900:])

    print(f"{results.count(True)} passed, {results.count(False)} failed")
    sys.exit(0 if all(results) else 1)


def main(arguments):
    if arguments[:1] == ["--inside"]:
        return run_cases(arguments[1:])

    names = [case.__name__ for case in CASES]
    if not set(arguments) <= set(names):
        sys.exit(f"{__doc__}\nCases: {' '.join(names)}")
    if missing():
        sys.exit(f"this needs {missing()}")

    # In a namespace of its own, the mounts end with the process.
    os.execvp("unshare", ["unshare", "--mount", sys.executable, __file__, "--inside", *arguments])


if __name__ == "__main__":
    main(sys.argv[1:])
