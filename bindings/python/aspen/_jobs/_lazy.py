"""The modules that only a worker needs. Each is loaded on its first use."""

from typing import TYPE_CHECKING

from .._base._loading import LazyModule

if TYPE_CHECKING:
    from . import _flow
    from . import _flow_base
    from . import _flow_steps
    from .legacy import _inference
    from . import _job_worker
else:
    _flow = LazyModule("aspen._jobs._flow")
    _flow_base = LazyModule("aspen._jobs._flow_base")
    _flow_steps = LazyModule("aspen._jobs._flow_steps")
    _inference = LazyModule("aspen._jobs.legacy._inference")
    _job_worker = LazyModule("aspen._jobs._job_worker")

__all__ = ["_flow", "_flow_base", "_flow_steps", "_inference", "_job_worker"]
