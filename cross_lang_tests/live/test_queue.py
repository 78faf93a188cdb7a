"""Queues on a real cluster: workers that die or pause, permissions, and the command."""

import json
import signal
import subprocess
import time

import aspen
import pytest
from conftest import interrupt
from running.demo_support import ASPEN, ROOT, WORK

LANGUAGES = "python", "node", "go"


@pytest.fixture
def node(cluster):
    with aspen.connect(cluster.ticket) as connected:
        yield connected


def until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def test_the_tally_is_exact_with_workers_killed_and_paused(node, programs):
    queue, numbers = node.queue("tally", attempts_max=100), [f"{number}," for number in range(10)]
    for key in range(30):
        queue.put_many(numbers, key=str(key))

    def interrupted(language, how):
        worker = programs.start(language, "queue_tally")
        assert worker.stdout.readline()  # it is inside a handler
        interrupt(worker, how)
        return worker

    for language in LANGUAGES:
        interrupted(language, signal.SIGKILL)
    paused = [interrupted(language, signal.SIGSTOP) for language in LANGUAGES]
    until(lambda: queue.info().in_flight == 0)
    for worker in paused:
        worker.send_signal(signal.SIGCONT)  # its handlers go on with items that it has lost
    until(lambda: queue.info().acked == 300)
    assert [entry.value.decode() for entry in node.kv.range("tally/")] == ["".join(numbers)] * 30
    assert [worker.poll() for worker in paused] == [None] * 3


def test_an_item_that_kills_its_workers_becomes_a_dead_letter(node, programs):
    queue = node.queue("poison", attempts_max=2)
    workers = [programs.start("python", "queue_poison") for _ in range(3)]
    queue.put("bomb")
    until(lambda: queue.info().dead == 1)
    assert {worker.poll() for worker in workers} == {11, 12, None}
    assert [(letter.data, letter.attempt) for letter in queue.dead_letters()] == [(b"bomb", 2)]


def test_a_waiter_that_has_died_costs_an_item_no_attempt(node, programs):
    queue = node.queue("idle", attempts_max=1)
    waiter = subprocess.Popen([ASPEN, "queue", "take", "idle", "--visibility", "1h"], env=programs.environment)
    programs.started.append(waiter)
    until(lambda: queue.info().takers == 1)
    waiter.kill()
    waiter.wait()
    queue.put("job")
    assert queue.take(timeout=60).attempt == 1


@pytest.mark.long
def test_a_living_taker_keeps_its_item_for_ten_visibility_timeouts(node):
    queue = node.queue("slow")
    queue.put("job")
    with queue.take(visibility=1), pytest.raises(aspen.DeadlineExceeded):
        queue.take(timeout=10)
    assert queue.info().acked == 1


def test_the_scheduler_example_survives_its_leader(node, programs):
    def start(name):
        command = [f"{WORK}/venv/bin/python", f"{ROOT}/examples/scheduler/{name}.py"]
        programs.started.append(subprocess.Popen(command, env=programs.environment, stdout=subprocess.PIPE, text=True))
        return programs.started[-1]

    first, _ = start("scheduler"), start("worker")
    assert first.stdout.readline() == "scheduled 1\n"
    second = start("scheduler")
    first.kill()
    assert second.stdout.readline().startswith("scheduled")
    second.send_signal(signal.SIGINT)
    assert second.wait(60) == 0
    with node.election("scheduler/leader").campaign():  # fences a write that was still on its way
        last = int(node.kv.get("scheduler/last").value)
    until(lambda: node.queue("scheduler/jobs").info().acked == last)
    assert len(list(node.kv.range("scheduler/done/"))) == last > 1


def test_a_ticket_limits_the_queues(node):
    node.queue("other/q").put("secret")
    with aspen.connect(node.ticket(allow=["coordinate:app/"])) as limited:
        limited.queue("app/q").put("a")
        limited.queue("app/q").take().reject()
        assert limited.queue("app/q").redrive() == 1
        assert [info.name for info in limited.queues()] == ["app/q"]
        other = limited.queue("other/q")
        for call in other.take, other.info, other.delete, lambda: other.put(""):
            with pytest.raises(aspen.PermissionDenied):
                call()


def test_the_command(node, programs):
    def run(verb, *words, status=0, **options):
        options = {"stdout": subprocess.PIPE, "env": programs.environment, "text": True} | options
        done = subprocess.run([ASPEN, "queue", verb, "shell", *words], timeout=60, check=False, **options)
        assert done.returncode == status
        return done.stdout

    run("take", "--no-wait", status=3)
    assert run("put", "first", "--key", "k", "--delay", "1ms") == "1\n"
    node.queue("shell").take().reject("\x1b[2J")
    assert "\x1b" not in run("dead")
    assert json.loads(run("dead", "-o", "json"))["data"] == "first"
    assert run("redrive") == "1 redriven\n"
    assert run("put", input="a\r\n" * 1500 + "b").split() == [str(id) for id in range(2, 1503)]
    with open("/dev/full", "w") as full:
        run("take", stdout=full, status=1)
    assert run("take", "--count", "2") == "first\na\n"
    assert json.loads(run("list", "-o", "json"))["queues"][0]["ready"] == 1500
    run("delete")
    run("take", "--timeout", "100ms", status=1)
