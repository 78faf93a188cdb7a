"""The blocking API of the documents layer (layers/docs/README.md). A `timeout` is in seconds, and 10 when None.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from base64 import b64decode
from typing import Any

from .._base._durations import Duration
from .._base._lifetime import NodeBase
from .._base._namespace import Namespace
from .._base._reader import Reader
from .._base._run import run
from .._base._types import Bytes
from ..errors import LimitExceeded
from . import _doc_values, _plugin_calls
from ._doc_values import DocumentInfo, DocumentUpdate, Heads, to_hex, to_info, to_update
from ._secret_values import to_base64

_SYNC_ROUNDS_MAX = 100


class DocumentWatch(Reader[DocumentUpdate]):
    """Yields a document's state, and then its changes. It raises NotFound if the document is deleted."""


class Document:
    """An Automerge document: `node.docs.open(name)`. Reads raise NotFound until something is written.

    Once it has seen the document, its calls raise Fenced if another one replaces that under the same name.
    """

    def __init__(self, node: NodeBase, name: str) -> None:
        self._node = node
        self._named = {"name": name}

    def _call(self, method: str, timeout: Duration | None, **members: object) -> Any:
        reply = run(_plugin_calls.call(self._node, f"docs.{method}", {**members, **self._named}, True, timeout))
        if "id" in reply:
            self._named["id"] = reply["id"]
        return reply

    def json(self, *, timeout: Duration | None = None) -> dict[str, Any]:
        """Its current value."""
        return dict(self._call("json", timeout, info=True)["value"])

    def info(self, *, timeout: Duration | None = None) -> DocumentInfo:
        """Its heads and size."""
        return to_info(self._call("info", timeout))

    def apply(self, changes: Bytes, *, timeout: Duration | None = None) -> DocumentInfo:
        """Merges changes or a saved document. Errors, which store nothing: BadRequest (damaged), LimitExceeded."""
        return to_info(self._call("apply", timeout, data=to_base64(changes)))

    def save(self, *, timeout: Duration | None = None) -> bytes:
        """The whole document with its history, for Automerge's `load`."""
        return b64decode(self._call("changes", timeout)["data"])

    def changes(self, since: Heads, *, timeout: Duration | None = None) -> DocumentUpdate:
        """What a copy with these heads lacks."""
        return to_update(self._call("changes", timeout, since=to_hex(since)))

    def set(self, path: str, value: object, *, timeout: Duration | None = None) -> DocumentInfo:
        """Sets a JSON value at a JSON pointer, such as "/tasks/0/title". "/tasks/-" appends."""
        return to_info(self._call("set", timeout, path=path, value=value))

    def unset(self, path: str, *, timeout: Duration | None = None) -> DocumentInfo:
        """Removes the value at a JSON pointer, if there is one."""
        return to_info(self._call("unset", timeout, path=path))

    def sync(self, local: Any, *, timeout: Duration | None = None) -> None:
        """Gives an `automerge.core.Document` and the cluster each other's changes. `timeout` is for each message."""
        core = _doc_values.automerge_core()
        state = core.SyncState()
        for _ in range(_SYNC_ROUNDS_MAX):
            message = local.generate_sync_message(state)
            if message is None:
                return
            reply = self._call("sync", timeout, messages=[to_base64(message.encode())])
            local.receive_sync_message(state, core.Message.decode(b64decode(reply["message"])))
        raise LimitExceeded(f"the document still changes after {_SYNC_ROUNDS_MAX} sync messages; call sync again")

    def watch(self, *, since: Heads = (), json: bool = False) -> DocumentWatch:
        """Follows its changes after `since`, or with `json` its values. Waits for the document to be created."""
        request = {**self._named, "since": to_hex(since), "json": json}
        source = run(_plugin_calls.call_stream(self._node, "docs.watch", request, True, None))
        return DocumentWatch(_doc_values.updates(source))

    def compact(self, *, drop_waiting: bool = False, timeout: Duration | None = None) -> DocumentInfo:
        """Stores it as one snapshot, which keeps the history. Writes also do so when it is due."""
        return to_info(self._call("compact", timeout, drop_waiting=drop_waiting))

    def delete(self, *, timeout: Duration | None = None) -> bool:
        """Deletes it with its history. False if it did not exist."""
        return bool(self._call("delete", timeout)["existed"])


class Docs(Namespace):
    """The cluster's Automerge documents: `node.docs`."""

    def open(self, name: str) -> Document:
        """A handle for a document, which need not exist yet."""
        return Document(self._node, name)

    def list(self, prefix: str = "", *, timeout: Duration | None = None) -> list[DocumentInfo]:
        """The documents whose names start with `prefix`. `timeout` is for each 1,000."""
        found: list[DocumentInfo] = []
        while True:
            request = {"prefix": prefix, "after": found[-1].name if found else ""}
            page = run(_plugin_calls.call(self._node, "docs.list", request, True, timeout))
            found += map(to_info, page["documents"])
            if not page["more"]:
                return found
