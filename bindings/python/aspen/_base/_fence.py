"""The fence of a store write."""

from __future__ import annotations

from dataclasses import dataclass

from ..errors import InvalidArgument
from ._arguments import to_name


@dataclass(frozen=True)
class Fence:
    """A lock's name and a fencing token, for a process that writes on the holder's behalf. A `Held` is one."""

    name: str
    token: int


def to_fence(fence: Fence) -> tuple[str, int]:
    if not isinstance(fence, Fence):
        raise TypeError(f"fence is {type(fence).__name__}; it must be a held lock or aspen.Fence(name, token)")
    if not isinstance(fence.token, int) or not 0 <= fence.token < 2**64:
        raise InvalidArgument(f"the fence's token is {fence.token!r}; it must be an int from 0 to 2^64-1")
    return to_name(fence.name, "the fence's name"), fence.token
