"""Lets a cell of IPython or Jupyter run again: what it starts replaces what its earlier run started.

A thing is replaced only by one of the same kind and name, and never within one run of a cell. Nothing changes for
code that no cell has called, such as a thread or an ordinary program.
"""

from __future__ import annotations

import dis
import sys
import traceback
import weakref
from collections.abc import Hashable
from typing import Any, NamedTuple, TypeVar

from ._calls import Call
from ._defaults import defaults_of, stated_release, warn_of_conflict
from ._lifetime import NodeBase

T = TypeVar("T")

_SHELL = "IPython.core.interactiveshell"


class CellRun(NamedTuple):
    execution: object
    cell: str
    """Its id, or its text if the front end sends no ids."""
    has_id: bool


class _Started(NamedTuple):
    run: CellRun
    thing: weakref.ref[Any]
    owner: Hashable
    code: object


_started: dict[Hashable, list[_Started]] = {}
_last_runs: dict[Hashable, object] = {}


def current_run(release: str) -> CellRun | None:
    """The run of the cell that has called this. None if there is none, or if the release treats it as other code."""
    if _SHELL in sys.modules and defaults_of(stated_release(release)).rerun_cells == "replace":
        for frame, _ in traceback.walk_stack(sys._getframe()):
            if frame.f_code.co_name == "run_cell_async" and frame.f_globals.get("__name__") == _SHELL:
                names = frame.f_locals
                cell_id = names.get("cell_id")
                return CellRun(names.get("info"), cell_id or names.get("raw_cell", ""), bool(cell_id))
    return None


def assigned_names() -> frozenset[str]:
    """The variables that the cell's running statement assigns. IPython compiles each statement by itself."""
    for frame, _ in traceback.walk_stack(sys._getframe()):
        if frame.f_back is not None and frame.f_back.f_globals.get("__name__") == _SHELL:
            return frozenset(one.argval for one in dis.get_instructions(frame.f_code) if one.opname == "STORE_NAME")
    return frozenset()


def is_repeated(release: str, key: Hashable) -> bool:
    """Whether an earlier run of a cell has asked about `key`, and this run has not."""
    if (run := current_run(release)) is None:
        return False
    last, _last_runs[key] = _last_runs.get(key, run.execution), run.execution
    return last is not run.execution


def _is_redefined(old: object, new: object) -> bool:
    if isinstance(old, frozenset) and isinstance(new, frozenset):
        return bool(old & new)
    name = getattr(old, "__qualname__", "<unnamed>")
    return old != new and name.isidentifier() and name == getattr(new, "__qualname__", None)


class Claim:
    """Finds what a new thing under `key` has `replaced`: the things of the same cell.

    If an `owner` can have only one such thing, its thing is replaced whichever cell started it. An edited cell without
    an id is recognised by its `code`: a function or a class that was defined again, or a set of handlers' titles.
    """

    def __init__(self, release: str, key: Hashable, owner: Hashable = None, code: object = None) -> None:
        self._key, self._owner, self._code = key, owner, code
        self._run = run = current_run(release)
        self.replaced: list[Any] = []
        if run is None:
            return
        earlier, _started[key] = _started.get(key, []), []
        for one in earlier:
            if (thing := one.thing()) is None:
                continue
            if self._replaces(run, one):
                self.replaced.append(thing)
            else:
                _started[key].append(one)

    def _replaces(self, run: CellRun, old: _Started) -> bool:
        if old.run.execution is run.execution:
            return False
        if self._owner is not None and self._owner == old.owner:
            return True
        return old.run.cell == run.cell or (not run.has_id and _is_redefined(old.code, self._code))

    def keep(self, thing: T) -> T:
        if self._run is not None:
            _started[self._key].append(_Started(self._run, weakref.ref(thing), self._owner, self._code))
        return thing


def replacing(call: Call[T], node: NodeBase, key: Hashable, code: object = None, *, only_one: bool = False) -> Call[T]:
    """Closes what the result of `call` replaces. With `only_one`, a node refuses a second thing under `key`."""
    root = node._root
    embedded = root.id if root._embedded else None  # it shares its names with no other node
    claim = Claim(root._release, (embedded, node._store_name, key), root.id if only_one else None, code)
    for old in claim.replaced:
        if code is not None and not (only_one or root._release or old._is_closed or old.node.closed):
            warn_of_conflict("rerun_cells", "a cell that runs again closes its earlier workers", "0.3")
        old.close()
    return call.then(claim.keep)
