"""The model against which every cut is checked.

A *register* is anything that clients can change and read back, such as a key or a policy. Only one client changes each
register, one request at a time, so its history is a simple list. After a cut, a register must have the state of the
last change that was acknowledged before the cut, or of a later change that had begun by then.
"""
import collections
import contextlib
import math
from dataclasses import dataclass

NEVER = math.inf


@dataclass
class Change:
    operation: str
    state: object
    # Both are positions in the journal.
    began: float
    acknowledged: float


class Register:
    """Subclasses implement `read` and `step`."""

    def __init__(self, position, name, state):
        self.position = position
        self.name = name
        self.history = [Change("start", state, began=-1, acknowledged=-1)]

    def read(self, client):
        """Returns the state on the server. Raises RequestFailed if it is unreadable."""
        raise NotImplementedError

    def step(self, client, rng):
        """Makes a random change. The current state must be known."""
        raise NotImplementedError

    @property
    def is_known(self):
        return self.history[-1].acknowledged != NEVER

    @property
    def state(self):
        assert self.is_known
        return self.history[-1].state

    @contextlib.contextmanager
    def changing(self, operation, state):
        """Records the request in the `with` block. If the block raises, the change may or may not have happened."""
        change = Change(operation, state, began=self.position.now(), acknowledged=NEVER)
        self.history.append(change)
        yield
        change.acknowledged = self.position.now()

    def resolve(self, client):
        """Reads the outcome of an interrupted change. Returns a description if the outcome is impossible, or None.

        The result counts as acknowledged, because a state that a client has seen must survive later cuts too.
        """
        began = self.position.now()
        state = self.read(client)
        mismatch = self.mismatch(self.position.now(), state)

        self.history.append(Change("read", state, began, acknowledged=self.position.now()))
        return mismatch

    def possible_changes(self, cut):
        """Returns the last change that was acknowledged at the cut, followed by those that were in progress."""
        last = max(index for index, change in enumerate(self.history) if change.acknowledged <= cut)
        return [change for change in self.history[last:] if change.began <= cut]

    def allows(self, cut, state):
        return any(change.state == state for change in self.possible_changes(cut))

    def mismatch(self, cut, state):
        """Returns a description if `state` is impossible after the cut, or None."""
        if self.allows(cut, state):
            return None
        return f"{self.expectation(cut)}, found {str(state)[:300]}"

    def expectation(self, cut):
        last, *in_progress = self.possible_changes(cut)
        context = f"{last.operation} acknowledged at {last.acknowledged}"
        context += "".join(f", {change.operation} in progress" for change in in_progress)
        return f"{self.name} ({context}): expected {str(last.state)[:200]}"

    def continue_from(self, cut):
        """Begins a new history, for a recording that starts from the disks as this cut left them."""
        last, *in_progress = self.possible_changes(cut)
        self.history = [Change(last.operation, last.state, began=-1, acknowledged=-1)]
        self.history += [Change(change.operation, change.state, began=-1, acknowledged=NEVER) for change in in_progress]

        # Make the client read the register first, which verifies the recovery that is being recorded.
        self.history.append(Change("recovery", last.state, began=-1, acknowledged=NEVER))


def acknowledgements(registers):
    """Returns a dictionary from each operation to the positions at which it was acknowledged in this recording."""
    positions = collections.defaultdict(list)
    for register in registers:
        for change in register.history:
            if 0 <= change.acknowledged < NEVER:
                positions[change.operation].append(change.acknowledged)
    return positions


def random_label(rng):
    return f"{rng.getrandbits(32):08x}"
