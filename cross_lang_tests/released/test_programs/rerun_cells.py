"""A notebook's cell runs twice, to start two workers."""
# 0.3: 2 workers
# 0.4: 1 workers
# warns: runs again

import sys
import threading
import time
from types import ModuleType

import aspen

# What aspen sees of IPython.
shell = sys.modules["IPython.core.interactiveshell"] = ModuleType("IPython.core.interactiveshell")
exec("def run_cell_async(raw_cell, names):\n    info = object()\n    exec(raw_cell, names)", vars(shell))

running: list[object] = []
done = threading.Event()


def work(payload: object) -> None:
    running.append(payload)
    done.wait()


with aspen.open("data") as node:
    for _ in range(2):
        shell.run_cell_async("node.jobs.worker('resize', work, concurrency=1)", globals())
    time.sleep(0.5)
    for number in range(2):
        node.jobs.submit("resize", number)
    time.sleep(2)
    print(len(running), "workers")
    done.set()
