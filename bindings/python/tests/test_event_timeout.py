"""A daemon's event that hangs is quarantined."""

import threading

import aspen
import pytest
from support import WAIT, Counter


@pytest.mark.parametrize("supervised", [False, True])
def test_the_daemon_goes_on_without_the_event(node, supervised):
    ended = threading.Event()

    class Hanging(Counter):
        def process(self, event):
            reply = super().process(event)
            if event.data == b"100":
                ended.wait(WAIT)
            return reply

    node.daemons.register("counter", Hanging, version=1, event_timeout=1)
    if supervised:
        node.daemons.supervise("tree", [aspen.Child("counter", "d")])
    daemon = node.daemons.get("tree/d") if supervised else node.daemons.spawn("counter", "d")
    daemon.send("1")
    with pytest.raises(aspen.RemoteError, match=r"quarantine.*event timeout of 1 s"):
        daemon.call("100")
    assert daemon.call("2") == b"3"
    ended.set()
    [event] = daemon.quarantined()
    assert (event.data, "event timeout" in event.reason) == (b"100", True)
