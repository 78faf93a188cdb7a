"""What changes once gevent has replaced threads by greenlets: waits yield to the others, and handlers are refused."""

from __future__ import annotations

import select
import sys

from .. import _native
from ..errors import Unsupported

MONKEY = "gevent.monkey"


def _is_patched() -> bool:
    return MONKEY in sys.modules and bool(sys.modules[MONKEY].is_module_patched("threading"))


def current() -> object:
    """The running greenlet, or None without gevent."""
    return sys.modules["gevent"].getcurrent() if _is_patched() else None


def refuse(what: str) -> None:
    if _is_patched():
        raise Unsupported(
            f"{what} needs real threads, which gevent has replaced; use a process without gevent's monkey patching,"
            " such as a separate worker process or gunicorn's gthread worker",
            applied="no",
        )


def wait(op: _native.Op, timeout_ns: int = -1) -> bool:
    """As `op.wait`, but other greenlets run meanwhile. Requires: `op` has no queue."""
    if not _is_patched():
        return op.wait(timeout_ns)
    queue = _native.Queue()
    poller = select.poll()  # gevent's
    poller.register(queue.fd, select.POLLIN)
    op.set_queue(queue, 0)
    return bool(poller.poll(None if timeout_ns < 0 else timeout_ns / 1e6)) and op.wait(-1)
