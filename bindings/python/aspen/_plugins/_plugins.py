"""The blocking API of plug-ins. A `timeout` is in seconds, and 10 when None.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from typing import Any

from .._base._durations import Duration
from .._base._namespace import Namespace
from .._base._reader import Reader
from .._base._run import run
from . import _plugin_calls
from ._plugin_calls import PluginInfo, PluginPath, Settings


class PluginStream(Reader[Any]):
    """Yields the parts of a plug-in's reply, and then raises its error, if any. Closing it cancels the call."""


class Plugins(Namespace):
    """Shared libraries that run in this process, with this node's ticket: `node.plugins`."""

    def load(
        self,
        name: str,
        settings: Settings = None,
        *,
        version: str = "",
        path: PluginPath = "",
        alias: str = "",
        timeout: Duration | None = None,
    ) -> PluginInfo:
        """Starts aspen-NAME.so, from ASPEN_PLUGIN_PATH, the package or `path`, until it is unloaded or the node closes.

        `version` "1.2" also accepts 1.2.3. `alias` is another name for targets, to load it more than once.
        Errors: Unsupported (missing, or another version), AlreadyExists (loaded with other options).
        """
        info = run(_plugin_calls.load(self._node, name, settings, version, path, alias, timeout))
        self._node._keep_serving(("plugin", self._node._store_name, alias or name))
        return info

    def unload(self, name: str, *, timeout: Duration | None = None) -> None:
        """Cancels a plug-in's calls, waits for them and stops it."""
        run(_plugin_calls.unload(self._node, name, timeout))
        self._node._stop_serving(("plugin", self._node._store_name, name))

    def call(self, target: str, request: object = None, *, load: bool = False, timeout: Duration | None = None) -> Any:
        """Calls "plugin.method". Bytes travel raw, and anything else as JSON.

        With `load`, a plug-in that is not loaded is loaded with its default settings.
        """
        return run(_plugin_calls.call(self._node, target, request, load, timeout))

    def call_stream(
        self, target: str, request: object = None, *, load: bool = False, timeout: Duration | None = None
    ) -> PluginStream:
        """Like `call`, for a method that replies in parts. `timeout` is that of the whole stream; None is no limit."""
        return PluginStream(run(_plugin_calls.call_stream(self._node, target, request, load, timeout)))
