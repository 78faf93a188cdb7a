"""The client of fault_support.py. It runs each row of fault_capabilities.py on a thread of its own."""

import threading
import time
import traceback
from collections import Counter
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor, wait

import aspen
import fault_capabilities
from fault_capabilities import CAPABILITIES, RUNNING, STALL_SECONDS, Checks, Running, span_call
from fault_program import RUNNING_TIMEOUT, TIMEOUT, describe, obey


def failures_of(tasks: dict[str, Future[None]]) -> list[str]:
    wait(tasks.values(), RUNNING_TIMEOUT)
    failures = []
    for name, task in tasks.items():
        if not task.done():
            failures.append(f"{name}: it hangs")
        elif error := task.exception():
            frames = traceback.extract_tb(error.__traceback__)
            line = next(frame.lineno for frame in frames if frame.filename == fault_capabilities.__file__)
            notes = [*getattr(error, "__notes__", []), f"fault_capabilities.py:{line}"]
            failures.append(f"{name}: {describe(error)} ({'; '.join(notes)})")
    return failures


class Client:
    def __init__(self, node: aspen.Node) -> None:
        self.node = node
        self.pool = ThreadPoolExecutor(len(CAPABILITIES) + len(RUNNING))
        self.stopping, self.finishing = threading.Event(), threading.Event()
        self.turns: Counter[str] = Counter()
        self.busy_since: dict[str, float] = {}
        self.slowest_seconds: dict[str, float] = {}

    def prepare(self, blob: tuple[str, int], without: list[str]) -> None:
        """Checks every capability once, and starts the running work."""
        self.checks = Checks(self.node)
        running = Running(self.node, blob, self.finishing)
        self.running = {name: start(running) for name, start in RUNNING.items() if name not in without}
        tasks = {name: self.pool.submit(self._check, name, "before the fault") for name in CAPABILITIES}
        failures = failures_of(tasks | {name: self.pool.submit(next, work) for name, work in self.running.items()})
        assert not failures, "\n".join(["before the fault:", *failures])
        self.slowest_seconds.clear()

    def start_checks(self, suspended: list[str]) -> None:
        self.tasks = {name: self.pool.submit(self._keep_checking, name, suspended) for name in CAPABILITIES}
        self.tasks |= {name: self.pool.submit(next, work, None) for name, work in self.running.items()}

    def stop_checks(self) -> None:
        """Notes the checks that are stuck, because the end of the fault might let them pass."""
        self.stopping.set()
        ages = {name: time.monotonic() - since for name, since in self.busy_since.copy().items()}
        self.stalls = [f"{name}: stuck for {age:.0f} s" for name, age in ages.items() if age > STALL_SECONDS]

    def finish(self) -> tuple[list[str], dict[str, float]]:
        """Checks every capability once more, and waits for the running work."""
        self.finishing.set()
        return self.stalls + failures_of(self.tasks), self.slowest_seconds

    def ping(self, node: str) -> str:
        return str(self.node.mesh.ping(node))

    def path(self, node: str) -> str | None:
        try:
            return self.node.mesh.ping(node).path
        except aspen.AspenError:
            return None

    def start_slow_call(self) -> None:
        node = self.node
        self.slow_call = span_call(node, "call", lambda: node.call("host.hold", "call", timeout=RUNNING_TIMEOUT))
        next(self.slow_call)

    def attempt(self, operation: str, options: dict[str, object]) -> str:
        """Runs one operation. Returns "ok" or its error."""
        operations: dict[str, Callable[..., object]] = {
            "put": lambda **given: self.node.kv.put("key", "value", **given),
            "call": lambda **given: self.node.call("host.double", 1, **given),
            "publish": lambda **given: self.node.publish("plain", "message", **given),
            "flush": self.node.flush,
            "connect": lambda **given: aspen.connect(**given).close(),
            "slow call": lambda **_: next(self.slow_call, None),
        }
        try:
            operations[operation](**{"timeout": TIMEOUT} | options)
        except aspen.AspenError as error:
            return describe(error)
        return "ok"

    def _keep_checking(self, name: str, suspended: list[str]) -> None:
        began = time.monotonic()
        while CAPABILITIES[name].needs not in suspended and not self.stopping.is_set():
            self._check(name, f"{time.monotonic() - began:.1f} s into the fault")
            self.stopping.wait(2)
        self.finishing.wait()
        self._check(name, "in the last round")

    def _check(self, name: str, when: str) -> None:
        self.turns[name] += 1
        self.busy_since[name] = time.monotonic()
        try:
            CAPABILITIES[name].check(self.checks, self.turns[name])
        except Exception as error:
            error.add_note(f"started {when}")
            raise
        finally:
            seconds = time.monotonic() - self.busy_since.pop(name)
            self.slowest_seconds[name] = max(seconds, self.slowest_seconds.get(name, 0))


obey(Client)
