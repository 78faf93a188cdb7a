"""The release whose defaults a program gets (docs/reference/defaults.md), and the warnings that depend on it."""

from __future__ import annotations

import logging
import os
from collections.abc import Hashable, Iterable

from ..errors import InvalidArgument
from ._defaults_gen import BY_RELEASE, UNSTATED, VALUES, Defaults

_WARNINGS_MAX = 1000

_warned: dict[Hashable, object] = {}


def _one_of(known: Iterable[str], value: str | None, what: str) -> str:
    if value is not None and value not in ("", *known):
        raise InvalidArgument(f"{what} is {value!r}; use one of {', '.join(map(repr, known))}")
    return value or ""


def to_release(defaults: str | None) -> str:
    """Empty if it is not given."""
    return _one_of(BY_RELEASE, defaults, "defaults")


def to_option(value: str | None, option: str) -> str:
    """Empty if it is not given."""
    return _one_of(VALUES[option], value, option)


def stated_release(defaults: str | None) -> str:
    """`defaults`, or else $ASPEN_DEFAULTS. Empty if neither names a release."""
    return to_release(defaults) or _one_of(BY_RELEASE, os.environ.get("ASPEN_DEFAULTS", "").strip(), "$ASPEN_DEFAULTS")


def defaults_of(release: str) -> Defaults:
    return BY_RELEASE[release] if release else UNSTATED


def warn_once(key: Hashable, text: str) -> None:
    mine = object()
    if len(_warned) < _WARNINGS_MAX and _warned.setdefault(key, mine) is mine:
        logging.getLogger("aspen").warning("%s", text)


def warn_of_conflict(key: Hashable, behaviour: str, release: str = "0.2") -> None:
    """For a program that names no release. `release` is the last one that gave another result."""
    remedy = f"set ASPEN_DEFAULTS={release} for a program of that release, or else state `defaults`"
    warn_once(key, f"{behaviour}, unlike in release {release}; {remedy}")
