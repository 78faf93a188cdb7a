"""The modules that only a host needs. Each is loaded on its first use."""

from typing import TYPE_CHECKING

from .._base._loading import LazyModule

if TYPE_CHECKING:
    from . import _actor_host
    from .legacy import _formats as _legacy_formats
else:
    _actor_host = LazyModule("aspen._actors._actor_host")
    _legacy_formats = LazyModule("aspen._actors.legacy._formats")

__all__ = ["_actor_host", "_legacy_formats"]
