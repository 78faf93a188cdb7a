"""The fence of a store write."""

from __future__ import annotations

from dataclasses import dataclass

from ..errors import InvalidArgument
from ._arguments import to_name
from ._defaults import defaults_of, warn_once


@dataclass(frozen=True)
class Fence:
    """A lock's name and a fencing token, for a process that writes on the holder's behalf. A `Held` is one."""

    name: str
    token: int


UNFENCED = Fence("", 0)  # the default of `fence`, to tell it from the None of a try_lock that has failed


def given_fence(release: str, fence: Fence | None) -> Fence | None:
    if fence is not None:
        return None if fence is UNFENCED else fence
    problem = "fence is None, which try_lock returns when the lock is taken; leave `fence` out for an unfenced write"
    if defaults_of(release).wide_writes == "refuse":
        raise TypeError(problem)
    warn_once("wide_writes", f"{problem}. The defaults of 0.5 refuse this")
    return None


def to_fence(fence: Fence) -> tuple[str, int]:
    if not isinstance(fence, Fence):
        raise TypeError(f"fence is {type(fence).__name__}; it must be a held lock or aspen.Fence(name, token)")
    if not isinstance(fence.token, int) or not 0 <= fence.token < 2**64:
        raise InvalidArgument(f"the fence's token is {fence.token!r}; it must be an int from 0 to 2^64-1")
    return to_name(fence.name, "the fence's name"), fence.token
