"""A duration is a number of seconds or a timedelta. Convert it here before comparing it or doing arithmetic on it."""

from __future__ import annotations

from datetime import timedelta

from ..errors import InvalidArgument

Duration = float | timedelta

_NANOSECONDS_MAX = 2**63 - 1


def to_seconds(duration: Duration, what: str = "timeout") -> float:
    if type(duration) is float or type(duration) is int:
        return duration
    if isinstance(duration, timedelta):
        return duration.total_seconds()
    if not hasattr(duration, "__float__"):  # a Fraction and numpy's numbers have it
        raise TypeError(f"{what} is {type(duration).__name__}; it must be a number of seconds or a timedelta")
    return float(duration)


def to_optional_seconds(duration: Duration | None, what: str = "timeout") -> float | None:
    return None if duration is None else to_seconds(duration, what)


def to_nanoseconds(duration: Duration | None, what: str | None = None) -> int:
    """None is 0, which means the default.

    Without `what`, it is the timeout of an operation. The engine gets one of zero or less as a negative number, and
    refuses it with the error that the node's defaults choose.
    """
    if duration is None:
        return 0
    seconds = duration if type(duration) is float or type(duration) is int else to_seconds(duration, what or "timeout")
    if not seconds > 0:  # also NaN
        if what is None and seconds <= 0:
            return int(max(seconds * 1e9, -_NANOSECONDS_MAX)) or -1
        raise InvalidArgument(f"{what or 'timeout'} is {seconds}; it must be more than 0 seconds")
    nanoseconds = seconds * 1e9
    return _NANOSECONDS_MAX if nanoseconds >= _NANOSECONDS_MAX else int(nanoseconds) or 1


def to_wait_ns(duration: Duration | None, what: str) -> int:
    """For a wait that may be zero. That becomes 1 ns, because 0 means the default."""
    return 1 if duration is not None and to_seconds(duration, what) == 0 else to_nanoseconds(duration, what)


def to_delay_ns(duration: Duration, what: str) -> int:
    """A time in the past is due now."""
    seconds = to_seconds(duration, what)
    if seconds != seconds:
        raise InvalidArgument(f"{what} is nan; it must be a number of seconds")
    return 0 if seconds <= 0 else to_nanoseconds(seconds, what)
