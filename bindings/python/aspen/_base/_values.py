"""Conversions between users' values and the engine's, for the generated functions of _api_gen.py."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import UTC, datetime

from ..errors import InvalidArgument
from ._arguments import require_list, to_name
from ._calls import to_number


def to_count(value: int | None, what: str, least: int = 1) -> int:
    """None is 0, which means the default."""
    if value is None:
        return 0
    if not isinstance(value, int) or isinstance(value, bool):
        raise TypeError(f"{what} is {type(value).__name__}; it must be int")
    if not least <= value < 2**32:
        raise InvalidArgument(f"{what} is {value}; it must be at least {least} and fit 32 bits")
    return value


def to_integer(value: int, what: str, low: int = 1, high: int = 2**32 - 1) -> int:
    if not isinstance(value, int) or isinstance(value, bool):
        raise TypeError(f"{what} is {type(value).__name__}; it must be int")
    if not low <= value <= high:
        raise InvalidArgument(f"{what} is {value}; it must be {low} to {high}")
    return value


def to_positive(value: int, what: str) -> int:
    return to_count(to_number(value, what), what)


def to_signed(value: int, what: str) -> int:
    if not isinstance(value, int) or abs(value) >= 2**63:
        raise InvalidArgument(f"{what} is {value!r}; it must be a whole number that fits 64 bits")
    return value


def to_texts(items: Iterable[str] | None, what: str) -> list[str]:
    if items is None:
        return []
    require_list(items, what)
    return [to_name(item, f"one of the {what}") for item in items]


def to_choice(value: str, what: str, numbers: Mapping[str, int]) -> int:
    if value not in numbers:
        raise InvalidArgument(f"{what} is {value!r}; it is one of {', '.join(numbers)}")
    return numbers[value]


def to_unix_ms(time: datetime | None, what: str) -> int:
    if time is None:
        return 0
    if not isinstance(time, datetime):
        raise TypeError(f"{what} is {type(time).__name__}; it must be a datetime")
    return max(round(time.timestamp() * 1000), 1)


def from_unix_ms(unix_ms: float) -> datetime:
    return datetime.fromtimestamp(unix_ms / 1000, UTC)
