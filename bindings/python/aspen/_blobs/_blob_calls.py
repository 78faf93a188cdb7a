"""Blob records and operations, shared by the blocking and the asyncio API."""

from __future__ import annotations

import io
import os
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import NamedTuple, Protocol, runtime_checkable

from .. import _native
from .._base._arguments import to_name
from .._base._calls import Call, Pages, _nothing, to_number, to_text
from .._base._durations import Duration, to_nanoseconds
from .._base._keys import to_bytes
from .._base._lifetime import NodeBase
from .._base._namespace import Namespace
from .._base._types import Bytes
from .._queue._queue_calls import _positive
from ..errors import InvalidArgument

CHUNK_BYTES = 1 << 20
PART_BYTES = 64 << 20  # of one put or get; more takes several calls

PutOptions = tuple[int, str, int, str, str]


@runtime_checkable
class Readable(Protocol):
    def read(self, size: int, /) -> bytes: ...


class BlobInfo(NamedTuple):
    """A stored blob."""

    digest: str
    """BLAKE3 in hex, as b3sum prints it."""
    size: int
    replicas: int
    """The copies wanted; 0 if it is only in outside storage."""
    holders: list[str]
    """The members that have a full copy."""
    pins: list[str]
    location: str | None
    """STORE:PATH of a linked blob."""
    code: str | None = None
    """Its erasure code, such as 4+2."""
    shard_holders: tuple[str, ...] = ()
    """The members that have a shard."""


class BlobsCollected(NamedTuple):
    """What a garbage collection deleted."""

    blobs: int
    bytes: int


def _to_info(row: tuple[str, int, int, list[str], list[str], str, str, list[str], list[str]]) -> BlobInfo:
    return BlobInfo(*row[:5], row[5] or None, row[6] or None, tuple(row[7]))


def _info(op: _native.Op) -> BlobInfo:
    return _to_info(_native.read_blob_info(op))


def _digest(op: _native.Op) -> str:
    return _info(op).digest


def to_pin(digest: str, name: str | None) -> tuple[str, str]:
    return to_name(digest, "digest"), _optional_name(name, "pin")


def _optional_name(name: str | None, what: str) -> str:
    return "" if name is None else to_name(name, what)


def put_options(
    replicas: int | None, pin: str | None, ttl: Duration | None, channel: str | None, code: str | None = None
) -> PutOptions:
    kept = _optional_name(pin, "pin"), to_nanoseconds(ttl, "ttl")
    return _positive(replicas, "replicas"), *kept, _optional_name(channel, "channel"), _optional_name(code, "code")


def whole(data: object) -> bytes | None:
    """The data, if one call can put it."""
    if isinstance(data, (str, bytes, bytearray, memoryview)) and len(data) <= PART_BYTES // 8:
        return to_bytes(data, "data")
    return None


def parts_of(data: Bytes | Readable | Iterable[Bytes]) -> Iterator[bytes]:
    if isinstance(data, (str, bytes, bytearray, memoryview)):
        view = memoryview(data if isinstance(data, bytearray) else to_bytes(data, "data"))
        return (bytes(view[at : at + CHUNK_BYTES]) for at in range(0, len(view), CHUNK_BYTES))
    if isinstance(data, io.TextIOBase):
        raise TypeError("the file is open in text mode; open it with 'rb'")
    if isinstance(data, Readable):
        return _read_parts(data)
    if isinstance(data, Iterable):
        return (to_bytes(part, "a part of the data") for part in data)
    raise TypeError(f"data is {type(data).__name__}; it must be bytes, a binary file or an iterable of bytes")


def _read_parts(file: Readable) -> Iterator[bytes]:
    while part := to_bytes(file.read(CHUNK_BYTES), "what the file's read() returned"):
        yield part


class Ranges(Pages[bytes]):
    """The parts of a get."""

    def __init__(self, node: NodeBase, digest: str, offset: int, length: int | None, timeout: Duration | None) -> None:
        self._node, self._digest, self._timeout_ns = node, to_name(digest, "digest"), to_nanoseconds(timeout)
        self._offset = to_number(offset, "offset")
        self._left = 2**64 if length is None else to_number(length, "length")

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        length = min(self._left, PART_BYTES) or 1  # the engine takes 0 for all
        return _native.blob_get(self._node._native, self._digest, self._offset, length, self._timeout_ns, queue, tag)

    def _take(self, op: _native.Op) -> list[bytes]:
        part = op.reply()[: min(self._left, PART_BYTES)]
        self._offset += len(part)
        self._left -= len(part)
        self._done = len(part) < PART_BYTES or not self._left
        return [part]


class Listing(Pages[BlobInfo]):
    _after = ""

    def __init__(self, node: NodeBase, timeout: Duration | None) -> None:
        self._node, self._timeout_ns = node, to_nanoseconds(timeout)

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        return _native.blob_list(self._node._native, self._after, self._timeout_ns, queue, tag)

    def _take(self, op: _native.Op) -> list[BlobInfo]:
        page = list(map(_to_info, _native.read_blob_info_list(op)))
        self._done, self._after = not page, page[-1].digest if page else ""
        return page


class WriterBase:
    def __init__(self, node: NodeBase, handle: _native.BlobWriter, timeout: Duration | None) -> None:
        self._node, self._handle, self._timeout_ns = node, handle, to_nanoseconds(timeout)
        self._closed = False
        #: Set once the blob is finished.
        self.digest: str | None = None

    def _close(self) -> None:
        self._closed = True
        self._handle.close()

    def _write(self, part: bytes) -> Call[None]:
        return Call(partial(_native.blob_writer_write, self._handle, part, self._timeout_ns), _nothing)

    def _finish(self) -> Call[str]:
        def finished(op: _native.Op) -> str:
            self.digest = _digest(op)
            self._close()
            return self.digest

        return Call(partial(_native.blob_writer_finish, self._handle, self._timeout_ns), finished)


class ReaderBase:
    """The position of a reader, and the chunk that it last fetched."""

    def __init__(self, node: NodeBase, handle: _native.BlobReader, info: BlobInfo, timeout: Duration | None) -> None:
        self._node, self._handle, self._timeout_ns = node, handle, to_nanoseconds(timeout)
        self.digest, self.size = info.digest, info.size
        self._position = self._start = 0
        self._chunk = b""

    def tell(self) -> int:
        """The position of the next read."""
        return self._position

    def seek(self, offset: int, whence: int = os.SEEK_SET, /) -> int:
        """Moves the position, as for a file."""
        origins = {os.SEEK_SET: 0, os.SEEK_CUR: self._position, os.SEEK_END: self.size}
        if whence not in origins or origins[whence] + offset < 0:
            raise InvalidArgument(f"cannot seek to {offset} with whence {whence} in a blob of {self.size} bytes")
        self._position = origins[whence] + offset
        return self._position

    def _wanted(self, size: int | None) -> int:
        left = max(self.size - self._position, 0)
        return left if size is None or size < 0 else min(size, left)

    def _fetch(self) -> Call[None] | None:
        """None if the chunk at the position is at hand."""
        if 0 <= self._position - self._start < len(self._chunk):
            return None
        start = self._position - self._position % CHUNK_BYTES

        def keep(op: _native.Op) -> None:
            self._start, self._chunk = start, op.reply()

        return Call(partial(_native.blob_reader_read, self._handle, start, CHUNK_BYTES, self._timeout_ns), keep)

    def _take(self, size: int) -> bytes:
        at = self._position - self._start
        part = self._chunk[at : at + size]
        self._position += len(part)
        return part


class BlobsBase(Namespace):
    def _submit(
        self, function: Callable[..., _native.Op], timeout: Duration | None, *arguments: object
    ) -> Callable[[_native.Queue | None, int], _native.Op]:
        return partial(function, self._node._native, *arguments, to_nanoseconds(timeout))

    def _put(self, data: bytes, options: PutOptions, timeout: Duration | None) -> Call[str]:
        return Call(self._submit(_native.blob_put, timeout, data, *options), _digest)

    def _create(self, options: PutOptions, timeout: Duration | None) -> Call[_native.BlobWriter]:
        return Call(self._submit(_native.blob_create, timeout, *options), _native.take_blob_writer)

    def _open(self, digest: str, timeout: Duration | None) -> Call[_native.BlobReader]:
        return Call(self._submit(_native.blob_open, timeout, to_name(digest, "digest")), _native.take_blob_reader)

    def _describe(self, reader: _native.BlobReader) -> Call[BlobInfo]:
        return Call(partial(_native.blob_reader_info, reader, 0), _info)

    def _stat(self, digest: str, timeout: Duration | None) -> Call[BlobInfo]:
        return Call(self._submit(_native.blob_stat, timeout, to_name(digest, "digest")), _info)

    def _pin(self, digest: str, name: str | None, ttl: Duration | None, timeout: Duration | None) -> Call[BlobInfo]:
        arguments = *to_pin(digest, name), to_nanoseconds(ttl, "ttl")
        return Call(self._submit(_native.blob_pin, timeout, *arguments), _info)

    def _unpin(self, digest: str, name: str | None, timeout: Duration | None) -> Call[BlobInfo]:
        return Call(self._submit(_native.blob_unpin, timeout, *to_pin(digest, name)), _info)

    def _convert(
        self, digest: str, code: str | None, replicas: int | None, outside: str | None, timeout: Duration | None
    ) -> Call[BlobInfo]:
        form = _optional_name(code, "code"), _positive(replicas, "replicas"), _optional_name(outside, "outside")
        return Call(self._submit(_native.blob_convert, timeout, to_name(digest, "digest"), *form), _info)

    def _gc(self, grace: Duration, timeout: Duration | None) -> Call[BlobsCollected]:
        submit = self._submit(_native.blob_collect, timeout, to_nanoseconds(grace or None, "grace"))
        return Call(submit, lambda op: BlobsCollected(*_native.read_blobs_collected(op)))

    def _link(self, location: str, options: PutOptions, timeout: Duration | None) -> Call[str]:
        return Call(self._submit(_native.blob_link, timeout, to_name(location, "location"), *options), _digest)

    def _serve_files(
        self, store: str, directory: str | os.PathLike[str], timeout: Duration | None
    ) -> Call[_native.BlobFiles]:
        arguments = to_name(store, "store"), to_text(directory, "directory")
        return Call(self._submit(_native.blob_serve_files, timeout, *arguments), _native.take_blob_files)

    def _configure(self, capacity: int | None, cache: int | None, repair_after: Duration | None) -> Call[None]:
        sizes = _positive(capacity, "capacity_bytes", 64), 1 if cache == 0 else _positive(cache, "cache_bytes", 64)
        submit = self._submit(_native.blob_configure, None, *sizes, to_nanoseconds(repair_after, "repair_after"))
        return Call(submit, _nothing)
