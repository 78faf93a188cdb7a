"""What fault_host.py and fault_client.py share."""

import json
import sys
import time
import traceback
from collections.abc import Callable

import aspen

TIMEOUT = 25  # generous, but an operation that waits for a silent connection to close (30 s) fails
RUNNING_TIMEOUT = 75  # for work that spans the fault
MIB = 1 << 20


def describe(error: BaseException) -> str:
    return f"{type(error).__name__}: {error}"


def wait_until(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        assert time.monotonic() < deadline, f"waited {TIMEOUT} s for {what}"
        time.sleep(0.1)


def obey(role: Callable[[aspen.Node], object]) -> None:
    """Connects with the JSON options of the first argument. Each input line lists a method and its arguments."""
    with aspen.connect(**json.loads(sys.argv[1])) as node:
        program = role(node)
        print(json.dumps({"result": node.id}), flush=True)
        for line in sys.stdin:
            method, *arguments = json.loads(line)
            try:
                print(json.dumps({"result": getattr(program, method)(*arguments)}), flush=True)
            except Exception:
                print(json.dumps({"error": traceback.format_exc()}), flush=True)
