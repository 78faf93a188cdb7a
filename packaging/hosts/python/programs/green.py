"""Green threads take turns at a lock, and handlers are refused."""

import importlib


def main(library):
    if library == "gevent":
        importlib.import_module("gevent.monkey").patch_all()
    else:
        importlib.import_module("eventlet").monkey_patch()
    import threading
    import time

    import aspen
    import pytest

    def work():
        with node.lock("lock", timeout=20):
            order.append("in")
            time.sleep(0.1)
            order.append("out")

    with aspen.connect() as node:
        order, threads = [], [threading.Thread(target=work) for _ in range(3)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join(30)
        assert order == ["in", "out"] * 3
        with node.kv.watch("quiet") as watch, pytest.raises(aspen.DeadlineExceeded):
            watch.next(timeout=0.1)
        with pytest.raises(aspen.Unsupported, match=f"without {library}"):
            node.serve("service", {"echo": lambda request: request})
