"""What a node says about itself when it opens: its capabilities and its network options."""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Mapping
from typing import Any, TypedDict

from ._arguments import require_list, to_name
from ._durations import Duration

Capabilities = Mapping[str, Any]
"""Each value is a bool, a number, a string, a list of strings, or a mapping of more."""


class NetworkOptions(TypedDict, total=False):
    """The keyword arguments of `found`, `join` and `connect` that say how a node reaches others and is reached."""

    relay: bool
    """Forwards encrypted packets between nodes that cannot dial each other."""
    relay_bytes_per_second: int | None
    """Limits what the relay forwards."""
    nat: str | None
    """Overrides the detected class: "open", "cone" or "symmetric"; "off" disables hole punching."""
    port_mapping: bool
    """Asks the router to forward the node's port, by NAT-PMP or UPnP."""
    mdns: bool
    """Finds members, and lets them be found, by multicast DNS on the local network."""
    dht_bootstrap: Iterable[str] | None
    """The "host:port" of BitTorrent DHT nodes, through which members are found."""
    peers_file: str | os.PathLike[str] | None
    """Remembers peers' addresses across restarts. The default is in `dir`, or beside `key_file`."""
    listen_tcp: str | None
    """The "host:port" for nodes whose UDP is blocked. It makes this node a relay."""
    advertise_tcp: str | None
    """The ws:// or wss:// URL that leads to `listen_tcp`. The default is made from the address."""
    forward: str | None
    """Whose packets a member forwards: "none", "members" or "all". The default depends on `defaults`."""
    silence_timeout: Duration | None
    """The seconds for which running calls and subscriptions wait for a silent peer (30)."""


def check_network(options: NetworkOptions) -> None:
    known = NetworkOptions.__annotations__
    for name, value in options.items():
        if name not in known:
            raise TypeError(f"got an unexpected keyword argument {name!r}; the network options are {', '.join(known)}")
        if name in ("relay", "port_mapping", "mdns") and not isinstance(value, bool):
            raise TypeError(f"{name} is {type(value).__name__}; it must be bool")


def to_addresses(addresses: Iterable[str] | None, what: str) -> list[str]:
    if addresses is None:
        return []
    require_list(addresses, what)
    return [to_name(address, "address") for address in addresses]


def to_capabilities(capabilities: Capabilities) -> str:
    if not isinstance(capabilities, Mapping):
        raise TypeError(f"capabilities is {type(capabilities).__name__}; it must be a dict")
    return json.dumps(dict(capabilities), allow_nan=False)
