"""The network of every benchmark: a namespace of its own, whose loopback has Ethernet's packet size."""

import ctypes
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from functools import cache
from pathlib import Path

from measuring.report import say

MTU = 1500
NO_NAMESPACE = 77  # the exit status, which test runners take as "skipped"
CLONE_NEWUSER, CLONE_NEWNET = 0x10000000, 0x40000000
REMEDY = (
    "run as root (in a container, with CAP_SYS_ADMIN and CAP_NET_ADMIN), or allow unprivileged user namespaces: "
    "see `sysctl -a -r 'userns|user_namespaces'`"
)


def ip(commands: str, enter: Sequence[str] = ()) -> None:
    """Runs lines of ip(8). `enter` is the command that enters another namespace."""
    program = shutil.which("ip", path=f"{os.environ['PATH']}:/usr/sbin:/sbin")
    if program is None:
        raise SystemExit("bench: there is no `ip`; run `scripts/setup`, or install iproute2")
    subprocess.run([*enter, program, "-batch", "-"], input=commands, text=True, check=True)


@cache
def isolate() -> None:
    """Moves this process, and those that it starts from now on, off the real network.

    Call it after downloading anything, and before starting threads. Without root it also enters a user namespace.
    """
    libc, user, group = ctypes.CDLL(None, use_errno=True), os.geteuid(), os.getegid()
    try:
        if libc.unshare(CLONE_NEWNET) != 0:
            if libc.unshare(CLONE_NEWUSER | CLONE_NEWNET) != 0:
                raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
            for name, text in ("setgroups", "deny"), ("uid_map", f"0 {user} 1"), ("gid_map", f"0 {group} 1"):
                Path("/proc/self", name).write_text(text)
    except OSError as error:
        say(f"cannot make a network namespace ({error.strerror}); {REMEDY}")
        sys.exit(NO_NAMESPACE)
    ip(f"link set lo up mtu {MTU}")
