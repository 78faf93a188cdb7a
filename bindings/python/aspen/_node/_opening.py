"""Makes the object of a node that has opened."""

from __future__ import annotations

import os
from typing import TypeVar

from .. import _native
from .._base._calls import Call
from .._base._defaults import defaults_of
from .._base._lifetime import NodeBase
from .._base._network import NetworkOptions
from .._base._notebook import Claim, assigned_names, current_run

N = TypeVar("N", bound=NodeBase)


def relays(network: NetworkOptions) -> bool:
    return bool(network.get("relay") or network.get("listen_tcp"))


def as_node(
    cls: type[N],
    call: Call[_native.Node],
    release: str,
    path: str | os.PathLike[str] | None,
    *,
    serves: bool,
    embedded: bool = False,
) -> Call[N]:
    """`path` is what only one node can have open. A node that `serves` others stays open without a reference."""

    def make(native: _native.Node) -> N:
        node = cls(native, release)
        node._embedded = embedded
        node._closes_early = path is not None and defaults_of(release).exit_order == "import"
        if serves:
            node._keep_serving("peers")
        return node

    if path is None or current_run(release) is None:
        return call.then(make)
    claim = Claim(release, ("node", os.path.realpath(path)), owner=assigned_names() or None)
    for old in claim.replaced:
        old._close_now()
    return call.then(make).then(claim.keep)
