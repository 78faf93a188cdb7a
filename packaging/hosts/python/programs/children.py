"""Children of multiprocessing publish and end with their nodes open."""

import multiprocessing
import os
import threading
from concurrent.futures import ProcessPoolExecutor

import aspen

app = aspen.App()


def announce(_=None):
    for _ in range(100):
        app.node.publish("done", "")


def announce_later():
    threading.Timer(0.2, announce).start()


def crash():
    app.on_stop(lambda: print("an exit handler ran", flush=True))
    app.start()
    os._exit(3)


def read(key):
    return app.node.kv.get(key)


def main(method):
    context = multiprocessing.get_context(method)
    app.node.kv.put("key", "value")
    with app.node.subscribe("done", delivery="reliable") as done:
        for target, status in (announce, 0), (announce_later, 0), (crash, 3):
            child = context.Process(target=target)
            child.start()
            child.join(60)
            assert child.exitcode == status
        pool = context.Pool(2, maxtasksperchild=1)
        pool.map(announce, range(2))
        pool.close()
        pool.join()
        with ProcessPoolExecutor(2, context) as executor:
            list(executor.map(announce, range(2)))
        for _ in range(600):
            done.next(20)
    with ProcessPoolExecutor(1, context) as executor:
        assert executor.submit(read, "key").result() == read("key")
        assert executor.submit(aspen.decode, b'[""]', list[int]).exception().field == "[0]"
