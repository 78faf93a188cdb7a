"""A drain with a long timeout meets a call that needs more than the default grace period."""
# 0.3: CONNECTION_LOST
# 0.4: done
# warns: grace period

import threading
from concurrent.futures import ThreadPoolExecutor

import aspen

started = threading.Event()


def build(_: object) -> str:
    started.set()
    aspen.current_call().wait_cancelled(7)
    return "done"


with aspen.open("data") as node, ThreadPoolExecutor() as pool:
    service = node.serve("ci", {"build": build})
    call = pool.submit(node.call, "ci.build", timeout=60)
    started.wait()
    service.drain(timeout=60)
    try:
        print(call.result())
    except aspen.AspenError as error:
        print(error.code)
