"""The JSON forms of single values. cross_lang_tests/fixtures/payload.json pins them for all languages."""

from __future__ import annotations

import base64
import contextlib
import functools
import re
import types
from collections.abc import Callable
from datetime import UTC, date, datetime
from decimal import Decimal
from typing import Any
from uuid import UUID

from ._faults import KINDS, Decoder, MismatchError, expected

_DATE = re.compile(r"\d{4}-\d\d-\d\d", re.ASCII)
_CLOCK = r"(?:[01]\d|2[0-3]):[0-5]\d"
_INSTANT = re.compile(rf"({_DATE.pattern}T{_CLOCK}:[0-5]\d)(\.\d{{1,9}})?(Z|[+-]{_CLOCK})", re.ASCII)
_UUID = re.compile(r"[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")
_DECIMAL = re.compile(r"-?\d+(?:\.\d+)?(?:[eE][+-]?\d{1,9})?", re.ASCII)
_MICROSECOND_DIGITS = 6


def unfrozen(cls: Any) -> Any:
    """The real class for freezegun's stand-in of `datetime` or `date`. Anything else stays."""
    return cls.__base__ if getattr(cls, "__module__", None) == "freezegun.api" else cls


class PreciseDatetime(unfrozen(datetime)):  # type: ignore[misc]
    """Keeps the nanoseconds of a received instant, so that it is passed on unchanged. A derived value has none."""

    text = ""


def instant_text(value: datetime) -> str:
    if isinstance(value, PreciseDatetime) and value.text:
        return value.text
    offset = value.utcoffset()
    if offset is None:
        raise MismatchError("a datetime without a time zone is no instant; give it a tzinfo, such as datetime.UTC")
    if offset.total_seconds() % 60:  # local mean time, which RFC 3339 cannot express
        with contextlib.suppress(OverflowError):
            value = value.astimezone(UTC)
    if not (parts := _INSTANT.fullmatch(value.isoformat())):
        raise MismatchError(f"{value} has no RFC 3339 form")
    return parts[1] + (parts[2] or "").rstrip(".0") + ("Z" if parts[3] == "+00:00" else parts[3])


def decimal_text(value: Decimal) -> str:
    if not _DECIMAL.fullmatch(text := str(value)):
        raise MismatchError(f"the decimal {text[:40]} has no JSON form; send None or text")
    return text


def exactly(kind: type, value: object) -> Any:
    if type(value) is not kind:
        raise expected(KINDS[kind], value)
    return value


def _integer(value: object) -> int:
    if type(value) is int or (type(value) is float and value.is_integer()):
        return int(value)
    raise expected("an integer", value)


def _number(value: Any) -> float:
    if type(value) is float:
        return value
    if type(value) is not int:
        raise expected("a number", value)
    with contextlib.suppress(OverflowError):
        # Other languages write a large float as its shortest digits, padded with zeros.
        if (rounded := float(value)) == value or int(Decimal(repr(rounded))) == value:
            return rounded
    raise MismatchError("the integer does not fit a float exactly; declare it as an integer")


def _bytes(value: Any) -> bytes:
    if value is None:
        return b""
    with contextlib.suppress(TypeError, ValueError):
        data = base64.b64decode(value)
        if base64.b64encode(data).decode() == value:  # only the canonical form
            return data
    raise expected("base64 text", value)


def _parse_instant(text: str) -> datetime:
    if len(text.partition(".")[2].partition("+")[0].partition("-")[0].rstrip("Z0")) <= _MICROSECOND_DIGITS:
        return datetime.fromisoformat(text)
    precise: PreciseDatetime = PreciseDatetime.fromisoformat(text)
    precise.text = text
    return precise


def _from_text(wanted: str, form: re.Pattern[str], parse: Callable[[str], object], value: object) -> Any:
    if type(value) is str and form.fullmatch(value):
        with contextlib.suppress(ValueError):
            return parse(value)
    raise expected(wanted, value)


def unchanged(value: object) -> Any:
    return value


JSON_SCALARS: dict[Any, Decoder] = {
    **{kind: functools.partial(exactly, kind) for kind in (bool, str, types.NoneType)},
    int: _integer,
    float: _number,
    bytes: _bytes,
    Any: unchanged,
    object: unchanged,
}
TEXT_SCALARS: dict[Any, Decoder] = {
    unfrozen(datetime): functools.partial(_from_text, "an RFC 3339 instant", _INSTANT, _parse_instant),
    unfrozen(date): functools.partial(_from_text, "a date as YYYY-MM-DD", _DATE, unfrozen(date).fromisoformat),
    UUID: functools.partial(_from_text, "a UUID", _UUID, UUID),
    Decimal: functools.partial(_from_text, "a decimal as text", _DECIMAL, Decimal),
}
