"""The blocking API of WebAssembly guests. A `timeout` is in seconds.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Unpack

from .._base._durations import Duration
from .._base._handles import Handle
from .._base._run import run
from ._wasm_calls import Code, Environment, HostBase, Library, WasmBase, WasmDeployment, WasmGrant, WasmResult, WasmRole


class WasmHost(HostBase, Handle):
    """Runs a pool's guests until it or the node is closed. Its daemons then move to other hosts."""


class Wasm(WasmBase):
    """Sandboxed guests: `node.wasm`. `code` is a module's bytes, its `pathlib.Path`, or its blob's digest."""

    def host(
        self,
        *,
        concurrency: int | None = None,
        instances: int | None = None,
        library: Library = None,
        names: Iterable[str] = (),
        cache: Library = None,
        compile_time_limit: Duration | None = None,
        timeout: Duration | None = None,
        **grant: Unpack[WasmGrant],
    ) -> WasmHost:
        """Lets this node run a pool's guests, with at most the `WasmGrant`. It needs Wasmtime's C library: `library`,
        ASPEN_WASMTIME, or the `wasmtime` package. With `names`, it hosts only daemons with those prefixes.
        `cache` is the directory of compiled modules, or "off"."""
        call = self._host(concurrency, instances, library, names, cache, compile_time_limit, timeout, grant)
        return WasmHost(self._node, run(call))

    def run(
        self,
        code: Code,
        data: object = b"",
        *,
        entry: str = "run",
        local: bool = False,
        args: Iterable[str] = (),
        env: Environment = None,
        timeout: Duration | None = None,
        **grant: Unpack[WasmGrant],
    ) -> WasmResult:
        """Runs a module once as a job of the pool, or with `local` on this node's host. `data` is bytes, or else
        is sent as JSON. Raises `RemoteError` if the guest fails. Without a timeout it waits for a host.
        A WASI command gets `data` as its standard input, and `args` and `env`."""
        return run(self._run(code, data, entry, local, args, env, timeout, grant))

    def deploy(
        self,
        name: str,
        code: Code,
        role: WasmRole,
        *,
        version: int = 0,
        args: Iterable[str] = (),
        env: Environment = None,
        timeout: Duration | None = None,
        **grant: Unpack[WasmGrant],
    ) -> WasmDeployment:
        """Has the pool's hosts provide a module as the job kind, service or daemon kind `name`. Needs `admin`.

        `version` is that of a daemon kind, as in `Daemons.register`; another module needs another version.
        """
        return run(self._deploy(name, code, role, version, args, env, timeout, grant))

    def remove(self, name: str, *, timeout: Duration | None = None) -> bool:
        """Removes a deployment, and returns whether it existed."""
        return run(self._remove(name, timeout))

    def deployments(self, *, timeout: Duration | None = None) -> list[WasmDeployment]:
        """The deployments of all pools, by name."""
        return run(self._deployments(timeout))
