# One of two subscribers of an ordered queue group is paused while a publisher goes on.
# 0.3: flushed
# 0.4: UNAVAILABLE
# warns: a flush fails for a silent subscriber
import contextlib
import os
import signal
import subprocess
import sys

import aspen

WORKER = """import aspen
work = aspen.connect().subscribe("views", group="counters")
print(flush=True)
for _ in work: pass"""


def publish(node):
    for _ in range(10):
        node.publish("views", "page")
    node.flush(timeout=60)


with contextlib.ExitStack() as stack:
    for _ in range(2):
        worker = stack.enter_context(subprocess.Popen([sys.executable, "-c", WORKER], stdout=subprocess.PIPE))
        stack.callback(worker.kill)
        worker.stdout.readline()
    node = stack.enter_context(aspen.connect(os.environ["ASPEN_TICKET"]))
    publish(node)
    worker.send_signal(signal.SIGSTOP)
    os.waitpid(worker.pid, os.WUNTRACED)
    try:
        publish(node)
        print("flushed")
    except aspen.Unavailable:
        print("UNAVAILABLE")
    worker.send_signal(signal.SIGCONT)
