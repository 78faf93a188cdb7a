"""The functions of aspen_sim.h."""

from __future__ import annotations

import ctypes
import os
from ctypes import c_char_p, c_int32, c_int64, c_uint8, c_uint32, c_uint64, c_void_p
from functools import partial
from typing import Any

from .. import _library
from ..errors import _CLASSES, AspenError

# The result and the arguments after the first.
_FUNCTIONS: dict[str, tuple[Any, ...]] = {
    "free": (None,),
    "next": (c_uint8,),
    "end": (None,),
    "fail": (None, c_char_p),
    "report": (c_char_p,),
    "summary": (c_char_p,),
    "seed": (c_uint64,),
    "ticket": (c_char_p,),
    "trace": (c_char_p,),
    "now": (c_int64,),
    "epoch": (c_int64,),
    "random": (c_uint64,),
    "note": (None, c_char_p),
    "leader": (c_uint32,),
    "inject": (c_int32, c_int32, c_uint32, c_uint32, c_int64),
    "faults": (c_int32, c_char_p),
    "add_host": (c_int32, c_char_p, ctypes.POINTER(c_uint32)),
    "enter": (None, c_uint32),
    "adopt": (None, c_char_p),
    "host_state": (c_int64, c_uint32),
    "host_busy": (c_uint8, c_uint32),
    "reorder": (c_uint8, c_uint32, c_char_p),
    "advance": (c_int32, c_int64),
    "settle": (c_uint8,),
}


class _Options(ctypes.Structure):
    _fields_ = (
        ("struct_size", c_uint32),
        ("members", c_uint32),
        ("name", c_char_p),
        ("seeds", c_char_p),
        ("command", c_char_p),
        ("timelines", c_char_p),
        ("busy_ns_max", c_int64),
        ("unordered", c_uint8),
        ("scheduled", c_uint8),
        ("defaults", c_char_p),
    )


def to_c(text: str) -> bytes:
    return text.replace("\0", "\\x00").encode(errors="backslashreplace")


class World:
    """One aspen_sim_t. `world.now()` calls `aspen_sim_now` with it, and so on."""

    def __init__(self, members: int, name: str, seeds: str, command: str, busy_ns_max: int, release: str) -> None:
        if _library.simulator is None:
            if not os.path.exists(_library.ALIAS):
                raise RuntimeError("the simulation library is missing; install the wheel aspen_simulation beside aspen")
            raise RuntimeError("aspen was imported without its simulation library; set ASPEN_SIMULATION=1 before that")
        self._library = library = _library.simulator
        library.aspen_sim_message.restype = c_char_p
        texts = map(to_c, (name, seeds, command, ""))
        options = _Options(ctypes.sizeof(_Options), members, *texts, busy_ns_max, False, True, to_c(release) or None)
        handle = c_void_p()
        status = library.aspen_sim_new(ctypes.byref(options), ctypes.byref(handle))
        for function_name, (result, *arguments) in _FUNCTIONS.items():
            function = library[f"aspen_sim_{function_name}"]
            function.restype, function.argtypes = result, (c_void_p, *arguments)
            setattr(self, function_name, partial(function, handle))
        if status != 0:
            self.free()
        self.check(status)

    def __getattr__(self, name: str) -> Any:
        raise AttributeError(name)  # tells type checkers of the functions

    def check(self, status: int) -> None:
        if status != 0:
            raise _CLASSES.get(status, AspenError)(self._library.aspen_sim_message().decode(errors="replace"))

    def new_host(self, name: str) -> int:
        host = c_uint32()
        self.check(self.add_host(to_c(name), ctypes.byref(host)))
        return host.value
