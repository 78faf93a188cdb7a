"""Jobs on a real cluster: workers in three languages that die, a leader that dies, and permissions."""

import contextlib
import itertools
import re
import signal
import subprocess
import threading
import time

import aspen
import pytest
from running.demo_support import WORK

LANGUAGES = "python", "node", "go"


@pytest.fixture
def node(cluster):
    with aspen.connect(cluster.ticket) as connected:
        yield connected


def until(condition):
    deadline = time.monotonic() + 120
    while not (value := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.02)
    return value


def kill_leader(cluster):
    leading = until(lambda: (cluster.status() or {}).get("leader"))
    leader = next(member for member in cluster.nodes if member.id == leading)
    leader.kill()
    leader.start(["--join", cluster.ticket] if leader is not cluster.nodes[0] else ["--bootstrap"])


@pytest.mark.parametrize("count", [300, pytest.param(10_000, marks=pytest.mark.long)])
def test_each_job_has_one_result_with_workers_and_the_leader_killed(node, cluster, programs, count):
    def counts():
        return next(kind for kind in node.jobs.kinds(timeout=60) if kind.name == "square")

    def start_busy(language):
        worker = programs.start(language, "job_worker")
        assert worker.stdout.readline()  # it is inside a handler
        return worker

    def submit(numbers):
        return node.jobs.submit_many("square", numbers, attempts_max=100, timeout=60)

    jobs, workers = [], []
    # Each share is submitted when its worker starts, so that all of them have work to lose.
    shares = [range(count * share // 10, count * (share + 1) // 10) for share in range(10)]
    before = sum(kind.succeeded for kind in node.jobs.kinds() if kind.name == "square")
    for language, numbers in zip(LANGUAGES, shares, strict=False):
        jobs += submit(numbers)
        start_busy(language).kill()
    for language in LANGUAGES:
        workers.append(programs.start(language, "job_worker", stdout=subprocess.DEVNULL))
    until(lambda: counts().succeeded == before + len(jobs) and counts().workers == len(workers))
    for share, numbers in enumerate(shares[3:]):
        jobs += submit(numbers)
        if share == 2:
            kill_leader(cluster)

    results = [job.result(120) for job in jobs]
    assert [square for square, _, _ in results] == [number * number for number in range(count)]
    assert {language for _, _, language in results} == set(LANGUAGES)
    recorded = {info.id: info.attempt for info in node.jobs.list("square", "succeeded")}
    assert [attempt for _, attempt, _ in results] == [recorded[job.id] for job in jobs]
    assert max(recorded[job.id] for job in jobs) > 1
    assert (counts().succeeded - before, counts().running, counts().failed) == (count, 0, 0)
    for worker in workers:
        assert worker.poll() is None
        worker.kill()


@pytest.mark.parametrize("steps", [2, pytest.param(9, marks=pytest.mark.long)])
def test_a_workflow_killed_after_each_step_repeats_none(node, programs, steps):
    # A dead worker whose lease ends just after it was handed the job would cost one of its two attempts.
    until(lambda: not any(kind.workers for kind in node.jobs.kinds() if kind.name == "fragile"))
    job, languages = node.jobs.submit("fragile", steps, attempts_max=2), itertools.cycle(LANGUAGES)
    for step in range(steps):
        worker = programs.start(next(languages), "job_worker")
        assert (re.findall("step .*", worker.stdout.read()), worker.wait()) == ([f"step {step}"], -9)
    last = programs.start(next(languages), "job_worker")
    assert job.result(60) == sum(range(steps))
    last.kill()
    assert "step" not in last.stdout.read()


def test_a_ticket_limits_the_kinds(node):
    secret = node.jobs.submit("other/kind")
    with (
        aspen.connect(node.ticket(allow=["job:app/"])) as limited,
        limited.jobs.worker("app/echo", lambda value: value),
    ):
        assert limited.jobs.submit("app/echo", 1, delay=0.05).result(60) == 1
        limited.jobs.schedule("app/echo", cron="@yearly")
        assert (
            [kind.name for kind in limited.jobs.kinds()]
            == [one.kind for one in limited.jobs.schedules()]
            == ["app/echo"]
        )
        other = limited.jobs.get(secret.id)
        for call in other.result, other.cancel, limited.jobs.hooks, lambda: limited.queue("app/q").put(""):
            with pytest.raises(aspen.PermissionDenied):
                call()
    with aspen.connect(node.ticket(allow=["coordinate"])) as limited, pytest.raises(aspen.PermissionDenied):
        limited.jobs.submit("app/echo")


@pytest.mark.long
def test_a_job_that_waits_and_runs_for_ten_leases_runs_once(node):
    starts = []
    with node.jobs.worker("slow", lambda _: starts.append(time.sleep(10)), concurrency=2, lease=1):
        job = node.jobs.submit("slow", delay=10)
        job.result(120)
    assert (len(starts), job.info().attempt) == (1, 1)


@pytest.mark.long
def test_a_job_that_kills_every_worker_fails(node, programs):
    job = node.jobs.submit("poison", attempts_max=2)
    source = "import aspen, os; aspen.connect().jobs.worker('poison', lambda _: os.abort(), lease=1).wait()"
    for _ in range(2):
        subprocess.run([f"{WORK}/venv/bin/python", "-c", source], env=programs.environment, timeout=60, check=False)
    with pytest.raises(aspen.RemoteError, match="after 2 attempts: its worker ended"):
        job.result(60)


@pytest.mark.long
def test_ticks_and_membership_changes_get_one_job_across_a_failover(node, cluster, tmp_path):
    node.jobs.schedule("tick", every=0.1, missed="all")
    node.jobs.hook("members", members=True)
    kill_leader(cluster)
    with aspen.join(tmp_path / "joiner", "127.0.0.1:0", cluster.ticket) as joiner:
        until(lambda: list(node.jobs.list("members", timeout=60)))
        node.remove_member(joiner.id)
    until(lambda: len(list(node.jobs.list("members"))) == 2)
    changes = [node.jobs.get(info.id).info().payload for info in node.jobs.list("members")]
    assert [(change["added"], change["removed"]) for change in changes] == [([joiner.id], []), ([], [joiner.id])]
    node.jobs.unschedule("tick")
    ticks = [info.tick for info in node.jobs.list("tick")]
    assert {(later - earlier).total_seconds() for earlier, later in itertools.pairwise(ticks)} == {0.1}


@contextlib.contextmanager
def outage(cluster, seconds):
    def signal_members(number):
        for member in cluster.nodes:
            member.process.send_signal(number)

    resume = threading.Timer(seconds, signal_members, [signal.SIGCONT])
    signal_members(signal.SIGSTOP)
    resume.start()
    try:
        yield
    finally:
        resume.join()


def test_a_worker_starts_through_an_outage_that_outlasts_its_lease(cluster, node):
    with node.jobs.worker("before-outage", lambda _: None, lease=1):  # the next worker shares this lease
        with outage(cluster, 2), node.jobs.worker("in-outage", lambda number: number + 1, lease=1):
            assert node.jobs.submit("in-outage", 6).result(timeout=60) == 7


def test_an_endpoint_registers_through_an_outage_that_outlasts_its_lease(cluster, node):
    node.registry.register("before-outage", "a:1", ttl=1)
    with outage(cluster, 2):
        node.registry.register("in-outage", "a:2", ttl=1, timeout=60)
    until(lambda: node.registry.lookup("in-outage"))
