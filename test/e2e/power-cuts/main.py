#!/usr/bin/env python3
"""Cuts the power under a real server on real file systems, and verifies every acknowledged change. See README.md.

    [SHERD_BIN=dist/sherd] [SEED=1] [SHORT=1] python3 test/e2e/power-cuts/main.py [CASE…]

Each case runs in its own mount and PID namespaces. However the case ends, the kernel then kills its processes, unmounts
its file systems and frees its loop devices, so the other modules need no cleanup after an error.
"""
import os
import random
import signal
import subprocess
import sys
import tempfile
import time
import traceback

sys.dont_write_bytecode = True
from case import Case, CaseRun, Effort
from drives import BTRFS, EXT4, XFS
from programs import run

CASES = {
    "ext4": Case(EXT4),
    "xfs": Case(XFS),
    "btrfs": Case(BTRFS),
    "bindfs": Case(XFS, fuse_program="bindfs"),
    "mergerfs": Case(XFS, fuse_program="mergerfs"),
    "ext4-four": Case(EXT4, drive_count=4),
    "bindfs-four": Case(XFS, drive_count=4, fuse_program="bindfs"),
    "xfs-lost-drive": Case(XFS, drive_count=4, loses_drive=True),
    "mergerfs-rebuild": Case(XFS, drive_count=4, fuse_program="mergerfs", rebuilds_drive=True),
    "lying-disk": Case(EXT4, ignores_flushes=True),
}

SEED = int(os.environ.get("SEED") or 1)
IS_SHORT = os.environ.get("SHORT") == "1"

# Each program passes its own death on to the next, and the death of the namespace's first process kills the others.
IN_NAMESPACES = ["setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "--pid", "--mount-proc", "--kill-child"]


def effort_for(case):
    # A cut takes longer to check on more drives or on FUSE, and a rebuild is checked twice.
    cuts = 48 if case.drive_count == 1 else 20
    if case.fuse_program:
        cuts //= 2
    if case.rebuilds_drive:
        cuts //= 2

    if not IS_SHORT:
        return Effort(generations=2, load_seconds=12, cuts=cuts)
    return Effort(generations=2 if case.rebuilds_drive else 1, load_seconds=5, cuts=max(3, cuts // 3))


def run_inside_namespaces(name, folder):
    run("mount", "-t", "tmpfs", "-o", "size=7g", "none", folder)
    case = CASES[name]
    case_run = CaseRun(case, effort_for(case), folder, random.Random(f"{name} {SEED}"))

    try:
        return case_run.run()
    except Exception:
        traceback.print_exc(file=sys.stdout)
        case_run.print_server_warnings()
        return False


def run_case(name):
    """Returns whether the case has passed."""
    print(f"{name}, seed {SEED}")
    began = time.monotonic()

    with tempfile.TemporaryDirectory(prefix="power-cuts-") as folder:
        result = subprocess.run([*IN_NAMESPACES, sys.executable, __file__, "--inside", name, folder])

    has_passed = result.returncode == 0
    print(f"{'passed' if has_passed else 'FAILED'}: {name} in {time.monotonic() - began:.0f} s\n")
    return has_passed


def main(arguments):
    sys.stdout.reconfigure(line_buffering=True)
    if arguments[:1] == ["--inside"]:
        return run_inside_namespaces(*arguments[1:])

    if not set(arguments) <= set(CASES):
        sys.exit(f"The cases are: {' '.join(CASES)}")

    # An exception makes `run_case` kill the case and remove its folder.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit("interrupted"))
    os.environ["PATH"] += ":/usr/sbin:/sbin"

    results = [run_case(name) for name in arguments or CASES]
    print(f"{results.count(True)} passed, {results.count(False)} failed, 0 skipped")
    return all(results)


if __name__ == "__main__":
    sys.exit(0 if main(sys.argv[1:]) else 1)
