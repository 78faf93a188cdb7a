"""What changes once gevent or eventlet has replaced threads by greenlets: waits yield, and handlers are refused."""

from __future__ import annotations

import select
import sys

from .. import _native
from ..errors import Unsupported

GREENLET = "greenlet"  # both libraries import it


def _patcher() -> str | None:
    """The library that has replaced threads."""
    if (monkey := sys.modules.get("gevent.monkey")) and monkey.is_module_patched("threading"):
        return "gevent"
    if (patcher := sys.modules.get("eventlet.patcher")) and patcher.is_monkey_patched("thread"):
        return "eventlet"
    return None


def current() -> object:
    """The running greenlet, or None with real threads."""
    return sys.modules[GREENLET].getcurrent() if _patcher() else None


def refuse(what: str) -> None:
    if library := _patcher():
        raise Unsupported(
            f"{what} needs real threads, which {library} has replaced; use a process without {library}'s monkey"
            " patching, such as a separate worker process or gunicorn's gthread worker",
            applied="no",
        )


def wait(op: _native.Op, timeout_ns: int = -1) -> bool:
    """As `op.wait`, but other greenlets run meanwhile. Requires: `op` has no queue."""
    if not _patcher():
        return op.wait(timeout_ns)
    queue = _native.Queue()
    op.set_queue(queue, 0)
    return _wait_readable(queue.fd, None if timeout_ns < 0 else timeout_ns / 1e9) and op.wait(-1)


def _wait_readable(fd: int, timeout: float | None) -> bool:
    if _patcher() == "eventlet":  # it has no poll
        try:
            sys.modules["eventlet.hubs"].trampoline(fd, read=True, timeout=timeout, timeout_exc=_Expired)
        except _Expired:
            return False
        return True
    poller = select.poll()  # gevent's
    poller.register(fd, select.POLLIN)
    return bool(poller.poll(None if timeout is None else timeout * 1e3))


class _Expired(Exception):
    """Differs from every timeout of the program."""
