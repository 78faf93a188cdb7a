"""The blocking API of the SQL layer (layers/sql/README.md).

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from typing import Literal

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
        timeout: float | None = None,
    ) -> SqlRows:
        """Runs a SELECT on the cluster's tables, and returns once it has its first rows.

        `params` is a sequence for `?`, or a mapping for `:name`. `timeout` covers the whole query; by default it may
        work for 60 s. Errors: InvalidArgument (with the position), LimitExceeded, DeadlineExceeded, Compacted.
        """
        request = _sql_calls.request(
            query, params, revision=revision, rows_max=rows_max, memory_max=memory_max, federate=federate, cache=cache
        )
        header: Part = {}
        if reply := run(_plugin_calls.call(self, "sql.quick", request, True, timeout)):
            return SqlRows(_sql_calls.answered(self, reply, header), header)
        source = _sql_calls.streamed(run(_plugin_calls.call_stream(self, "sql.stream", request, True, timeout)), header)
        try:
            while not _sql_calls.has_begun(source):
                run(source.fetch(None))
        except BaseException:
            source.close()
            raise
        return SqlRows(source, header)
