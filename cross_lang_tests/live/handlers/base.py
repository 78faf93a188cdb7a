"""What a kind of handler provides to join the table of test_handler_faults.py. Each module here has a list `KINDS`."""

from collections.abc import Callable
from contextlib import AbstractContextManager

import aspen

Handle = Callable[[int], None]


class Kind:
    """Items are small numbers. All kinds run at once on one cluster, with the newest defaults.

    A test has up to a minute, so set short retries and time limits where there are options for them.
    """

    lossy = False  # loss is the contract, so a report is enough

    def __init__(self, name: str) -> None:
        self.name = name  # of letters and dashes; part of the name of every object that the kind makes

    def prepare(self, sender: aspen.Node) -> None:
        """Creates what must exist before the first item. No receiver runs yet."""

    def serve(self, worker: aspen.Node, handle: Handle) -> AbstractContextManager[object]:
        """Runs the receiver. It calls `handle` for each item, which may raise, or block until the fault ends."""
        raise NotImplementedError

    def send(self, sender: aspen.Node, item: int) -> None:
        """Returns once the item is acknowledged, without waiting for its handler. An AspenError is a refusal.

        Take the route on which nobody sees the handler's error, and which depends most on the sender's ticket:
        an output, a timer or a delay of a second or two.
        """
        raise NotImplementedError

    def kept(self, operator: aspen.Node) -> set[int]:
        """The items that are put aside until an operator acts. While there are any, `doctor` must mention `name`."""
        return set()

    def retry(self, operator: aspen.Node) -> None:
        """Does what the manual tells an operator to do with the kept items. The fault has ended."""

    def reported(self, output: str) -> bool:
        """Whether the program was told of a loss. `output` has its standard error and its logging."""
        return self.name in output
