"""The modules that a blocking client does not need. Import them from here, and each is loaded on its first use."""

from typing import TYPE_CHECKING

from ._loading import LazyModule

if TYPE_CHECKING:
    import asyncio
    import pathlib

    from .._actors import _actor_host
    from .._actors.legacy import _formats as _legacy_formats
    from .._jobs import _flow, _flow_base, _flow_steps, _job_worker
    from .._jobs.legacy import _inference
    from ..grpc.legacy import _peer as _grpc_peer
    from . import _aio_run
else:
    asyncio = LazyModule("asyncio")
    pathlib = LazyModule("pathlib")
    _actor_host = LazyModule("aspen._actors._actor_host")
    _aio_run = LazyModule("aspen._base._aio_run")
    _flow = LazyModule("aspen._jobs._flow")
    _flow_base = LazyModule("aspen._jobs._flow_base")
    _flow_steps = LazyModule("aspen._jobs._flow_steps")
    _grpc_peer = LazyModule("aspen.grpc.legacy._peer")
    _inference = LazyModule("aspen._jobs.legacy._inference")
    _job_worker = LazyModule("aspen._jobs._job_worker")
    _legacy_formats = LazyModule("aspen._actors.legacy._formats")

__all__ = [
    "_actor_host",
    "_aio_run",
    "_flow",
    "_flow_base",
    "_flow_steps",
    "_grpc_peer",
    "_inference",
    "_job_worker",
    "_legacy_formats",
    "asyncio",
    "pathlib",
]
