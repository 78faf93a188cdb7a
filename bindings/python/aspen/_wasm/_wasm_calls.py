"""WebAssembly records and operations, shared by the blocking and the asyncio API."""

from __future__ import annotations

import importlib.util
import os
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from typing import Any, Literal, NamedTuple, TypedDict

from .. import _native
from .._base._arguments import require_list, to_name, to_prefixes
from .._base._calls import Call, to_number, to_text
from .._base._durations import Duration, to_nanoseconds
from .._base._lazy import pathlib
from .._base._lifetime import NodeBase
from .._base._namespace import Namespace
from .._base._values import to_integer
from .._jobs._job_calls import decode, encode
from .._queue._queue_calls import _positive
from ..errors import InvalidArgument

Code = bytes | bytearray | memoryview | str | os.PathLike[str]
WasmRole = Literal["job", "service", "daemon"]
Library = str | os.PathLike[str] | None
Environment = Mapping[str, str] | None


class WasmGrant(TypedDict, total=False):
    """What a guest may do and use; for a host, the most that a guest can ask for."""

    pool: str
    """The group of hosts; by default "wasm"."""
    allow: Iterable[str]
    """Permissions such as "kv-read:app/"; by default none."""
    memory_bytes: int
    """Of each instance."""
    fuel: int
    """Of each job, call or event; an instruction takes about one unit."""
    children: int
    """Instances that a guest may spawn, at a time."""
    time_limit: Duration
    """Seconds for each job or call."""
    directories: Iterable[str]
    """For a host "[NAME=]PATH[:rw]"; for a guest "NAME" or "NAME:rw". By default none."""


class WasmResult(NamedTuple):
    """What a guest wrote."""

    output: Any
    """Bytes, or the decoded value if the guest marked it as JSON."""
    fuel: int
    """Used by the guest and its children."""
    job: str | None
    """The id of the job, which has the guest's log; None for a local run."""


class _DeploymentTuple(NamedTuple):
    name: str
    role: str
    digest: str
    pool: str
    allow: list[str]
    memory_bytes: int | None
    fuel: int | None
    children: int
    time_limit: float | None
    methods: list[str]
    """Of a service."""
    hosts: int
    """The live hosts of the pool that have seen it."""


class WasmDeployment(_DeploymentTuple):
    """A module that a pool provides under a name. A limit of None is the default."""

    version: int = 0
    """Of a daemon kind. It is not an item of the tuple."""
    directories: Sequence[str] = ()
    """Likewise."""


def _to_deployment(
    row: tuple[str, str, str, str, list[str], int, int, int, int, list[str], int, int, list[str]],
) -> WasmDeployment:
    deployment = WasmDeployment(*row[:5], row[5] or None, row[6] or None, row[7], row[8] / 1e9 or None, *row[9:11])
    deployment.version, deployment.directories = row[11:]
    return deployment


def _result(op: _native.Op) -> WasmResult:
    output, json, fuel, job = _native.read_wasm_result(op)
    return WasmResult(decode(output, json), fuel, job or None)


def _grant(grant: WasmGrant) -> tuple[str, list[str], int, int, int, int]:
    for unknown in grant.keys() - WasmGrant.__optional_keys__:
        raise TypeError(f"unknown option {unknown!r}; the options are {', '.join(WasmGrant.__annotations__)}")
    allow = grant.get("allow", ())
    require_list(allow, "allow")
    return (
        to_name(grant.get("pool", ""), "pool"),
        [to_name(entry, "permission") for entry in allow],
        _positive(grant.get("memory_bytes"), "memory_bytes", 64),
        _positive(grant.get("fuel"), "fuel", 64),
        min(to_number(grant.get("children", 0), "children"), 2**32 - 1),
        to_nanoseconds(grant.get("time_limit"), "time_limit"),
    )


def _words(words: Iterable[str], what: str) -> list[str]:
    require_list(words, what)
    return [to_text(word, what) for word in words]


def _launch(args: Iterable[str], env: Environment, grant: WasmGrant) -> tuple[list[str], list[str], list[str]]:
    variables = [f"{name}={value}" for name, value in (env or {}).items()]
    return _words(args, "args"), _words(variables, "env"), _words(grant.get("directories", ()), "directories")


def _code(code: Code) -> bytes:
    if isinstance(code, os.PathLike):
        return pathlib.Path(code).read_bytes()
    if isinstance(code, (bytes, bytearray, memoryview)):
        return bytes(code)
    if len(to_name(code, "code")) != 64:
        raise InvalidArgument(f"{code[:80]!r} is not a blob's digest; pass a file as a pathlib.Path")
    return code.encode()


def _library(library: Library) -> str:
    """The library in the `wasmtime` package, unless the user names one."""
    if library is not None:
        return to_text(library, "library")
    package = None if os.environ.get("ASPEN_WASMTIME") else importlib.util.find_spec("wasmtime")
    found = pathlib.Path(package.origin).parent.glob("*/_libwasmtime.so") if package and package.origin else iter(())
    return str(next(found, ""))


class HostBase:
    def __init__(self, node: NodeBase, handle: _native.WasmHost) -> None:
        self._node, self._handle = node, handle
        node._keep_serving(handle)
        node._hosts_daemons = True
        node._root._daemon_stores.add(node._native)

    def _close(self) -> None:
        self._node._stop_serving(self._handle)
        self._handle.close()


class WasmBase(Namespace):
    def _host(
        self,
        concurrency: int | None,
        instances: int | None,
        library: Library,
        names: Iterable[str],
        cache: Library,
        compile_time_limit: Duration | None,
        timeout: Duration | None,
        grant: WasmGrant,
    ) -> Call[_native.WasmHost]:
        counts = _positive(concurrency, "concurrency"), _positive(instances, "instances")
        compiling = to_text(cache or "", "cache"), to_nanoseconds(compile_time_limit, "compile_time_limit")
        directories = _words(grant.get("directories", ()), "directories")
        arguments = *_grant(grant), *counts, _library(library), to_prefixes(names), directories, *compiling
        submit = partial(_native.wasm_start_host, self._node._native, *arguments, to_nanoseconds(timeout))
        return Call(submit, _native.take_wasm_host)

    def _run(
        self,
        code: Code,
        data: object,
        entry: str,
        local: bool,
        args: Iterable[str],
        env: Environment,
        timeout: Duration | None,
        grant: WasmGrant,
    ) -> Call[WasmResult]:
        arguments = _code(code), encode(data, "input")[0], *_grant(grant), to_name(entry, "entry"), local
        launch = _launch(args, env, grant)
        submit = partial(_native.wasm_run, self._node._native, *arguments, *launch, to_nanoseconds(timeout))
        return Call(submit, _result)

    def _deploy(
        self,
        name: str,
        code: Code,
        role: str,
        version: int,
        args: Iterable[str],
        env: Environment,
        timeout: Duration | None,
        grant: WasmGrant,
    ) -> Call[WasmDeployment]:
        arguments = to_name(name, "name"), _code(code), to_name(role, "role"), *_grant(grant)
        own = to_integer(version, "version", low=0), *_launch(args, env, grant)
        submit = partial(_native.wasm_deploy, self._node._native, *arguments, *own, to_nanoseconds(timeout))
        return Call(submit, lambda op: _to_deployment(_native.read_wasm_deployment(op)))

    def _remove(self, name: str, timeout: Duration | None) -> Call[bool]:
        submit = partial(_native.wasm_remove, self._node._native, to_name(name, "name"), to_nanoseconds(timeout))
        return Call(submit, lambda op: _native.read_wasm_removed(op)[0])

    def _deployments(self, timeout: Duration | None) -> Call[list[WasmDeployment]]:
        submit = partial(_native.wasm_deployments, self._node._native, to_nanoseconds(timeout))
        return Call(submit, lambda op: list(map(_to_deployment, _native.read_wasm_deployment_list(op))))
