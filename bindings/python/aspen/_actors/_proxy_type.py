"""The static type of an asyncio proxy. Python's types cannot say "this class, with every method awaited"."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any


class Result(Any):  # type: ignore[misc]
    """Fits every type. Unlike plain Any, strict mypy lets a typed function return it."""

    if TYPE_CHECKING:

        def __getattr__(self, name: str) -> Result | Any: ...


class AsyncProxy(Any):  # type: ignore[misc]
    """Each attribute is a method that must be awaited."""

    if TYPE_CHECKING:

        def __getattr__(self, name: str) -> Callable[..., Coroutine[Any, Any, Result | Any]]: ...
