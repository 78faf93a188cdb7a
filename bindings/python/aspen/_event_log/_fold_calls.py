"""Runs a program's function over a log, and the calls that all folds share. The engine paces and checkpoints it."""

from __future__ import annotations

import copy
import json
import math
import threading
import time
from collections.abc import Callable
from contextvars import copy_context
from dataclasses import dataclass
from functools import partial
from typing import Any, Generic, NamedTuple, TypedDict, TypeVar

from .. import _native
from .._base._arguments import to_name
from .._base._callables import require_plain
from .._base._calls import Call, to_number
from .._base._defaults import warn_once
from .._base._dispatcher import Dispatcher, Loop, describe, is_async, log
from .._base._durations import Duration, to_nanoseconds
from .._base._keys import to_bytes
from .._base._notebook import replacing
from .._base._reader import Source
from .._base._types import Bytes
from ._event_log_calls import EventLogBase, EventRecord, require_known, to_log_id, to_record

S = TypeVar("S")
T = TypeVar("T")

_POSITION_MAX = 2**64 - 1
_JSON_TYPES = {dict, list, str, int, float, bool, type(None)}
_CHECK_SECONDS = 1  # between two searches for a hidden loss, because watches encode often


class FoldInfo(NamedTuple):
    """The progress of a fold or a model."""

    position: int
    """The offset of the first record that is not folded yet."""
    checkpoint_position: int
    skipped: int
    """Records that failed since it was opened."""
    skip_reason: str | None
    failure: str | None
    """Why it stopped."""
    checkpoint_error: str | None
    """Why the last periodic checkpoint failed."""


@dataclass(frozen=True)
class FoldUpdate(Generic[S]):
    """A copy of a fold's state, which includes the records below `position`."""

    state: S
    position: int


class FoldOptions(TypedDict, total=False):
    """The keyword arguments of `EventLog.fold`."""

    checkpoint: str
    """The name to resume from and to save under. Change it when the function changes."""
    checkpoint_interval: Duration
    start: int
    """The first offset, unless there is a checkpoint. Default: 0."""
    log_id: int
    """Raise NotFound unless the log has this id."""
    skip_errors: bool
    """Count a record on which the function raises and continue, instead of stopping."""
    encode: Callable[[Any], Bytes]
    """With `decode`, the form of the state in checkpoints and watches. Default: JSON."""
    decode: Callable[[bytes], Any]


def _encode_json(state: object) -> str:
    """Refuses what JSON would change silently, such as a dict's int keys."""
    text = json.dumps(state)
    decoded = json.loads(text)
    if decoded != state or type(decoded) is not type(state):
        raise TypeError("JSON would change the state; use str keys, lists and plain dicts, or pass encode and decode")
    return text


def _hidden_loss(state: object) -> str | None:
    """What JSON changes although the result compares equal. Requires: `state` has no cycle."""
    seen: set[int] = set()
    pending = [state]
    while pending:
        value = pending.pop()
        if type(value) not in _JSON_TYPES:
            return f"a nested {type(value).__name__} would come back as a plain value"
        if isinstance(value, dict | list):
            if id(value) in seen:
                return "an object that is in two places would come back as two copies"
            seen.add(id(value))
            pending += value.values() if isinstance(value, dict) else value
    return None


def _info(op: _native.Op) -> FoldInfo:
    position, saved, skipped, skip_reason, failure, save_error = _native.read_fold_info(op)
    return FoldInfo(position, saved, skipped, skip_reason or None, failure or None, save_error or None)


def to_position(offset: int | None) -> int:
    return 0 if offset is None else min(to_number(offset, "offset") + 1, _POSITION_MAX)


class Progress:
    """The calls of folds and models."""

    _handle: _native.Fold

    def _wait(
        self, offset: int | None, local: bool, timeout: Duration | None, log_id: int | None = None
    ) -> Call[FoldInfo]:
        arguments = to_position(offset), local, to_log_id(log_id), to_nanoseconds(timeout)
        return Call(partial(_native.fold_wait, self._handle, *arguments), _info)

    def _info(self, timeout: Duration | None) -> Call[FoldInfo]:
        return Call(partial(_native.fold_get, self._handle, to_nanoseconds(timeout)), _info)

    def _checkpoint(self, timeout: Duration | None) -> Call[FoldInfo]:
        return Call(partial(_native.fold_checkpoint, self._handle, to_nanoseconds(timeout)), _info)


class Runner(Dispatcher, Progress, Generic[S]):
    """Calls the function where it fetches the work, because only one call may run at a time."""

    def __init__(
        self,
        source: EventLogBase,
        function: Callable[[S, EventRecord], S | None],
        state: S,
        options: FoldOptions,
        loop: Loop,
        op: _native.Op,
    ) -> None:
        self._handle = _native.take_fold(op)
        super().__init__(source._node, source.name, self._handle, loop)
        self._function = function
        self._encode = options.get("encode", _encode_json)
        self._decode: Callable[[bytes], S] = options.get("decode", json.loads)
        self._skips = options.get("skip_errors", False)
        self._check_at = -math.inf if options.get("checkpoint") and "encode" not in options else math.inf
        self._lock = threading.RLock()  # guards the next two
        self._state = state
        self._damaged = False

    def _fetch(self) -> Call[bool]:
        return Call(partial(_native.fold_next, self._handle, 0), self._dispatch)

    def _dispatch(self, op: _native.Op) -> bool:
        batch = _native.read_fold_work_list(op)
        answer = b""
        with self._lock:
            for work, kind, offset, time_ns, data, log_id in batch:
                try:
                    if kind == _native.FOLD_STEP_APPLY:
                        record = to_record(offset, time_ns, data, log_id)
                        state = copy_context().run(self._function, self._state, record)
                        self._state = self._state if state is None else require_plain(state, "the fold's function")
                    elif kind == _native.FOLD_STEP_RESTORE:
                        self._state = require_plain(self._decode(data), "decode")
                    else:
                        answer = to_bytes(self._encode(self._state), "the encoded state")
                        self._warn_of_hidden_loss()
                except BaseException as error:
                    self._damaged = kind == _native.FOLD_STEP_APPLY and not self._skips
                    log.info("the fold of log %r failed", self.name, exc_info=error)
                    _native.fold_fail(self._handle, work, describe(error))
                    if isinstance(error, KeyboardInterrupt):
                        raise
                    return True
        if batch:
            _native.fold_answer(self._handle, batch[-1][0], answer)
        return bool(batch)

    def _warn_of_hidden_loss(self) -> None:
        if time.monotonic() < self._check_at:
            return
        if loss := _hidden_loss(self._state):
            warn_once(("fold", self.name), f"the checkpoint of log {self.name!r}: {loss}; pass encode and decode")
        self._check_at = math.inf if loss else time.monotonic() + _CHECK_SECONDS

    def _abandon(self) -> None:
        """No work waits or runs elsewhere."""

    def inspect(self, function: Callable[[S], T]) -> list[T]:
        """Empty if a failed call may have left the state half changed. `failure()` then raises the reason."""
        with self._lock:
            return [] if self._damaged else [function(self._state)]

    def failure(self) -> Call[FoldInfo]:
        return self._wait(_POSITION_MAX, True, None)

    def watch(self, offset: int | None, local: bool, timeout: Duration | None) -> Call[Source[FoldUpdate[S]]]:
        def updates(op: _native.Op) -> list[FoldUpdate[S]]:
            return [FoldUpdate(self._decode(data), position) for position, data in _native.read_fold_state_list(op)]

        def opened(op: _native.Op) -> Source[FoldUpdate[S]]:
            watch = _native.take_fold_watch(op)
            return Source(self.node, "the watch", watch, partial(_native.fold_watch_next, watch), updates)

        arguments = to_position(offset), local, 0, to_nanoseconds(timeout)
        return Call(partial(_native.fold_watch_open, self._handle, *arguments), opened)


def open_fold(
    source: EventLogBase,
    function: Callable[[S, EventRecord], S | None],
    initial: S,
    options: FoldOptions,
    loop: Loop,
    timeout: Duration | None,
) -> Call[Runner[S]]:
    require_known(options, FoldOptions.__annotations__)
    if not callable(function) or is_async(function):
        raise TypeError("the function must be a plain one that takes the state and a record")
    if ("encode" in options) != ("decode" in options):
        raise TypeError("encode and decode must be given together")
    if options.get("checkpoint"):
        options.get("encode", _encode_json)(initial)  # fail now, not at the first checkpoint
    arguments = (
        to_name(options.get("checkpoint") or "", "checkpoint"),
        to_nanoseconds(options.get("checkpoint_interval"), "checkpoint_interval"),
        to_number(options.get("start", 0), "start"),
        bool(options.get("skip_errors")),
        to_log_id(options.get("log_id")),
    )
    runner: Callable[[_native.Op], Runner[S]] = partial(Runner, source, function, copy.deepcopy(initial), options, loop)
    call = source._call(_native.fold_open, runner, timeout, *arguments)
    return replacing(call, source._node, ("fold", source.name, options.get("checkpoint")), function)
