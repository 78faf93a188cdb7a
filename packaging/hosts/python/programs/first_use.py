"""The package's parts are first used at awkward moments."""

import atexit
import os
import pickle
import signal
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import aspen


def check_from_many_threads():
    sys.setswitchinterval(1e-5)
    with ThreadPoolExecutor(32) as pool:
        things = list(pool.map(lambda name: getattr(aspen, name), ["aio", *aspen.__all__]))
    assert not [thing for thing in things if callable(thing) and "._" in thing.__module__]


def check_in_an_exit_handler():
    import libraries

    atexit.register(libraries.tour)  # an error would be printed


def check_during_a_fork():
    threading.Thread(target=lambda: aspen.connect).start()
    while "aspen._node._node" not in sys.modules:
        time.sleep(0.001)
    if os.fork() == 0:
        signal.alarm(30)
        os._exit(0 if aspen.connect().kv.put("key", "value") else 1)
    assert os.wait()[1] == 0


def check_by_pickle():
    assert pickle.loads(b"caspen\nJobInfo\n.") is aspen.JobInfo


def check_in_a_workflow():
    def workflow(_, flow):
        name = aspen.aio.Node.__name__
        flow.sleep(0.1)
        return flow.step("name", lambda: name + aspen.App.__name__)

    os.environ["ASPEN_REPLAY_ALWAYS"] = "1"
    with aspen.connect() as node, node.jobs.workflow("flow", workflow, strict=True):
        assert node.jobs.submit("flow", attempts_max=1).result(30) == "NodeApp"


def check_after_a_second_load():
    import asyncio

    async def main():
        first = await aspen.aio.connect()
        await first.serve("service", {"echo": lambda request: request})
        for name in [name for name in sys.modules if name.startswith("aspen")]:
            del sys.modules[name]
        from aspen import aio

        calls = [node.call("service.echo", n) for node in (first, await aio.connect()) for n in range(20)]
        assert await asyncio.gather(*calls) == [*range(20)] * 2

    asyncio.run(main())
