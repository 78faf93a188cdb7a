"""The mDNS counterpart of test_discovery.py, built on python-zeroconf. It runs until it is stopped.

usage: zeroconf_peer.py OWN_IP browse           prints each instance that appears or goes
       zeroconf_peer.py OWN_IP publish JSON...  publishes an instance for each object of TXT values
"""

import json
import signal
import sys
from typing import Any

import zeroconf  # type: ignore[import-not-found]

SERVICE = "_aspen._udp.local."


def show(name: str, state_change: Any, **_: object) -> None:
    if state_change is zeroconf.ServiceStateChange.Removed:
        print(json.dumps({"removed": name}), flush=True)
    elif state_change is zeroconf.ServiceStateChange.Added and (info := peer.get_service_info(SERVICE, name)):
        address = f"{info.parsed_addresses()[0]}:{info.port}"
        print(json.dumps({"name": name, "address": address, "text": info.decoded_properties}), flush=True)


peer = zeroconf.Zeroconf(interfaces=[sys.argv[1]])
if sys.argv[2] == "browse":
    zeroconf.ServiceBrowser(peer, SERVICE, handlers=[show])
else:
    for number, text in enumerate(sys.argv[3:]):
        name = f"Instance {number}.{SERVICE}"
        peer.register_service(
            zeroconf.ServiceInfo(SERVICE, name, 9, properties=json.loads(text), parsed_addresses=[sys.argv[1]])
        )
    print("{}", flush=True)
signal.pause()
