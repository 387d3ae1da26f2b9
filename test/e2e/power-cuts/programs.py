"""Helpers for running other programs and waiting for them."""
import subprocess
import time

# Only a hang should reach this timeout, however slow the machine is.
TIMEOUT_SECONDS = 180
POLL_SECONDS = 0.05


def run(*command):
    """Raises RuntimeError with the program's message if the program fails."""
    result = subprocess.run(command, capture_output=True, text=True)
    if result.returncode != 0:
        raise RuntimeError(f"{' '.join(command)}: {result.stderr.strip()}")


def copy_image(source, target):
    run("cp", "--sparse=always", source, target)


def wait_for(what, condition):
    """Polls until `condition` returns a true value, and returns that value. Raises TimeoutError otherwise."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while time.monotonic() < deadline:
        value = condition()
        if value:
            return value
        time.sleep(POLL_SECONDS)
    raise TimeoutError(f"waited {TIMEOUT_SECONDS} s for {what}")


def unmount(path):
    """Retries, because a killed process or a loop device releases its files only after a moment."""
    wait_for(f"{path} to be unused", lambda: subprocess.run(["umount", path], capture_output=True).returncode == 0)
