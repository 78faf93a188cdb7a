"""Work of queues, jobs and actors that fails or hangs, or whose ticket is revoked, is retried or kept."""

import asyncio
import json
import os
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from copy import deepcopy
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TypedDict

import aspen
import pydantic
import pytest
import support
from support import WAIT, wait_until

runs: Counter[str] = Counter()


@aspen.actor("box")
@dataclass
class Box:
    items: list[str] = field(default_factory=list)

    def add(self, item: str) -> None:
        runs[item] += 1
        if item == "flaky" and runs[item] == 1:
            raise OSError("an outage")
        self.items.append(item)

    def read(self) -> list[str]:
        return self.items

    def tell(self, kind: str, to: str, item: str) -> None:
        aspen.current_actor().tell(kind, to, "add", [item])

    def send(self) -> None:
        aspen.current_actor().send("late", b"5")

    def tick(self) -> None:
        aspen.current_actor().set_timer("add", 0.05, ["tick"], every=0.05)


@pytest.fixture
def admin(tmp_path: Path) -> Iterator[aspen.Node]:
    runs.clear()
    with aspen.found(tmp_path / "a", "127.0.0.1:0") as node:
        yield node


@pytest.mark.parametrize("is_async", [False, True])
def test_a_hung_handler_loses_its_item(admin: aspen.Node, is_async: bool) -> None:
    queue, end, app = admin.queue("q"), threading.Event(), aspen.App()

    async def hang(item: aspen.QueueItem) -> None:
        await asyncio.sleep(WAIT if item.attempt == 1 else 0)

    app.consumer("q", attempt_timeout=0.2)(hang if is_async else lambda item: item.attempt > 1 or end.wait(2 * WAIT))
    queue.put("a")
    with app.start(admin):
        wait_until(lambda: queue.info().acked == 1)
        end.set()


@pytest.mark.usefixtures("capfd")
def test_a_worker_full_of_hung_handlers_says_so(embedded: aspen.Node) -> None:
    def written() -> str:
        return os.pread(2, 1 << 20, 0).decode()  # readouterr() would drop a line that arrives meanwhile

    queue, end = embedded.queue("q", attempts_max=1), threading.Event()
    queue.put_many(["a"] * 100)
    with queue.work(lambda _: end.wait(2 * WAIT), attempt_timeout=0.05, concurrency=16):
        wait_until(lambda: "takes no more items, because 80 handlers" in written())
        end.set()
        wait_until(lambda: queue.info().ready == 0)


def test_a_dead_letter_holds_its_key(admin: aspen.Node) -> None:
    queue = admin.queue("q", 1)
    with pytest.raises(aspen.InvalidArgument, match="use pass or hold"):
        queue.work(print, dead_keys="keep")
    with queue.work(lambda item: int(item.data), dead_keys="hold"):
        queue.put_many(["x", "1"], key="k")
        wait_until(lambda: queue.info().dead == 1)
        assert queue.info().blocked == 1
        queue.discard()
        wait_until(lambda: queue.info().acked == 1)


@pytest.mark.parametrize("release", ["0.3", "0.4"])
def test_an_app_retries_for_as_long_as_its_release_says(admin: aspen.Node, release: str) -> None:
    app, queue = aspen.App(defaults=release), admin.queue("q", backoff=0.001)
    app.consumer("q")(lambda item: 1 / (item.attempt > 5))
    app.job("j")(lambda _: 1 / (aspen.current_job().attempt > 3))
    app.actor(Box)
    with app.start(admin):
        queue.put("a")
        job, stated = (admin.jobs.submit("j", backoff=0.001, **more) for more in ({}, {"attempts_max": 3}))
        for item in "flaky", "next":
            admin.actors.get(Box, "a").tell("box", "b", item)
        wanted = (1, 0, "succeeded", ["flaky", "next"]) if release == "0.4" else (0, 1, "failed", ["next"])
        told = admin.actors.get(Box, "b")
        wait_until(lambda: (queue.info().acked, queue.info().dead, job.info().state, told.read()) == wanted)
        wait_until(lambda: stated.info().state == "failed")


def test_a_failed_job_stays_and_a_schedule_skips(admin: aspen.Node) -> None:
    admin.jobs.schedule("unserved", every=0.1, overlap="skip")
    with admin.jobs.worker("j", lambda number: 1 / number, failed_retention=3600):
        failed = admin.jobs.submit("j", 0, attempts_max=1, retention=0.5, dedup_id="d")
        admin.jobs.submit("j", 1, retention=0.5)
        wait_until(lambda: [job.id for job in admin.jobs.list("j")] == [failed.id])
    assert admin.jobs.find("j", "d") is None
    assert len(list(admin.jobs.list("unserved"))) == 1


def test_a_list_of_jobs_checks_its_timeout_and_node_at_the_first_item(admin: aspen.Node) -> None:
    jobs = admin.jobs
    with pytest.raises(TypeError):
        jobs.list(5)
    wrong = jobs.list(timeout=-1)
    with pytest.raises(aspen.InvalidArgument):
        next(wrong)
    admin.close()
    closed = jobs.list()
    with pytest.raises(aspen.AspenError):
        next(closed)


def test_a_replaced_tickets_work_goes_on_and_a_revoked_ones_is_kept(admin: aspen.Node) -> None:
    admin.actors.register(Box)
    ticket = admin.ticket(allow=["job", "daemon"])
    with aspen.connect(ticket) as old:
        old.actors.get(Box, "a").tick()
        gates = [admin.jobs.submit(kind) for kind in ("first", "second")]
        early, late = (admin.jobs.get(old.jobs.submit("j", after=[gate]).id) for gate in gates)
        entry = admin.revoke(ticket, keep_work=True)
        with pytest.raises(aspen.PermissionDenied):
            old.wait_revoked(timeout=WAIT)
    runs.clear()
    admin.jobs.worker("first", str)
    wait_until(lambda: runs["tick"] > 2 and early.info().state == "ready")

    assert [admin.revoke(ticket)] == admin.revocations() == [entry]
    with pytest.raises(aspen.InvalidArgument, match="has stopped the work"):
        admin.revoke(ticket, keep_work=True)
    wait_until(lambda: list(admin.actors.dead_letters()))
    [letter] = admin.actors.dead_letters()
    assert (letter.timer, letter.method, letter.arguments) == ("add", "add", b'["tick"]')
    runs.clear()
    admin.actors.retry(letter)
    wait_until(lambda: runs["tick"] > 20)
    admin.jobs.worker("second", str)
    wait_until(lambda: late.info().state == "cancelled")
    late.retry()


def test_an_output_without_a_receiver_is_kept(admin: aspen.Node) -> None:
    admin.actors.register(Box)
    admin.actors.get(Box, "a").send()
    wait_until(lambda: list(admin.actors.dead_letters()))
    admin.daemons.register("counter", support.Counter)
    daemon = admin.daemons.spawn("counter", "late")
    admin.actors.retry(*admin.actors.dead_letters())
    wait_until(lambda: daemon.call(b"0") == b"5")
    assert not list(admin.actors.dead_letters())


@pytest.mark.parametrize("rule", ["route", "same_kind", "stay"])
def test_calls_across_partitions(admin: aspen.Node, rule: str) -> None:
    bank = admin.partitions("bank", 2, create=True)
    here = bank.of("a")
    away = (name for name in map(str, range(99)) if bank.of(name).name != here.name)
    bank.register_actors(Box)
    bank.register_actors(aspen.actor("safe", stray_calls=rule)(type("Safe", (Box,), {})))
    here.jobs.workflow("w", lambda name, flow: flow.actor("safe", name).add("x"))

    def arrives(name: str, routed: bool) -> None:
        wait_until(lambda: not any(one.outputs_pending for one in here.actors.list()))
        found = [store.actors.get("safe", name).read() for store in (bank.of(name), here)]
        assert found == ([["x"], []] if routed else [[], ["x"]])

    bank.actor("safe", "a").tell("safe", name := next(away), "x")
    arrives(name, rule != "stay")
    bank.actor("box", "a").tell("safe", name := next(away), "x")
    arrives(name, rule == "route")
    here.jobs.submit("w", name := next(away)).result(WAIT)
    arrives(name, rule == "route")
    here.actors.get("safe", name := next(away)).read()  # the program has put it here
    bank.actor("safe", "a").tell("safe", name, "x")
    arrives(name, False)


@dataclass
class Line:
    count: int = 0


class Address(pydantic.BaseModel):
    city: str = ""


class Note(TypedDict):
    text: str


@dataclass
class Order:
    lines: list[Line] = field(default_factory=list)
    address: Address | None = None
    notes: dict[str, Note] = field(default_factory=dict)

    def edit(self) -> None:
        self.lines = self.lines[1:]
        for line in self.lines:
            line.count += 1


def test_an_older_host_keeps_nested_fields(admin: aspen.Node) -> None:
    admin.actors.register(aspen.actor("order", version=1, lossy_values="refuse")(Order))
    order = admin.actors.get("order", "a")
    order.edit()
    rest = {"address": {"city": "Oslo", "zip": 1}, "notes": {"n": {"text": "t", "by": "bo"}}}
    newer = {"lines": [{"count": 1, "tax": 1}, {"count": 2, "tax": 2}], **rest}
    admin.actors.set_state("order", "a", newer)
    order.edit()
    assert json.loads(admin.actors.info("order", "a").state) == {"lines": [{"count": 3, "tax": 2}], **rest}
    admin.actors.set_state("order", "a", newer, version=0)
    order.edit()
    assert b"tax" not in admin.actors.info("order", "a").state


@dataclass(frozen=True, slots=True)
class Part:
    name: str
    unit: str = "kg"


@aspen.actor("kit", lossy_values="refuse")
@dataclass
class Kit:
    parts: list[Part] = field(default_factory=list)
    spare: Part | None = None
    note: Note | None = None

    def run(self, code: str) -> None:
        exec(code, {"s": self, "Part": Part, "deepcopy": deepcopy, "replace": replace})


@pytest.mark.parametrize(
    ("code", "tags", "warning"),
    [
        ("s.parts, s.spare, s.note = deepcopy((s.parts[::-1], s.spare, s.note))", "basn", ""),
        ("s.parts.append(s.spare); s.spare = Part('s')", "abs-n", ""),
        ("s.parts.pop(0); s.parts.append(Part('c'))", "b-sn", "does not get"),
        ("s.parts[0] = Part('c')", "-bsn", "does not get"),
        ("s.parts = [replace(one, unit='g') for one in s.parts]", "absn", "inherits"),
        ("s.spare = replace(s.spare, name='c')", "absn", "inherits"),
        ("s.note = {**s.note, 'text': 'new'}", "absn", "inherits"),
    ],
)
def test_an_older_host_replaces_records(
    embedded: aspen.Node, warned: Callable[[], list[str]], code: str, tags: str, warning: str
) -> None:
    embedded.actors.register(Kit)
    kit = embedded.actors.get(Kit, "a")
    kit.run("s.spare = Part('s')")
    *parts, spare = ({"name": name, "tag": name} for name in "abs")
    embedded.actors.set_state("kit", "a", {"parts": parts, "spare": spare, "note": {"text": "", "tag": "n"}})
    kit.run(code)
    state = json.loads(embedded.actors.info("kit", "a").state)
    assert "".join(one.get("tag", "-") for one in (*state["parts"], state["spare"], state["note"])) == tags
    assert [warning in line for line in warned() if "'tag'" in line] == [True] * bool(warning)
