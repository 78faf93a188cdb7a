"""The asyncio API of blobs. A `timeout` is in seconds, and applies to each part of a large transfer."""

from __future__ import annotations

import asyncio
import inspect
import os
from collections.abc import AsyncIterable, AsyncIterator, Iterable
from typing import Self

from . import _native
from ._aio_run import Items, run
from ._blob_calls import (
    CHUNK_BYTES,
    BlobInfo,
    BlobsBase,
    BlobsCollected,
    Listing,
    Ranges,
    Readable,
    ReaderBase,
    WriterBase,
    parts_of,
    put_options,
    whole,
)
from ._handles import AsyncHandle, opening
from ._types import Bytes

Source = Bytes | Readable | Iterable[Bytes] | AsyncIterable[Bytes]


async def _parts(data: Source) -> AsyncIterator[Bytes]:
    read = getattr(data, "read", None)
    if inspect.iscoroutinefunction(read):
        while part := await read(CHUNK_BYTES):
            yield part
    elif isinstance(data, AsyncIterable):
        async for part in data:
            yield part
    else:
        parts = parts_of(data)
        while (part := await asyncio.to_thread(next, parts, None) if read else next(parts, None)) is not None:
            yield part


class BlobWriter(WriterBase, AsyncHandle):
    """As `aspen.BlobWriter`, for asyncio."""

    async def write(self, data: Bytes) -> int:
        """As `aspen.BlobWriter.write`."""
        size = 0
        for part in parts_of(data):
            await run(self._write(part))
            size += len(part)
        return size

    async def finish(self) -> str:
        """As `aspen.BlobWriter.finish`."""
        return await run(self._finish())

    async def __aexit__(self, *exception: object) -> None:
        try:
            if exception[0] is None and not self._closed:
                await self.finish()
        finally:
            self._close()


class BlobReader(ReaderBase, AsyncHandle):
    """An open blob, with `digest` and `size`, for one task at a time. `async for` yields the rest in chunks."""

    def _close(self) -> None:
        self._handle.close()
        self._chunk = b""

    async def read(self, size: int | None = -1, /) -> bytes:
        """As `aspen.BlobReader.read`."""
        start, size = self._position, self._wanted(size)
        parts = []
        try:
            while self._position < start + size:
                if call := self._fetch():
                    await run(call)
                parts.append(self._take(start + size - self._position))
        except BaseException:
            self._position = start
            raise
        return b"".join(parts)

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> bytes:
        if part := await self.read(CHUNK_BYTES):
            return part
        raise StopAsyncIteration


class BlobFiles(AsyncHandle):
    """As `aspen.BlobFiles`, for asyncio."""

    def __init__(self, owner: object, handle: _native.BlobFiles) -> None:
        self._owner, self._handle = owner, handle

    def _close(self) -> None:
        self._handle.close()


class Blobs(BlobsBase):
    """As `aspen.Blobs`, for asyncio."""

    async def put(
        self,
        data: Source,
        replicas: int | None = None,
        *,
        pin: str | None = None,
        ttl: float | None = None,
        channel: str | None = None,
        timeout: float | None = None,
    ) -> str:
        """As `aspen.Blobs.put`. It also takes an asynchronous file or iterable. A plain file is read on a thread."""
        if (small := whole(data)) is not None:
            return await run(self._put(small, put_options(replicas, pin, ttl, channel), timeout))
        async with self.create(replicas, pin=pin, ttl=ttl, channel=channel, timeout=timeout) as writer:
            async for part in _parts(data):
                await writer.write(part)
            return await writer.finish()

    @opening
    async def create(
        self,
        replicas: int | None = None,
        *,
        pin: str | None = None,
        ttl: float | None = None,
        channel: str | None = None,
        timeout: float | None = None,
    ) -> BlobWriter:
        """As `aspen.Blobs.create`."""
        handle = await run(self._create(put_options(replicas, pin, ttl, channel), timeout))
        return BlobWriter(self._node, handle, timeout)

    async def get(
        self, digest: str, offset: int = 0, length: int | None = None, *, timeout: float | None = None
    ) -> bytes:
        """As `aspen.Blobs.get`."""
        return b"".join([part async for part in Items(self._node, Ranges(self._node, digest, offset, length, timeout))])

    @opening
    async def open(self, digest: str, *, timeout: float | None = None) -> BlobReader:
        """As `aspen.Blobs.open`."""
        handle = await run(self._open(digest, timeout))
        return BlobReader(self._node, handle, await run(self._describe(handle)), timeout)

    async def stat(self, digest: str, *, timeout: float | None = None) -> BlobInfo:
        """As `aspen.Blobs.stat`."""
        return await run(self._stat(digest, timeout))

    def list(self, *, timeout: float | None = None) -> AsyncIterator[BlobInfo]:
        """As `aspen.Blobs.list`."""
        return Items(self._node, Listing(self._node, timeout))

    async def pin(
        self, digest: str, name: str | None = None, *, ttl: float | None = None, timeout: float | None = None
    ) -> BlobInfo:
        """As `aspen.Blobs.pin`."""
        return await run(self._pin(digest, name, ttl, timeout))

    async def unpin(self, digest: str, name: str | None = None, *, timeout: float | None = None) -> BlobInfo:
        """As `aspen.Blobs.unpin`."""
        return await run(self._unpin(digest, name, timeout))

    async def gc(self, grace: float = 0, *, timeout: float | None = None) -> BlobsCollected:
        """As `aspen.Blobs.gc`."""
        return await run(self._gc(grace, timeout))

    async def link(
        self,
        location: str,
        *,
        pin: str | None = None,
        ttl: float | None = None,
        channel: str | None = None,
        timeout: float | None = None,
    ) -> str:
        """As `aspen.Blobs.link`."""
        return await run(self._link(location, put_options(None, pin, ttl, channel), timeout))

    @opening
    async def serve_files(
        self, store: str, directory: str | os.PathLike[str], *, timeout: float | None = None
    ) -> BlobFiles:
        """As `aspen.Blobs.serve_files`."""
        return BlobFiles(self._node, await run(self._serve_files(store, directory, timeout)))

    async def configure(
        self, *, capacity_bytes: int | None = None, cache_bytes: int | None = None, repair_after: float | None = None
    ) -> None:
        """As `aspen.Blobs.configure`."""
        await run(self._configure(capacity_bytes, cache_bytes, repair_after))
