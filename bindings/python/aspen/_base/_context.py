"""Gives a coroutine context variables of its own, without the cost of a task."""

from __future__ import annotations

import types
from collections.abc import Callable, Coroutine, Generator
from contextvars import copy_context
from typing import Any


@types.coroutine
def in_own_context(coroutine: Coroutine[Any, Any, Any]) -> Generator[Any, Any, Any]:
    context = copy_context()
    resume: Callable[[Any], Any] = coroutine.send
    value = None
    while True:
        try:
            waited_for = context.run(resume, value)
        except StopIteration as end:
            return end.value
        try:
            resume, value = coroutine.send, (yield waited_for)
        except BaseException as error:
            resume, value = coroutine.throw, error
