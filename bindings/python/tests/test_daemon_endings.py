"""After every orderly end of a host, the next version restores a snapshot and replays nothing."""

import os
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import aspen
import pytest
from support import WAIT, Counter

STATUSES = {"exit": 3, "raise": 1, "interrupt": -signal.SIGINT}
ENDINGS = {
    "blocking": "return exit raise interrupt fork hook store idle hung inside busy",
    "aio": "return exit raise interrupt inside busy",
    "loop": "return close",
    "thread": "return",
    "child": "return",
    "app": "return",
    "runner": "sigterm",
}
SAMPLE = {"blocking-exit-alone", "aio-return-second", "loop-close-alone", "runner-sigterm-second"}
CASES = [
    f"{style}-{ending}-{hosts}"
    for style, endings in ENDINGS.items()
    for ending in endings.split()
    for hosts in ("alone", "second")
]


class Cents(aspen.Daemon):
    total = replayed = 0

    def process(self, event):
        if event.data == b"hang":
            return None
        self.replayed += event.replaying
        self.total += int(event.data)
        return f"{self.total} cents, {self.replayed} replayed" if event.data == b"00" else None

    def snapshot(self):
        return str(self.total)

    def restore(self, state):
        self.total = int(state) * (100 if self.restored_version == 1 else 1)


@pytest.fixture(scope="module")
def member(tmp_path_factory):
    with aspen.found(tmp_path_factory.mktemp("member"), "127.0.0.1:0") as node:
        yield node


def keep_busy(till, done):
    while not done.is_set():
        till.call("0", timeout=WAIT)


@pytest.mark.parametrize("case", CASES, ids=lambda case: case if case in SAMPLE else f"long-{case}")
def test_an_ending(member, case):
    style, ending, hosts = case.split("-")
    if ending == "store" and all(store.name != "shop" for store in member.stores()):
        member.create_store("shop")
    daemons = (member.store("shop") if ending == "store" else member).daemons
    runner = ["-m", "aspen", "run"] if style == "runner" else []
    host = subprocess.Popen(
        [sys.executable, *runner, Path(__file__).with_name("ending_host.py")],
        env={**os.environ, "ASPEN_TICKET": member.ticket(), "CASE": f"{case} {style} {ending}"},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    with host, ThreadPoolExecutor() as pool, ExitStack() as stack:
        stack.callback(host.kill)
        assert host.stdout.readline() == "ready\n", host.stderr.read()
        till = daemons.spawn(case, case, wait=True, timeout=WAIT)
        till.call("5")
        if ending == "hung":
            daemons.spawn(case, f"{case}-other").send("hang")
        if ending == "inside":
            with pytest.raises(aspen.RemoteError, match="SystemExit"):
                till.call("exit")
        if ending == "busy":
            stack.callback((done := threading.Event()).set)
            for _ in range(4):
                pool.submit(keep_busy, till, done)
            till.call("0")
        if hosts == "second":
            daemons.register(case, Cents, version=2)
        if runner:
            host.terminate()
        _, errors = host.communicate(timeout=WAIT)
        assert host.returncode == STATUSES.get(ending, 0), errors
        assert "Traceback" not in errors or ending in ("raise", "interrupt", "inside")
        if hosts == "alone":
            daemons.register(case, Cents, version=2)
        assert till.call("00", timeout=WAIT) == b"500 cents, 0 replayed"


def test_an_app_refuses_mistaken_declarations(embedded):
    app = aspen.App()
    with pytest.raises(TypeError, match="takes a name"):
        app.daemon(Counter)
    assert app.daemon("counter", version=2, compatible=1)(Counter) is Counter
    with pytest.raises(aspen.AlreadyExists):
        app.daemon("counter")(Counter)
    with pytest.raises(TypeError, match="compatible is int"):
        app.start(embedded)
