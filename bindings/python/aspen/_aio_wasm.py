"""The asyncio API of WebAssembly guests. A `timeout` is in seconds."""

from __future__ import annotations

from typing import Unpack

from ._aio_run import run
from ._handles import AsyncHandle, opening
from ._wasm_calls import Code, HostBase, Library, WasmBase, WasmDeployment, WasmGrant, WasmResult, WasmRole


class WasmHost(HostBase, AsyncHandle):
    """As `aspen.WasmHost`, for asyncio."""


class Wasm(WasmBase):
    """As `aspen.Wasm`, for asyncio."""

    @opening
    async def host(
        self,
        *,
        concurrency: int | None = None,
        instances: int | None = None,
        library: Library = None,
        timeout: float | None = None,
        **grant: Unpack[WasmGrant],
    ) -> WasmHost:
        """As `aspen.Wasm.host`."""
        return WasmHost(self._node, await run(self._host(concurrency, instances, library, timeout, grant)))

    async def run(
        self,
        code: Code,
        data: object = b"",
        *,
        entry: str = "run",
        local: bool = False,
        timeout: float | None = None,
        **grant: Unpack[WasmGrant],
    ) -> WasmResult:
        """As `aspen.Wasm.run`."""
        return await run(self._run(code, data, entry, local, timeout, grant))

    async def deploy(
        self,
        name: str,
        code: Code,
        role: WasmRole,
        *,
        version: int = 0,
        timeout: float | None = None,
        **grant: Unpack[WasmGrant],
    ) -> WasmDeployment:
        """As `aspen.Wasm.deploy`."""
        return await run(self._deploy(name, code, role, version, timeout, grant))

    async def remove(self, name: str, *, timeout: float | None = None) -> bool:
        """As `aspen.Wasm.remove`."""
        return await run(self._remove(name, timeout))

    async def deployments(self, *, timeout: float | None = None) -> list[WasmDeployment]:
        """As `aspen.Wasm.deployments`."""
        return await run(self._deployments(timeout))
