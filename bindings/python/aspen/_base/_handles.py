"""What all mesh, channel, RPC and daemon handles share: opening, closing and `with`."""

from __future__ import annotations

import functools
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Generator
from typing import TYPE_CHECKING, Any, ParamSpec, Protocol, Self, TypeVar

if TYPE_CHECKING:
    from ._reader import AsyncReader

T = TypeVar("T")
P = ParamSpec("P")
H = TypeVar("H", bound="AsyncHandle", covariant=True)


class Closable(Protocol):
    def close(self) -> None: ...


class Handle(ABC):
    @abstractmethod
    def _close(self) -> None: ...

    def close(self) -> None:
        """Closes the handle without waiting. Safe to call again, and from any thread."""
        self._close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self._close()


class _Done:
    def __await__(self) -> Generator[None, None, None]:
        yield from ()


class AsyncHandle(ABC):
    @abstractmethod
    def _close(self) -> None: ...

    def close(self) -> Awaitable[None]:
        """Closes the handle at once, so awaiting the result is optional. Safe to call again."""
        self._close()
        return _Done()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        self._close()


class Opening(Coroutine[Any, Any, H]):
    """A coroutine that returns a handle. `async with` and `async for` also accept it without `await`."""

    def __init__(self, coroutine: Coroutine[Any, Any, H]) -> None:
        self._coroutine = coroutine

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *exception: Any) -> Any:
        return self._coroutine.throw(*exception)

    def close(self) -> None:
        self._coroutine.close()

    def __await__(self) -> Generator[Any, None, H]:
        return self._coroutine.__await__()

    async def __aenter__(self) -> H:
        self._handle = await self._coroutine
        return self._handle

    async def __aexit__(self, *exception: object) -> None:
        await self._handle.__aexit__(*exception)

    def __aiter__(self: Opening[AsyncReader[T]]) -> AsyncIterator[T]:
        async def items() -> AsyncIterator[T]:
            async with self as reader:
                async for item in reader:
                    yield item

        return items()


def opening(function: Callable[P, Coroutine[Any, Any, H]]) -> Callable[P, Opening[H]]:
    @functools.wraps(function)
    def wrapper(*args: P.args, **kwargs: P.kwargs) -> Opening[H]:
        return Opening(function(*args, **kwargs))

    return wrapper
