"""Records one run of the workload, and chooses the positions at which the power is cut.

Uniformly random cuts would rarely hit the moments at which the server begins to rely on a sync. The recording therefore
contains each such moment and notes its position, and `choose_cuts` takes turns among the kinds of moments.
"""
import itertools
import time

import journal
from programs import wait_for
from server import read_commit_logs

METRICS_POLL_SECONDS = 0.25
# A server finishes some of its recovery after it has begun to serve.
EVENTS_AFTER_START = 200


class Recording:
    def __init__(self, server, workload, position):
        self.server = server
        self.workload = workload
        self.position = position
        self.client = None
        self.last_poll = 0

        # Positions in the journal, and ranges of positions.
        self.checkpoints = []
        self.idle_checkpoint = 0
        self.clean_stop = 0
        self.restarts = []
        self.last_shutdown = 0
        self.end = 0

    def run(self, seconds):
        """Runs the workload for `seconds` in total, on three server processes in turn."""
        self.start()
        self.load(0.5 * seconds)
        self.idle_until_checkpoint()
        self.idle_checkpoint = self.position.now()
        self.load(0.2 * seconds)
        self.shut_down(self.server.kill)

        self.start()
        self.load(0.2 * seconds)
        self.shut_down(self.server.stop)
        self.clean_stop = self.position.now()

        self.start()
        self.load(0.1 * seconds)
        self.shut_down(self.server.kill)

        self.workload.finish()
        self.end = self.position.now()

    def start(self):
        self.client = self.server.start()
        self.last_poll = time.monotonic()
        self.restarts.append(range(self.last_shutdown, self.position.now() + EVENTS_AFTER_START))

    def shut_down(self, stop_server):
        self.workload.pause()
        self.last_shutdown = self.position.now()
        stop_server()

    def load(self, seconds):
        self.workload.resume(self.client)
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            self.poll_checkpoints()

    def idle_until_checkpoint(self):
        """Waits until a checkpoint on every drive has released all records.

        A checkpoint under load releases only the oldest records, whose keys have mostly been overwritten since.
        """
        self.workload.pause()
        finished = set()

        def are_all_finished():
            logs, checkpointed = self.poll_checkpoints()
            finished.update(drive for drive in checkpointed if logs[drive].unapplied_keys == 0)
            return len(finished) == len(logs)

        wait_for("a checkpoint on every drive", are_all_finished)

    def poll_checkpoints(self):
        """Returns each drive's CommitLog, and the indexes of the drives with a checkpoint since the last poll."""
        time.sleep(METRICS_POLL_SECONDS)
        previous_poll = self.last_poll
        self.last_poll = time.monotonic()
        logs = read_commit_logs(self.client)

        elapsed = time.monotonic() - previous_poll
        checkpointed = [drive for drive, log in enumerate(logs) if log.checkpoint_age_seconds < elapsed]
        if checkpointed:
            self.checkpoints.append(self.position.now())
        return logs, checkpointed

    def choose_cuts(self, events, acknowledgements, count, rng):
        """Returns up to `count` pairs of a position and its description, in the order of the positions."""
        # A cut at a flush's index falls just before that flush, when the most writes are unflushed.
        flushes = [index for index, event in enumerate(events[:self.end]) if event.kind == journal.FLUSH]
        restart_flushes = [index for index in flushes if any(index in restart for restart in self.restarts)]

        def after_acknowledgement():
            # Choose the operation first, so that rare operations are cut as often as PUTs.
            operation = rng.choice(sorted(acknowledgements))
            return rng.choice(acknowledgements[operation]), f"after {operation}"

        kinds = [
            lambda: (rng.choice(self.checkpoints), "after a checkpoint"),
            after_acknowledgement,
            lambda: (rng.choice(flushes), "before a flush"),
            after_acknowledgement,
            lambda: (rng.choice(restart_flushes), "during a stop or start"),
        ]

        cuts = {self.idle_checkpoint: "after an idle checkpoint", self.clean_stop: "after a clean stop"}

        # A recording has few checkpoints, so some choices repeat a position.
        for choose in itertools.islice(itertools.cycle(kinds), 10 * count):
            position, description = choose()
            if len(cuts) < count:
                cuts.setdefault(position, description)
        return sorted(cuts.items())
