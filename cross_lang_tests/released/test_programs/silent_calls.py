"""The provider of a running call is paused. It connects by ASPEN_TICKET."""
# 0.3: CONNECTION_LOST
# 0.4: DEADLINE_EXCEEDED
# warns: is silent

import subprocess
import sys

import aspen

PROVIDER = """
import aspen, signal, sys
with aspen.connect() as node:
    node.serve("vm", {"pause": lambda _: signal.raise_signal(signal.SIGSTOP)})
    print(flush=True)
    sys.stdin.read()
"""

with subprocess.Popen([sys.executable, "-c", PROVIDER], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as provider:
    try:
        assert provider.stdout and provider.stdout.readline()
        with aspen.connect() as node:
            try:
                node.call("vm.pause", timeout=7)
            except aspen.AspenError as error:
                print(error.code)
    finally:
        provider.kill()
