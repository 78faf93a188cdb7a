"""Preloads damage_shim.c into a member, and controls it."""

import ctypes
import mmap
import subprocess
from pathlib import Path

from damage_support import Member

MODES = {"off": 0, "write": 1, "sync": 2, "rewrite": 4}


class Switch(ctypes.Structure):
    _fields_ = (
        ("mode", ctypes.c_int64),
        ("countdown", ctypes.c_int64),
        ("pattern", ctypes.c_char * 64),
        ("event", ctypes.c_char * 512),
    )


class Shim:
    """It is in the member from its next start, and is off until it is set."""

    def __init__(self, member: Member, folder: Path) -> None:
        library, path = folder / "shim.so", folder / "switch"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_suffix(".c")], check=True)
        path.write_bytes(bytes(ctypes.sizeof(Switch)))
        with path.open("r+b") as file:
            self._switch = Switch.from_buffer(mmap.mmap(file.fileno(), 0))
        root = member.directory.resolve()
        member.environment |= {"LD_PRELOAD": str(library), "DAMAGE_SWITCH": str(path), "DAMAGE_ROOT": str(root)}

    def set(self, mode: str, nth: int = 0, pattern: str = "*") -> None:
        """With "write" or "sync", the nth such call from now on for a path that matches `pattern` fails."""
        self._switch.event, self._switch.countdown, self._switch.pattern = b"", nth, pattern.encode()
        self._switch.mode = MODES[mode]

    def event(self) -> str:
        """The call that has failed, or the step after which the member has stopped."""
        return str(self._switch.event.decode())
