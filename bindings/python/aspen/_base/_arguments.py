"""Argument checks for names. The engine checks their syntax; these catch what cannot be passed to it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from ..errors import InvalidArgument


def to_name(name: str, what: str) -> str:
    if not isinstance(name, str):
        raise TypeError(f"{what} is {type(name).__name__}; it must be str")
    if "\0" in name:
        raise InvalidArgument(f"{what} {name[:80]!r} contains a NUL character")
    try:
        name.encode()
    except UnicodeEncodeError:
        raise InvalidArgument(f"{what} {name[:80]!r} is not valid Unicode") from None
    return name


def require_list(items: object, what: str) -> None:
    """Refuses a single string too, which would otherwise be split into characters."""
    if isinstance(items, (str, bytes, bytearray, memoryview)) or not isinstance(items, Iterable):
        raise TypeError(f"{what} is {type(items).__name__}; it must be a list")


def to_tags(tags: Iterable[str] | None) -> list[str]:
    if tags is None:
        return []
    require_list(tags, "tags")
    return [to_name(tag, "tag") for tag in tags]


def to_prefixes(names: Iterable[str]) -> list[str]:
    require_list(names, "names")
    return [to_name(prefix, "a prefix in names") for prefix in names]


def to_headers(headers: Mapping[str, str] | None) -> dict[str, str]:
    if headers is None:
        return {}
    if not isinstance(headers, Mapping):
        raise TypeError(f"headers is {type(headers).__name__}; it must be a dict of strings")
    return {to_name(name, "header name"): to_name(value, f"header {name!r}") for name, value in headers.items()}
