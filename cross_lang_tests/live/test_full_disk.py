"""Every capability on a full disk: what adds data says why it fails, and what frees space works."""

import contextlib
import json
import os
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import aspen
import pytest
from running.demo_support import ASPEN

MIB = 1 << 20
DISK_BYTES, RESERVE_BYTES = 160 * MIB, 96 * MIB
WAIT = 60
REFUSAL_WAIT = 5  # a refusal has to arrive within it
GUESTS = json.loads((Path(__file__).parents[1] / "fixtures/wasm.json").read_bytes())["guests"]
ECHO = bytes.fromhex(GUESTS[0]["hex"])
Calls = dict[str, Callable[[], object]]


class Member:
    """An `aspen node` with a tmpfs in a mount namespace of its own, and a client."""

    def __init__(self, node: aspen.Node, disk: Path) -> None:
        self.node = node
        self.disk = disk

    def free_bytes(self) -> int:
        volume = os.statvfs(self.disk)
        return volume.f_bavail * volume.f_frsize

    def fill(self, left_bytes: int) -> None:
        """Another program's file takes the space, and the store notices."""
        with (self.disk / "other").open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, self.free_bytes() - left_bytes)
        wait_until(lambda: "disk" in self.node.status().trouble)


@pytest.fixture
def member(tmp_path: Path) -> Iterator[Member]:
    mount = ["unshare", "-m", "sh", "-c", f'mount -t tmpfs -o size={DISK_BYTES} tmpfs "$0" && exec "$@"', str(tmp_path)]
    if subprocess.run([*mount, "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("mounting a tmpfs is for root")
    command = [ASPEN, "node", "--dir", str(tmp_path / "node"), "--listen", "127.0.0.1:0", "--bootstrap"]
    with subprocess.Popen([*mount, *command], stdout=subprocess.PIPE) as process:
        assert process.stdout
        try:
            with aspen.connect(json.loads(process.stdout.readline())["ticket"]) as node:
                yield Member(node, Path(f"/proc/{process.pid}/root{tmp_path}"))
        finally:
            process.kill()


@aspen.actor("tally")
class Tally:
    total = 0

    def add(self) -> None:
        self.total += 1


class Total(aspen.Daemon):
    total = 0

    def process(self, event: aspen.DaemonEvent) -> str:
        self.total += len(event.data)
        return str(self.total)

    def snapshot(self) -> str:
        return str(self.total)

    def restore(self, state: bytes) -> None:
        self.total = int(state)


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + WAIT
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def errors_of(calls: Calls) -> dict[str, str]:
    """Makes all calls at once, and returns the error of each, or an empty text."""

    def error_of(call: Callable[[], object]) -> str:
        try:
            call()
        except aspen.AspenError as error:
            return f"{type(error).__name__}: {error}"
        return ""

    with ThreadPoolExecutor(len(calls)) as pool:
        return dict(zip(calls, pool.map(error_of, calls.values()), strict=True))


def until_refused(call: Callable[[], object]) -> Callable[[], None]:
    def repeat() -> None:
        while True:
            call()

    return repeat


def says_full(error: str) -> bool:
    return "disk is" in error and "full" in error


def test_blobs_and_logs_leave_the_reserve_to_the_store(member: Member) -> None:
    node, log = member.node, member.node.event_log("log")
    log.append("first")

    put_blobs = until_refused(lambda: node.blobs.put(os.urandom(8) * (MIB // 2), timeout=WAIT))
    append_records = until_refused(lambda: log.append(bytes(MIB // 4), timeout=REFUSAL_WAIT))
    errors = errors_of({f"upload {number}": put_blobs for number in range(12)})
    assert all(error.startswith("QuotaExceeded") and says_full(error) for error in errors.values()), errors
    assert member.free_bytes() > RESERVE_BYTES - 4 * MIB  # the journal grows meanwhile
    assert says_full(errors_of({"append": append_records})["append"])
    node.kv.put("key", bytes(MIB), timeout=WAIT)
    assert not node.status().trouble

    for blob in list(node.blobs.list()):
        node.blobs.unpin(blob.digest)
    node.blobs.gc()
    log.delete()
    wait_until(lambda: member.free_bytes() > RESERVE_BYTES + 32 * MIB)
    node.blobs.put(bytes(16 * MIB))


@pytest.mark.parametrize("left_bytes", [24 * MIB, pytest.param(0, marks=pytest.mark.long)])
def test_other_files_take_the_reserve(member: Member, left_bytes: int) -> None:
    node, daemons, jobs = member.node, member.node.daemons, member.node.jobs
    with contextlib.ExitStack() as stack:
        daemons.register("total", Total)
        stack.enter_context(node.wasm.host(pool="pool"))
        node.wasm.deploy("echo", ECHO, "service", pool="pool")
        node.kv.put("key", "value")
        digest = node.blobs.put("blob")
        queue, old_queue, log, old_log = node.queue("q"), node.queue("old"), node.event_log("l"), node.event_log("old")
        queue.put_many(["acknowledged", "rejected"])
        old_queue.put("item")
        log.append_many(["a", "b"])
        log.save_cursor("cursor", 0)
        old_log.append("a")
        fold = stack.enter_context(log.fold(lambda count, _: count + 1, 0, checkpoint="kept"))
        with log.fold(lambda count, _: count + 1, 0, checkpoint="old") as old_fold:
            old_fold.wait(1)
            old_fold.checkpoint()
        log.append("c")
        fold.wait(2)
        cancelled, finished = jobs.submit("idle"), jobs.submit("work", 1)
        jobs.schedule("idle", every=3600)
        jobs.hook("idle", prefix="hooked/")
        daemon, old_daemon = daemons.spawn("total", "daemon"), daemons.spawn("total", "old")
        old_daemon.call("a")
        patient = daemons.spawn("total", "patient")
        group = daemons.replica_group("total", "group", 1)
        group.call("a")
        items, numbers, counter = node.map("map"), node.list("list"), node.counter("counter")
        items.update({"a": "1", "b": "2"})
        numbers.append("1")
        counter.add()
        bus = stack.enter_context(node.bus("bus", "log://"))
        bus.emit({})
        bus.flush()

        member.fill(left_bytes)
        t = REFUSAL_WAIT
        node.actors.register(Tally, timeout=t)  # a host can restart
        waiting = stack.enter_context(ThreadPoolExecutor()).submit(patient.call, "abc", timeout=2 * WAIT)
        refused = errors_of({
            "kv.put": lambda: node.kv.put("new", "value", timeout=t),
            "blobs.put": lambda: node.blobs.put("new", timeout=t),
            "queue.put": lambda: queue.put("new", timeout=t),
            "log.append": until_refused(lambda: log.append("new", timeout=t)),
            "new log": lambda: node.event_log("new").append("new", timeout=t),
            "fold.checkpoint": lambda: fold.checkpoint(timeout=t),
            "tasks.create": lambda: node.tasks(timeout=t).create("new", timeout=t),
            "bus.flush": until_refused(lambda: (bus.emit({}), bus.flush(timeout=t))),
            "jobs.submit": lambda: jobs.submit("new", timeout=t),
            "jobs.schedule": lambda: jobs.schedule("new", every=3600, timeout=t),
            "jobs.hook": lambda: jobs.hook("new", prefix="new/", timeout=t),
            "daemons.spawn": lambda: daemons.spawn("total", "new", timeout=t),
            "daemon.call": lambda: daemon.call("a", timeout=t),
            "actor.call": lambda: node.actors.call(Tally, "new", "add", timeout=t),
            "daemon.send": lambda: daemon.send("a", timeout=t),
            "group.call": lambda: group.call("a", timeout=t),
            "replica_group": lambda: daemons.replica_group("total", "new-group", 1, timeout=t),
            "map.put": lambda: items.put("new", "value", timeout=t),
            "counter.add": lambda: counter.add(timeout=t),
            "sequence.next": lambda: node.sequence("sequence").next(timeout=t),
            "rate_limiter": lambda: node.rate_limiter("limiter", 1).acquire(timeout=t),
            "barrier": lambda: node.barrier("barrier", 1, timeout=t),
            "registry.register": lambda: node.registry.register("service", "address", timeout=t),
            "wasm.deploy": lambda: node.wasm.deploy("new", ECHO, "service", pool="pool", timeout=t),
        })  # fmt: skip
        unexplained = {name: error for name, error in refused.items() if not says_full(error)}

        def work() -> None:
            with jobs.worker("work", lambda number: number + 1):
                assert finished.result(t) == 2

        def collect() -> None:
            node.blobs.unpin(digest, timeout=t)
            assert node.blobs.gc(timeout=t).blobs >= 1

        t = WAIT
        failed = errors_of({
            "kv.delete": lambda: node.kv.delete("key", timeout=t),
            "unpin and gc": collect,
            "queue": lambda: (queue.take(timeout=t).ack(), queue.take(timeout=t).reject(), queue.discard(timeout=t)),
            "queue.delete": lambda: old_queue.delete(timeout=t),
            "log.trim": lambda: (log.delete_cursor("cursor", timeout=t), log.trim(1, timeout=t)),
            "log.delete": lambda: old_log.delete(timeout=t),
            "delete_checkpoint": lambda: log.delete_checkpoint("old", timeout=t),
            "job.cancel": lambda: cancelled.cancel(timeout=t),
            "job result": work,
            "unschedule": lambda: jobs.unschedule("idle", timeout=t),
            "unhook": lambda: jobs.unhook("idle", timeout=t),
            "daemon.stop": lambda: old_daemon.stop(timeout=t),
            "stop of a daemon with refused inputs": lambda: daemon.stop(timeout=t),
            "group.stop": lambda: group.stop(timeout=t),
            "cordon": lambda: daemons.cordon(node.id, timeout=t),
            "map.remove": lambda: (items.remove("a", timeout=t), items.clear(timeout=t)),
            "list.pop": lambda: numbers.pop(timeout=t),
            "counter.delete": lambda: counter.delete(timeout=t),
            "lock": lambda: node.lock("lock", timeout=t).release(),
            "wasm.remove": lambda: node.wasm.remove("echo", timeout=t),
        })  # fmt: skip
        failed = {name: error for name, error in failed.items() if error}
        assert (unexplained, failed) == ({}, {})

        (member.disk / "other").unlink()
        node.kv.put("new", "value", timeout=WAIT)
        log.append("new", timeout=WAIT)
        assert (waiting.result(), patient.call("")) == (b"3", b"3")
