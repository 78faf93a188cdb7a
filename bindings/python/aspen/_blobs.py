"""The blocking API of blobs. A `timeout` is in seconds, and applies to each part of a large transfer."""

from __future__ import annotations

import io
import os
from collections.abc import Iterable, Iterator

from . import _native
from ._blob_calls import (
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
from ._handles import Handle
from ._run import run, walk
from ._types import Bytes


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
            if exception[0] is None and not self._closed:
                self.finish()
        finally:
            self._close()


class BlobReader(ReaderBase, io.BufferedIOBase):
    """An open blob: a seekable binary file with `digest` and `size`. Every byte that it returns is verified."""

    def readable(self) -> bool:
        """True."""
        return True

    def seekable(self) -> bool:
        """True."""
        return True

    def read1(self, size: int = -1, /) -> bytes:
        """Reads up to `size` bytes from one chunk; empty at the end."""
        if self.closed:
            raise ValueError("the blob reader is closed")
        size = self._wanted(size)
        if size and (call := self._fetch()):
            run(call)
        return self._take(size)

    def read(self, size: int | None = -1, /) -> bytes:
        """Reads `size` bytes, or fewer at the end; by default all the rest. An error leaves the position unchanged."""
        start, size = self._position, self._wanted(size)
        try:
            return b"".join(iter(lambda: self.read1(start + size - self._position), b""))
        except BaseException:
            self._position = start
            raise

    def peek(self, size: int = 0, /) -> bytes:
        """Some of the next bytes, without moving the position."""
        part = self.read1(max(size, io.DEFAULT_BUFFER_SIZE))
        self._position -= len(part)
        return part

    def close(self) -> None:
        """Closes the reader. Safe to call again."""
        self._handle.close()
        self._chunk = b""
        super().close()


class BlobFiles(Handle):
    """Provides a directory as outside storage until it is closed."""

    def __init__(self, owner: object, handle: _native.BlobFiles) -> None:
        self._owner, self._handle = owner, handle

    def _close(self) -> None:
        self._handle.close()


class Blobs(BlobsBase):
    """Large immutable objects, addressed by their BLAKE3 digest in hex. A blob is kept while it has a pin."""

    def put(
        self,
        data: Bytes | Readable | Iterable[Bytes],
        replicas: int | None = None,
        *,
        pin: str | None = None,
        ttl: float | None = None,
        channel: str | None = None,
        timeout: float | None = None,
    ) -> str:
        """Stores bytes, a binary file or an iterable of bytes, and returns the digest once it is durable.

        It gets `replicas` copies, by default three, and the pin `pin`, by default "default", for `ttl` seconds or for
        ever. The digest is then published on `channel`. Errors: QuotaExceeded (no space), Unavailable, LimitExceeded.
        """
        if (small := whole(data)) is not None:
            return run(self._put(small, put_options(replicas, pin, ttl, channel), timeout))
        parts = parts_of(data)
        with self.create(replicas, pin=pin, ttl=ttl, channel=channel, timeout=timeout) as writer:
            for part in parts:
                writer.write(part)
            return writer.finish()

    def create(
        self,
        replicas: int | None = None,
        *,
        pin: str | None = None,
        ttl: float | None = None,
        channel: str | None = None,
        timeout: float | None = None,
    ) -> BlobWriter:
        """Like `put`, for a program that writes the bytes as it produces them."""
        return BlobWriter(self._node, run(self._create(put_options(replicas, pin, ttl, channel), timeout)), timeout)

    def get(self, digest: str, offset: int = 0, length: int | None = None, *, timeout: float | None = None) -> bytes:
        """The verified bytes of a blob, or of a range. Errors: NotFound, Corrupt (no intact copy), Unavailable."""
        return b"".join(walk(Ranges(self._node, digest, offset, length, timeout)))

    def open(self, digest: str, *, timeout: float | None = None) -> BlobReader:
        """Opens a blob as a seekable binary file, which needs little memory. Errors: NotFound."""
        handle = run(self._open(digest, timeout))
        return BlobReader(self._node, handle, run(self._describe(handle)), timeout)

    def stat(self, digest: str, *, timeout: float | None = None) -> BlobInfo:
        """A blob's size, holders and pins. Errors: NotFound."""
        return run(self._stat(digest, timeout))

    def list(self, *, timeout: float | None = None) -> Iterator[BlobInfo]:
        """The blobs that this node may read, by digest."""
        return walk(Listing(self._node, timeout))

    def pin(
        self, digest: str, name: str | None = None, *, ttl: float | None = None, timeout: float | None = None
    ) -> BlobInfo:
        """Keeps a blob for `ttl` seconds or for ever. An existing pin of that name is only ever extended."""
        return run(self._pin(digest, name, ttl, timeout))

    def unpin(self, digest: str, name: str | None = None, *, timeout: float | None = None) -> BlobInfo:
        """Removes a pin, if the blob has it. Members delete a blob that has had no pin for a day."""
        return run(self._unpin(digest, name, timeout))

    def gc(self, grace: float = 0, *, timeout: float | None = None) -> BlobsCollected:
        """Deletes the blobs that have had no pin for `grace` seconds."""
        return run(self._gc(grace, timeout))

    def link(
        self,
        location: str,
        *,
        pin: str | None = None,
        ttl: float | None = None,
        channel: str | None = None,
        timeout: float | None = None,
    ) -> str:
        """Adds a blob whose bytes stay in outside storage, at "STORE:PATH", and returns its digest."""
        return run(self._link(location, put_options(None, pin, ttl, channel), timeout))

    def serve_files(self, store: str, directory: str | os.PathLike[str], *, timeout: float | None = None) -> BlobFiles:
        """Provides the outside storage `store` from the files under `directory`. Keep the handle."""
        return BlobFiles(self._node, run(self._serve_files(store, directory, timeout)))

    def configure(
        self, *, capacity_bytes: int | None = None, cache_bytes: int | None = None, repair_after: float | None = None
    ) -> None:
        """Changes this node's disk space for copies, its chunk cache, or how long it waits for a failed member."""
        run(self._configure(capacity_bytes, cache_bytes, repair_after))
