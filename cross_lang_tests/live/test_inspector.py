"""`aspen inspect` and the deadlocks of `aspen doctor`, with real programs. programs/waiter.py explains the plans."""

import json
import re
import subprocess
import time

import aspen
import pytest
from conftest import Programs
from running.demo_support import ASPEN

PAYLOAD = "a-secret-payload"  # the last word of every plan
FLAVOURS = {"asyncio": ("python", "waiter_aio"), "gevent": ("python", "waiter")}

# `@` stands for a name of the row's own, and X for the program's. After the plans comes what the report must name.
CYCLES = {
    "locks": ("lock @a meet @ lock @b; lock @b meet @ lock @a", "holds the lock @a; holds the lock @b"),
    "permit": ("permit @a meet @ lock @b; lock @b meet @ permit @a", "holds the semaphore @a; holds the lock @b"),
    "job": ("lock @a job X lock @a", "holds the lock @a; runs the job X/"),
    "step": ("lock @a job X-flow lock @a", "holds the lock @a; runs the job X-flow/"),
    "child": ("lock @a job X-parent lock @a", "holds the lock @a; the job X-parent/; runs the job X/"),
    "actor": ("lock @a actor X/@ lock @a", "holds the lock @a; runs the actor X/@"),
    "caller": ("lock @a job X-caller lock @a", "holds the lock @a; the job X-caller/; runs the actor X/called"),
    "daemon": ("lock @a daemon X lock @a", "holds the lock @a; runs the daemon X"),
    "call": ("lock @a call X lock @a", "holds the lock @a; runs the call X.follow"),
    "slot": ("job X-one actor X/@ job X-one", "runs the actor X/@; a slot for X-one"),
    "reentry": ("actor X/@ job X actor X/@", "runs the actor X/@; runs the job X/"),
}
# No deadlocks. After the plans comes how many of them end up waiting for a lock.
LOOK_ALIKES = {
    "line": ("lock @a meet @; meet @ lock @a", 1),
    "siblings": ("lock @a meet @; meet @ meet @2 lock @b; lock @b meet @2 lock @a", 2),
    "spawned": ("lock @a meet @ spawn - lock @b; lock @b meet @ lock @a", 2),
    "detached": ("lock @a actor X/@ detach - lock @a", 1),
    "chain": ("lock @a meet @ job X actor X/@; meet @ job X lock @a", 1),
    "slots": ("lock @a meet @; job X job X meet @ lock @a", 1),
}


class Waiter:
    def __init__(self, programs, flavour, name, store):
        self.process = programs.start(*FLAVOURS.get(flavour, (flavour, "waiter")), name, store, flavour)
        self.id = self.process.stdout.readline().strip()
        assert self.id

    def follow(self, plan):
        print(plan, PAYLOAD, file=self.process.stdin, flush=True)


@pytest.fixture
def start(cluster):
    programs = Programs(cluster.ticket)
    yield lambda flavour, name, store="": Waiter(programs, flavour, name, store)
    for process in programs.started:
        process.kill()
        process.wait()


@pytest.fixture(scope="module")
def node(cluster):
    with aspen.connect(cluster.ticket) as connected:
        connected.create_store("named")
        yield connected


def eventually(check):
    deadline = time.monotonic() + 60
    while True:
        try:
            return check()
        except (AssertionError, aspen.AspenError):
            if time.monotonic() > deadline:
                raise
        time.sleep(0.2)


def command(cluster, *words):
    return subprocess.run([ASPEN, *words, "--ticket", cluster.ticket], capture_output=True, text=True, timeout=90)


def deadlocks(node):
    return [finding for finding in node.diagnose() if finding.check == "deadlocks" and finding.verdict != "ok"]


def test_three_processes_are_named_with_what_each_holds(cluster, node, start):
    ring = {"python": "node", "node": "go", "go": "python"}
    waiters = {language: start(language, f"ring-{language}") for language in ring}
    for own, wanted in ring.items():
        waiters[own].follow(f"lock {own} lock {own}-too meet has-{own} meet go-{own} lock {wanted}")
    for barrier in [f"{stage}-{own}" for stage in ("has", "go") for own in ring]:
        node.barrier(barrier, 2).wait(timeout=60)

    def named():
        report = command(cluster, "doctor").stdout
        for own, wanted in ring.items():
            held = f"holds the lock {own}, holds the lock {own}-too and waits for the lock {wanted}"
            assert re.search(rf"deadlock: .*pid {waiters[own].process.pid} [^;]*{held}", report), report

    eventually(named)
    waiters["go"].process.kill()
    waiters["go"].process.wait()
    assert not deadlocks(node)


@pytest.mark.parametrize(
    ("flavour", "store_name"),
    [
        pytest.param(flavour, store, marks=[] if bool(store) == (flavour == "go") else [pytest.mark.long])
        for flavour in ("python", "asyncio", "gevent", "node", "go")
        for store in ("", "named")
    ],
)
def test_cycles_are_named_and_look_alikes_are_not(node, start, flavour, store_name):
    name, store = f"in-{flavour}{store_name}", node.store(store_name)
    waiters = [start(flavour, name, store_name)]
    if flavour == "gevent":  # which runs no handlers
        waiters.append(start("python", name, store_name))
    store.daemons.spawn(name, name)
    store.jobs.workflow(f"{name}-parent", lambda plan, flow: flow.child(name, plan))
    store.jobs.workflow(f"{name}-caller", lambda plan, flow: flow.actor(name, "called").follow(plan))

    def spelt(row, text):
        return text.replace("X", name).replace("@", f"{name}.{row}.").split("; ")

    for row, (plans, _) in (CYCLES | LOOK_ALIKES).items():
        for plan in spelt(row, plans):
            if flavour == "node":  # only handlers tell its flows apart
                store.queue(name).put(f"{plan} {PAYLOAD}")
            else:
                waiters[0].follow(plan)

    def settled():
        rows = [one for waiter in waiters for one in node.inspect(waiter.id)]
        waits = [one.object for one in rows if one.name == "lock_acquire" and one.age > 1 and one.store == store_name]
        for row, (_, count) in LOOK_ALIKES.items():
            assert sum(f".{row}." in wait for wait in waits) == count, row
        found = deadlocks(node)
        for row, (_, facts) in CYCLES.items():
            assert any(all(fact in one.detail for fact in spelt(row, facts)) for one in found), (row, found)
        return rows, found

    rows, found = eventually(settled)
    expected = dict.fromkeys(CYCLES, "failure")
    if flavour == "node":
        expected |= {row: "warning" for row, (plans, _) in CYCLES.items() if "lock" in plans} | {"spawned": "warning"}
    verdicts = [(re.search(rf"{name}\.(\w+)\.", one.detail)[1], one.verdict) for one in found]
    assert sorted(verdicts) == sorted(expected.items())
    assert all(("in the store named" in one.detail) == bool(store_name) for one in found)
    assert PAYLOAD not in repr([rows, found, node.inspect(waiters[0].id, engine=True)])
    assert not [one for one in rows if one.name.endswith("_next") and one.parent]


@pytest.mark.parametrize("flavour", ["python", "asyncio", "node", "go"])
def test_a_handler_has_its_holds_and_waits_below_it(node, start, flavour):
    name = f"tree-{flavour}"
    waiter = start(flavour, name)

    def listed():
        rows = node.inspect(waiter.id)
        handlers = {one.id: one.name for one in rows if one.kind == "handler"}
        below = {
            (handlers.get(one.parent), one.name) for one in rows if one.name in ("lock", "lock_acquire", "rpc_call")
        }
        assert below == {("item", "lock"), ("item", "rpc_call"), ("call", "lock_acquire"), (None, "lock_acquire")}
        return next(one for one in rows if one.name == "call")

    with node.lock(f"{name}.taken"):
        node.queue(name).put(f"lock {name}.own meet {name}.met call {name} lock {name}.taken {PAYLOAD}")
        waiter.follow(f"meet {name}.met lock {name}.taken")
        call = eventually(listed)
    assert (call.object, call.caller, call.pid) == (f"{name}.follow", waiter.id, waiter.process.pid)
    assert call.awaits == f"lock_acquire {name}.taken" and 0 < call.time_left <= 600


def test_the_listing_needs_no_quorum(own_cluster):
    with aspen.connect(own_cluster.ticket) as stuck:
        stuck.serve("stuck", {"put": lambda value: stuck.kv.put("wanted", value, timeout=600)})
        stuck.call("stuck.put", "")
        for member in own_cluster.nodes[:2]:
            member.kill()

        def listed():
            done = command(own_cluster, "inspect", "-o", "json")
            assert done.returncode == 0 and PAYLOAD not in done.stdout, done
            puts = [one for one in json.loads(done.stdout)["activities"] if one["name"] == "kv_write"]
            assert [(one["object"], "quorum" in one["awaits"]) for one in puts] == [("wanted", True)], done.stdout
            assert puts[0]["parent"]

        with stuck.call_stream("stuck.put", PAYLOAD):
            eventually(listed)
