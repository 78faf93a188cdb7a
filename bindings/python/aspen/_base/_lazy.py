"""The modules that a blocking client does not need. Import them from here, and each is loaded on its first use."""

from typing import TYPE_CHECKING

from ._loading import LazyModule

if TYPE_CHECKING:
    import asyncio
    import pathlib

    from . import _aio_run
else:
    asyncio = LazyModule("asyncio")
    pathlib = LazyModule("pathlib")
    _aio_run = LazyModule("aspen._base._aio_run")

__all__ = [
    "_aio_run",
    "asyncio",
    "pathlib",
]
