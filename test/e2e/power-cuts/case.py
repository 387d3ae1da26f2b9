"""Runs one case: records the workload, and checks the server on the disks that each chosen cut leaves behind.

A case has one or more *generations*. Each later generation records its workload on disks that a cut of the previous one
left behind, so its cuts also fall into the recovery from a power failure.

Each disk has these images, all in memory:

    base     the disk at the start of the generation; the replay then moves it forward to each cut
    live     the disk on which the workload runs
    cut      the disk after a cut, on which the server is checked
    next     the untouched copy of one `cut` image, which becomes the next generation's `base`
"""
import os
from dataclasses import dataclass

import journal
from checker import Checker, uploads_of, wait_for_writes
from client import RequestFailed
from drives import Drives, FileSystem
from programs import copy_image
from recorder import recording_disks
from recording import Recording
from register import acknowledgements
from server import Server
from workload import Workload, make_buckets, make_register_groups

DETAILS_SHOWN = 4
# On FUSE, a start after a crash waits eight seconds for the previous owner's lease. Only this share of the cuts keeps
# the lease, so that a run has time for more cuts.
LEASE_KEPT_CHANCE = 0.2


@dataclass(frozen=True)
class Case:
    file_system: FileSystem
    drive_count: int = 1
    fuse_program: str = None
    # After each cut, a random drive is replaced with an empty one.
    loses_drive: bool = False
    # The last drive is replaced before the second generation, so that cuts fall into its rebuild.
    rebuilds_drive: bool = False
    # The disks lose flushed writes. The case passes only if the checker finds a loss.
    ignores_flushes: bool = False


@dataclass(frozen=True)
class Effort:
    generations: int
    # Both are per generation.
    load_seconds: float
    cuts: int


class CaseRun:
    """Prints a line for each check. `folder` is an empty folder with room for the images."""

    def __init__(self, case, effort, folder, rng):
        self.case = case
        self.effort = effort
        self.folder = folder
        self.rng = rng

        self.position_path = f"{folder}/position"
        self.position = journal.Position(self.position_path)
        self.drives = Drives(folder, case.drive_count, case.file_system, case.fuse_program)
        self.server = Server(folder, self.drives)
        self.register_groups = make_register_groups(self.position, case.drive_count, folder)
        self.registers = [register for group in self.register_groups for register in group]

        self.has_failed = False
        self.has_found_loss = False

    def run(self):
        """Returns whether the case has passed."""
        self.create_store()
        for number in range(1, self.effort.generations + 1):
            if self.case.rebuilds_drive and number > 1:
                self.drives.format(self.images("base")[-1])

            self.run_generation(number)
            if self.has_failed or self.has_found_loss:
                break  # the next generation would start from damaged disks

        if self.case.ignores_flushes and not self.has_found_loss:
            self.report("the checker", ["it found no loss, although the disk ignores flushes"])
        return not self.has_failed

    def images(self, role):
        return [f"{self.folder}/{role}{number}.img" for number in range(self.case.drive_count)]

    def create_store(self):
        for image in self.images("base"):
            self.drives.format(image)

        self.drives.mount(self.images("base"))
        make_buckets(self.server.start())
        self.server.stop()
        self.drives.unmount()

    def run_generation(self, number):
        recording, events = self.record()
        acknowledged = acknowledgements([*self.registers, *uploads_of(self.registers)])
        changes = sum(len(positions) for positions in acknowledged.values())
        summary = f"{changes} changes, {len(recording.checkpoints)} checkpoints, {len(events)} writes and flushes"
        self.report(f"generation {number}: {summary}", recording.workload.failures)

        cuts = recording.choose_cuts(events, acknowledged, self.effort.cuts, self.rng)
        # An early cut would leave the next generation with an almost empty store.
        continued_cut, _ = self.rng.choice(cuts[len(cuts) // 3:])

        replay = journal.Replay(events, self.images("base"), self.case.ignores_flushes)
        for cut, description in cuts:
            replay.advance_to(cut)
            survival = self.write_cut_images(replay)
            if cut == continued_cut:
                self.copy_images("cut", "next")

            unflushed = sum(len(writes) for writes in replay.unflushed)
            self.check_cut(cut, f"cut at {cut}, {description}; of {unflushed} unflushed writes, {survival} kept")

        for register in self.registers:
            register.continue_from(continued_cut)
        for next_image, base_image in zip(self.images("next"), self.images("base")):
            os.rename(next_image, base_image)

    def copy_images(self, source_role, target_role):
        for source, target in zip(self.images(source_role), self.images(target_role)):
            copy_image(source, target)

    def record(self):
        """Returns the Recording and the events of its journal."""
        journal_path = f"{self.folder}/journal"
        self.copy_images("base", "live")
        self.position.reset()

        recording = Recording(self.server, Workload(self.register_groups, self.rng), self.position)
        with recording_disks(self.images("live"), journal_path, self.position_path) as disks:
            self.drives.mount(disks)
            recording.run(self.effort.load_seconds)
            self.drives.unmount()

        events = journal.read_events(journal_path)
        for path in [journal_path, *self.images("live")]:
            os.unlink(path)
        return recording, events

    def write_cut_images(self, replay):
        """Returns which of the unflushed writes the images have."""
        # A lying disk that kept random writes would mostly break its file system, and so never reach the checker.
        survival = "none" if self.case.ignores_flushes else self.rng.choice(journal.SURVIVALS)
        for disk, image in enumerate(self.images("cut")):
            replay.write_image(disk, image, survival, self.rng)
        return survival

    def check_cut(self, cut, title):
        if self.case.loses_drive:
            lost = self.rng.randrange(self.case.drive_count)
            self.drives.format(self.images("cut")[lost])
            title += f"; drive {lost} replaced"

        keeps_lease = not self.case.fuse_program or self.rng.random() < LEASE_KEPT_CHANCE
        if not keeps_lease:
            title += "; lease removed"

        checker = Checker(self.registers, cut)
        try:
            self.drives.mount(self.images("cut"))
            if not keeps_lease:
                self.drives.remove_leases()
            self.serve_and_check(checker)
        except (RequestFailed, RuntimeError, TimeoutError) as error:
            checker.problems.append(str(error))
        self.server.kill()
        self.drives.unmount()

        self.has_found_loss |= bool(checker.losses)
        if self.case.ignores_flushes:
            print(f"     {title}: {len(checker.losses)} losses, {len(checker.problems)} other problems")
        else:
            self.report(title, checker.losses + checker.problems)

    def serve_and_check(self, checker):
        client = self.server.start()
        checker.check_contents(client)
        if checker.losses or self.case.ignores_flushes:
            return  # the status may rightly never become `safe`

        checker.check_status(client)
        if self.case.rebuilds_drive:
            client = self.restart_without_parity()
            checker.check_status(client)
            checker.check_contents(client)
            wait_for_writes(client)
        checker.check_part_data(client)

    def restart_without_parity(self):
        """Erases the first half of the drives. If the status `safe` was true, the rebuilt drive makes up for them."""
        self.server.stop()
        self.drives.unmount()
        for image in self.images("cut")[:self.case.drive_count // 2]:
            self.drives.format(image)

        self.drives.mount(self.images("cut"))
        return self.server.start()

    def report(self, title, failures):
        if not failures:
            print(f"ok   {title}")
            return

        self.has_failed = True
        print(f"FAIL {title}: {len(failures)} failures")
        for failure in failures[:DETAILS_SHOWN]:
            print(f"       {failure}")
        self.print_server_warnings()

    def print_server_warnings(self):
        for line in self.server.warnings()[-DETAILS_SHOWN:]:
            print(f"       server: {line[:400]}")
