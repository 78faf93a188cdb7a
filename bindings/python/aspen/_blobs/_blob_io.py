"""Blobs as blocking files."""

from __future__ import annotations

import io

from .._base._run import run
from ._blob_calls import ReaderBase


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
