# A job and a workflow's child fail. Their member starts again two days later.
# 0.3: 0 failed jobs
# 0.4: 3 failed jobs
import contextlib
import json
import logging
import os
import subprocess
import time

import aspen

ASPEN = os.environ["ASPEN"]
LATER = """
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec* time) {
  const int status = syscall(SYS_clock_gettime, clock, time);
  if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) time->tv_sec += 2 * 86400;
  return status;
}"""


@contextlib.contextmanager
def member(**variables):
    command = [ASPEN, "node", "--dir", "data", "--listen", "127.0.0.1:0", "--bootstrap"]
    with subprocess.Popen(command, env=os.environ | variables, stdout=subprocess.PIPE) as process:
        try:
            ticket = json.loads(process.stdout.readline())["ticket"]
            subprocess.run([ASPEN, "upgrade", "finish", "--ticket", ticket], stdout=subprocess.DEVNULL, check=True)
            with aspen.connect(ticket) as node:
                yield node
        finally:
            process.terminate()


def order(_, flow):
    return flow.child("ship")


def fail(_):
    raise aspen.PermanentError("no stock")


logging.getLogger("aspen").disabled = True
subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", "later.so"], input=LATER.encode(), check=True)
with member() as node:
    with node.jobs.worker("ship", fail), node.jobs.workflow("order", order):
        for kind in "ship", "order":
            with contextlib.suppress(aspen.RemoteError):
                node.jobs.submit(kind).result(timeout=60)
    for kind in "ship", "order":  # these expire last
        node.jobs.submit(kind, retention=86_500).cancel()

with member(LD_PRELOAD=os.path.abspath("later.so")) as node:
    while list(node.jobs.list(state="cancelled")):
        time.sleep(0.05)
    print(len(list(node.jobs.list(state="failed"))), "failed jobs")
