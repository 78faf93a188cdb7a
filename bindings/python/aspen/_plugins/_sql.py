"""The blocking API of the SQL layer (layers/sql/README.md).

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from typing import Literal

from .._base._durations import Duration
from .._base._lifetime import NodeBase
from .._base._reader import Reader, Source
from .._base._run import run
from . import _plugin_calls, _sql_calls
from ._sql_calls import Parameters, Part, Row, SqlSummary


class SqlRows(Reader[Row]):
    """Yields the rows of a query as tuples, and then raises its error, if any. Closing it cancels the query."""

    def __init__(self, source: Source[Row], header: Part) -> None:
        super().__init__(source)
        self._header = header

    @property
    def columns(self) -> list[str]:
        """The names of the columns."""
        return list(self._header["columns"])

    @property
    def summary(self) -> SqlSummary | None:
        """What the query did. It may be None until the iteration has ended."""
        return SqlSummary(**self._header["summary"]) if "summary" in self._header else None


class _Answered(SqlRows):
    """The rows of a single reply. A lookup would spend much of its time making a reader."""

    def __init__(self, reply: Part) -> None:
        self._header, self._rows = reply, _sql_calls.take_rows(reply)

    def _close(self) -> None:
        self._rows = iter(())

    # asyncio: async def next(self, timeout: Duration | None = None) -> Row:
    def next(self, timeout: Duration | None = None) -> Row:
        for row in self._rows:
            return row
        raise EOFError("the query has ended")

    # asyncio: async def __anext__(self) -> Row:
    def __next__(self) -> Row:
        for row in self._rows:
            return row
        # asyncio: raise StopAsyncIteration
        raise StopIteration


class Sql(NodeBase):
    def sql(
        self,
        query: str,
        params: Parameters = (),
        *,
        revision: int | None = None,
        rows_max: int | None = None,
        memory_max: int | None = None,
        federate: Literal["auto", "always", "never"] | None = None,
        cache: bool | None = None,
        timeout: Duration | None = None,
    ) -> SqlRows:
        """Runs a SELECT on the cluster's tables, and returns once it has its first rows.

        `params` is a sequence for `?`, or a mapping for `:name`. `timeout` covers the whole query; by default it may
        work for 60 s. Errors: InvalidArgument (with the position), LimitExceeded, DeadlineExceeded, Compacted.
        """
        request = _sql_calls.request(query, params, revision, rows_max, memory_max, federate, cache)
        if reply := run(_sql_calls.quick(self._native, request, timeout)):
            return _Answered(reply)
        header: Part = {}
        source = _sql_calls.streamed(
            run(_plugin_calls.call_stream(self, "sql.stream", request, True, timeout)),
            header,
        )
        try:
            while not _sql_calls.has_begun(source):
                run(source.fetch(None))
        except BaseException:
            source.close()
            raise
        return SqlRows(source, header)
