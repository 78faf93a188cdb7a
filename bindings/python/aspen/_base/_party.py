"""Daemons and jobs as the two sides of a link or a monitor."""

from __future__ import annotations

from collections.abc import Callable

from ._arguments import to_name
from ._calls import Call
from ._durations import Duration
from ._lifetime import NodeBase


class Party:
    """A handle to a daemon or a job."""

    _node: NodeBase

    def _party(self) -> tuple[str, int]:
        """Its name among the daemons, and its life or 0."""
        raise NotImplementedError

    def _relate(
        self, operation: Callable[..., Call[None]], other: Party | str, timeout: Duration | None, **options: bool
    ) -> Call[None]:
        name, life = self._party()
        other_name, other_life = other._party() if isinstance(other, Party) else (to_name(other, "daemon name"), 0)
        return operation(self._node, name, other_name, life=life, other_life=other_life, timeout=timeout, **options)
