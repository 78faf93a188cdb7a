"""The blocking API of blobs. A `timeout` is in seconds, and applies to each part of a large transfer.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator

from .. import _native
from .._base._durations import Duration
from .._base._handles import Handle
from .._base._lifetime import NodeBase
from .._base._run import run, walk
from .._base._types import Bytes
from ._blob_calls import (
    BlobInfo,
    BlobsBase,
    BlobsCollected,
    Listing,
    Ranges,
    Readable,
    WriterBase,
    parts_of,
    put_options,
    whole,
)

# asyncio: from ._blob_io import BlobReader, Source, async_parts_of
from ._blob_io import BlobReader


class BlobWriter(WriterBase, Handle):
    """A blob that is being written. A `with` block finishes it and sets `digest`; after an exception, or a `close()`
    before `finish()`, nothing is stored."""

    def write(self, data: Bytes) -> int:
        """Appends bytes and returns how many. Waits while the holders are behind. An error ends the blob."""
        size = 0
        for part in parts_of(data):
            run(self._write(part))
            size += len(part)
        return size

    def finish(self) -> str:
        """Returns the digest once the blob is durable."""
        return run(self._finish())

    def __exit__(self, *exception: object) -> None:
        try:
            if exception[0] is None and not self._closed and not self._node._inherited:
                self.finish()
        finally:
            self._close()


class BlobFiles(Handle):
    """Provides a directory as outside storage until it is closed."""

    def __init__(self, owner: NodeBase, handle: _native.BlobFiles) -> None:
        self._owner, self._handle = owner, handle
        owner._keep_serving(handle)

    def _close(self) -> None:
        self._owner._stop_serving(self._handle)
        self._handle.close()


class Blobs(BlobsBase):
    """Large immutable objects, addressed by their BLAKE3 digest in hex. A blob is kept while it has a pin."""

    def put(
        self,
        # asyncio: data: Source,
        data: Bytes | Readable | Iterable[Bytes],
        replicas: int | None = None,
        *,
        code: str | None = None,
        pin: str | None = None,
        ttl: Duration | None = None,
        channel: str | None = None,
        timeout: Duration | None = None,
    ) -> str:
        # asyncio doc: {} It also takes an asynchronous file or iterable. A plain file is read on a thread.
        """Stores bytes, a binary file or an iterable of bytes, and returns the digest once it is durable.

        It gets `replicas` copies, by default three, or the shards of an erasure `code` such as "4+2". It has the pin
        `pin`, by default "default", for `ttl` seconds or for ever. The digest is then published on `channel`.
        Errors: QuotaExceeded (no space), Unavailable, LimitExceeded.
        """
        options = put_options(replicas, pin, ttl, channel, code)
        if (small := whole(data)) is not None:
            return run(self._put(small, options, timeout))
        # asyncio: parts = async_parts_of(data)
        parts = parts_of(data)
        with BlobWriter(self._node, run(self._create(options, timeout)), timeout) as writer:  # asyncio: await
            for part in parts:  # asyncio: await
                writer.write(part)  # asyncio: await
            return writer.finish()  # asyncio: await

    def create(
        self,
        replicas: int | None = None,
        *,
        code: str | None = None,
        pin: str | None = None,
        ttl: Duration | None = None,
        channel: str | None = None,
        timeout: Duration | None = None,
    ) -> BlobWriter:
        """Like `put`, for a program that writes the bytes as it produces them."""
        options = put_options(replicas, pin, ttl, channel, code)
        return BlobWriter(self._node, run(self._create(options, timeout)), timeout)

    def get(self, digest: str, offset: int = 0, length: int | None = None, *, timeout: Duration | None = None) -> bytes:
        """The verified bytes of a blob, or of a range. Errors: NotFound, Corrupt (no intact copy), Unavailable."""
        return b"".join(list(walk(Ranges(self._node, digest, offset, length, timeout))))

    def open(self, digest: str, *, timeout: Duration | None = None) -> BlobReader:
        """Opens a blob as a seekable binary file, which needs little memory. Errors: NotFound."""
        handle = run(self._open(digest, timeout))
        return BlobReader(self._node, handle, run(self._describe(handle)), timeout)

    def stat(self, digest: str, *, timeout: Duration | None = None) -> BlobInfo:
        """A blob's size, holders and pins. Errors: NotFound."""
        return run(self._stat(digest, timeout))

    def list(self, *, timeout: Duration | None = None) -> Iterator[BlobInfo]:
        """The blobs that this node may read, by digest."""
        return walk(Listing(self._node, timeout))

    def pin(
        self, digest: str, name: str | None = None, *, ttl: Duration | None = None, timeout: Duration | None = None
    ) -> BlobInfo:
        """Keeps a blob for `ttl` seconds or for ever. An existing pin of that name is only ever extended."""
        return run(self._pin(digest, name, ttl, timeout))

    def unpin(self, digest: str, name: str | None = None, *, timeout: Duration | None = None) -> BlobInfo:
        """Removes a pin, if the blob has it. Members delete a blob that has had no pin for a day."""
        return run(self._unpin(digest, name, timeout))

    def convert(
        self,
        digest: str,
        *,
        code: str | None = None,
        replicas: int | None = None,
        outside: str | None = None,
        timeout: Duration | None = None,
    ) -> BlobInfo:
        """Changes a blob to an erasure code such as "4+2", to an object in `outside` storage, or else to full copies.

        It stays readable.
        """
        return run(self._convert(digest, code, replicas, outside, timeout))

    def gc(self, grace: Duration = 0, *, timeout: Duration | None = None) -> BlobsCollected:
        """Deletes the blobs that have had no pin for `grace` seconds."""
        return run(self._gc(grace, timeout))

    def link(
        self,
        location: str,
        *,
        pin: str | None = None,
        ttl: Duration | None = None,
        channel: str | None = None,
        timeout: Duration | None = None,
    ) -> str:
        """Adds a blob whose bytes stay in outside storage, at "STORE:PATH", and returns its digest."""
        return run(self._link(location, put_options(None, pin, ttl, channel), timeout))

    def serve_files(
        self, store: str, directory: str | os.PathLike[str], *, timeout: Duration | None = None
    ) -> BlobFiles:
        """Provides the outside storage `store` from the files under `directory`."""
        return BlobFiles(self._node, run(self._serve_files(store, directory, timeout)))

    def configure(
        self, *, capacity_bytes: int | None = None, cache_bytes: int | None = None, repair_after: Duration | None = None
    ) -> None:
        """Changes this node's disk space for copies, its chunk cache, or how long it waits for a failed member."""
        run(self._configure(capacity_bytes, cache_bytes, repair_after))
