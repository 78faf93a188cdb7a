"""Daemons under changed code, and beside bad neighbours. The hosts are processes of programs/ledger_host.py."""

import contextlib
import itertools
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import aspen
import pytest

WAIT = 90
DEATHS_MAX = 4
NUMBERS = itertools.count()
long = pytest.mark.long


def wait_until(condition):
    deadline = time.monotonic() + WAIT
    while not (result := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.02)
    return result


class Host:
    """A node that keeps its id when it is restarted, so its daemons need not wait for its lease to expire."""

    def __init__(self, programs, folder, kind, *options):
        self.programs, self.kind, self.path = programs, kind, folder / f"host-{next(NUMBERS)}"
        self.start(*options)

    def start(self, *options):
        self.options = options
        with self.path.open("w") as output:
            arguments = self.kind, "--key-file", self.path.with_suffix(".key"), *options
            self.process = self.programs.start("python", "ledger_host", *arguments, stdout=output)
        wait_until(lambda: self.said("ready") or self.process.poll() is not None)
        self.id = self.said("")[0]

    def said(self, prefix):
        return [line for line in self.path.read_text().splitlines() if line.startswith(prefix)]

    def kill(self):
        self.process.kill()
        self.process.wait()

    def crash_into(self, *options):
        self.kill()
        self.start(*options)

    def close(self):
        self.process.terminate()
        assert self.process.wait(WAIT) == 0

    def restart_until(self, condition):
        """As a service manager would. Returns the number of deaths."""
        for deaths in range(DEATHS_MAX + 1):
            wait_until(lambda: self.process.poll() is not None or condition())
            if self.process.poll() is None:
                return deaths
            assert self.process.returncode == -signal.SIGKILL
            self.start(*self.options)
        raise AssertionError(f"more than {DEATHS_MAX} deaths")


@pytest.fixture(scope="module")
def node(cluster, programs, tmp_path_factory):
    Host(programs, tmp_path_factory.mktemp("sink"), "sink", "--sink")
    with aspen.connect(cluster.ticket) as connected:
        yield connected


@pytest.fixture
def kind():
    return f"ledger-{next(NUMBERS)}"


@pytest.fixture
def host(programs, tmp_path, kind):
    hosts = []

    def start(*options):
        hosts.append(Host(programs, tmp_path, kind, *options))
        return hosts[-1]

    yield start
    for one in hosts:
        one.kill()


@pytest.fixture
def spawn(node, kind):
    def start(*numbers, bystander=False, **options):
        """A ledger with a sink, which has taken these events."""
        name = f"d{next(NUMBERS)}"
        node.daemons.spawn("sink", f"{name}-sink", timeout=WAIT)
        ledger = node.daemons.spawn(f"{kind}-bystander" if bystander else kind, name, timeout=WAIT, **options)
        for number in numbers:
            add(ledger, number)
        return ledger

    return start


def add(ledger, number):
    return int(ledger.call(str(number), timeout=WAIT))


def entries(node, ledger, last):
    """The numbers of the entries in the ledger's sink, once `last` has arrived."""
    sink = node.daemons.get(f"{ledger.name}-sink")

    def read():
        lines = sink.snapshot(timeout=WAIT).decode().splitlines()
        return f"entry {last}" in lines and [int(line.split()[1]) for line in lines if line.startswith("entry")]

    return wait_until(read)


def await_phase(daemon, phase):
    return wait_until(lambda: (info := daemon.info()).phase == phase and info)


def test_a_planned_restart_replays_nothing(node, host, spawn):
    one = host()
    ledger = spawn(10, 20)
    one.close()
    one.start("--fee", 1, "--quiet", "--version", 2)
    assert add(ledger, 30) == 59
    assert (one.said("replayed"), one.said("restored")) == ([], ["restored version 0"])
    assert (entries(node, ledger, 30), ledger.info().version) == ([10, 20, 30], 2)


@pytest.mark.parametrize("how", ["close", "unregister", "drain", "migrate"])
def test_a_planned_move_under_load_replays_nothing(node, host, spawn, how):
    versions = (1, 2) if how == "migrate" else (0, 0)
    old = host("--version", versions[0])
    ledger = spawn()
    new = host("--version", versions[1], "--fee", 1, "--quiet")
    numbers, acknowledged, done = itertools.count(1), [], threading.Event()

    def call():
        while not done.is_set():
            add(ledger, number := next(numbers))
            acknowledged.append(number)

    with ThreadPoolExecutor() as pool:
        callers = [pool.submit(call) for _ in range(4)]
        try:
            wait_until(lambda: len(acknowledged) > 50)
            {
                "close": old.close,
                "unregister": lambda: old.process.send_signal(signal.SIGUSR1),
                "drain": lambda: node.daemons.drain(old.id, timeout=WAIT),
                "migrate": lambda: ledger.migrate(new.id, timeout=WAIT),
            }[how]()
            wait_until(lambda: ledger.info().host == new.id)
            wanted = len(acknowledged) + 50
            wait_until(lambda: len(acknowledged) > wanted)
        finally:
            done.set()
        for caller in callers:
            caller.result()
    balance = add(ledger, 0)
    assert sorted(entries(node, ledger, 0)) == [0, *sorted(acknowledged)]
    assert (new.said("replayed"), new.said("restored")[-1]) == ([], f"restored version {versions[0]}")
    free = node.daemons.get(f"{ledger.name}-sink").snapshot().count(b"debug")  # the old code's events
    assert balance == sum(acknowledged) - (len(acknowledged) + 1 - free)


def test_after_a_crash_the_version_that_wrote_the_log_is_preferred(host, spawn):
    dying = host("--version", 1)
    ledgers = [spawn(10) for _ in range(4)]
    other, same = host("--version", 2, "--fee", 1), host("--version", 1)
    dying.kill()
    assert [(add(ledger, 5), ledger.info().host) for ledger in ledgers] == [(15, same.id)] * 4
    assert (len(same.said("replayed")), other.said("replayed")) == (4, [])


@pytest.mark.parametrize("change", [("--raise-in", "process"), ("--fee", 1), ("--quiet",)], ids=lambda c: c[0][2:])
def test_a_replay_that_differs_stops_the_daemon_until_the_old_code_is_back(node, host, spawn, change):
    one = host("--version", 1)
    ledger = spawn(10, 20)
    ledger.snapshot()
    add(ledger, 30)  # the only event in the log, and the last before the crash
    one.crash_into("--version", 2, *change)
    assert "event 3" in await_phase(ledger, "diverged").problem
    with pytest.raises(aspen.RemoteError, match="event 3"):
        add(ledger, 1000)
    host("--version", 1)
    await_phase(ledger, "running")
    assert (add(ledger, 40), entries(node, ledger, 40)) == (100, [10, 20, 30, 40])
    assert (ledger.info().version, ledger.info().problem) == (1, "")


def test_accept_goes_on_with_the_new_code(node, host, spawn):
    one = host("--version", 1)
    ledger = spawn(10, 20)
    one.crash_into("--version", 2, "--fee", 1, "--quiet")
    await_phase(ledger, "diverged")
    assert node.admin.force("accept", ledger.name).applied
    await_phase(ledger, "running")
    assert (add(ledger, 30), entries(node, ledger, 30)) == (57, [10, 20, 30])
    assert ("accept", ledger.name) in [(entry.action, entry.target) for entry in node.admin.audit()]
    one.crash_into(*one.options)  # the decision lasts
    assert (add(ledger, 40), entries(node, ledger, 40)) == (96, [10, 20, 30, 40])


def test_without_a_version_a_replay_that_raises_stops_the_daemon(host, spawn):
    one = host()
    ledger = spawn(10, 0)  # without a version, an outcome may be stored as late as the next event
    one.crash_into("--raise-in", "process")
    assert "event 1" in await_phase(ledger, "diverged").problem
    one.crash_into()
    await_phase(ledger, "running")
    assert add(ledger, 20) == 30


def test_without_a_version_a_replay_that_no_longer_raises_stops_the_daemon(host, spawn):
    one = host("--raise-in", "process")
    ledger = spawn()
    for _ in range(2):  # the first outcome is stored with the second event
        with pytest.raises(aspen.RemoteError, match="a bug"):
            add(ledger, 10)
    one.crash_into()
    assert "event 1" in await_phase(ledger, "diverged").problem


def test_without_a_version_other_differences_are_only_reported(node, host, spawn):
    one = host()
    ledger = spawn(10, 20, 0)
    entries(node, ledger, 0)
    one.crash_into("--fee", 1, "--quiet")
    assert [add(ledger, number) for number in (30, 40)] == [56, 95]
    assert entries(node, ledger, 40) == [10, 20, 0, 30, 40]
    assert "event 1" in wait_until(lambda: ledger.info().problem)
    assert ledger.info().phase == "running"


def test_replays_that_call_each_other_both_end(host, spawn):
    one = host()
    first, second = spawn(), spawn()
    first.call(f"10 {second.name}")
    second.call(f"20 {first.name}")
    assert (add(first, 1), add(second, 1)) == (11, 21)
    one.crash_into()
    assert (add(first, 1), add(second, 1)) == (12, 22)


@pytest.mark.parametrize("callback", ["snapshot", *(pytest.param(c, marks=long) for c in ("constructor", "restore"))])
def test_a_callback_that_kills_its_hosts_stops_only_its_daemon(host, spawn, callback):
    one = host()
    bad, bystander = spawn(snapshot="5", checkpoint_interval=0.1), spawn(7, bystander=True)
    one.crash_into("--die-in", callback)
    if callback == "snapshot":
        with contextlib.suppress(aspen.DeadlineExceeded):
            bad.send("0")
    one.restart_until(lambda: bad.info().phase == "exited")
    assert callback in bad.info().exit_reason
    assert (add(bystander, 1), bystander.info().exit_reason, bystander.quarantined()) == (8, "", [])
    one.close()
    one.start()
    bad.resume()
    assert add(bad, 1) == 6


@long
def test_a_spawn_whose_constructor_kills_its_hosts_fails(node, host, spawn, kind):
    one = host("--die-in", "constructor")
    bystander = spawn(7, bystander=True)
    with ThreadPoolExecutor() as pool:
        spawning = pool.submit(node.daemons.spawn, kind, kind, wait=True, timeout=WAIT)
        one.restart_until(spawning.done)
        with pytest.raises(aspen.RemoteError, match="constructor"):
            spawning.result()
    assert (add(bystander, 1), bystander.info().exit_reason) == (8, "")


@long
def test_a_drain_whose_restore_kills_its_targets_gives_up(node, host, spawn):
    source = host()
    ledger = spawn(10)
    target = host("--die-in", "restore")
    with contextlib.suppress(aspen.AspenError):
        node.daemons.drain(source.id, timeout=1)
    target.restart_until(lambda: any(one.id == source.id and "died" in one.problem for one in node.daemons.hosts()))
    assert (add(ledger, 1), ledger.info().host, target.process.poll()) == (11, source.id, None)


def test_a_hung_daemon_shows_as_stuck(host, spawn):
    host("--hang-in", "process")
    hung, bystander = spawn(), spawn(bystander=True)
    hung.send("1")
    assert "process" in await_phase(hung, "stuck").problem
    with pytest.raises(aspen.DeadlineExceeded, match="stuck"):
        hung.call("1", timeout=1)
    assert (add(bystander, 1), bystander.info().phase) == (1, "running")


@pytest.mark.parametrize("callback", [pytest.param("constructor", marks=long), "restore"])
def test_a_daemon_that_starts_nowhere_shows_as_failing(host, spawn, callback):
    one = host()
    ledger = spawn(10)
    one.close()
    one.start("--raise-in", callback)
    assert f"a bug in {callback}" in await_phase(ledger, "failing").problem
    with pytest.raises(aspen.RemoteError, match=f"a bug in {callback}"):
        add(ledger, 1)
    host()
    await_phase(ledger, "running")
    assert (add(ledger, 1), ledger.info().problem) == (11, "")


@pytest.mark.parametrize("how", ["drain", "close"])
def test_hung_daemons_do_not_hold_up_healthy_ones(node, host, spawn, how):
    old = host("--hang-in", "process")
    for _ in range(20):  # more than a drain moves at a time
        spawn().send("1")
    healthy = [spawn(10, bystander=True, volatile=True, checkpoint_interval=3600) for _ in range(4)]
    new = host()
    if how == "close":
        old.close()
    else:
        with pytest.raises(aspen.AspenError):
            node.daemons.drain(old.id, timeout=0.5)
    wait_until(lambda: all(ledger.info().host == new.id for ledger in healthy))
    assert [add(ledger, 1) for ledger in healthy] == [11] * 4


def test_spawns_and_drains_avoid_a_host_whose_constructor_raises(node, host, spawn):
    first, broken = host(), host("--raise-in", "constructor")
    ledgers = [spawn(10) for _ in range(8)]
    assert {ledger.info().host for ledger in ledgers} == {first.id}
    assert len(broken.said("raised")) < len(ledgers)  # it has the fewest daemons, but is no longer asked first
    second = host()
    node.daemons.drain(first.id, timeout=WAIT)
    assert {ledger.info().host for ledger in ledgers} == {second.id}


def test_a_closing_host_sees_one_that_has_just_registered(host, spawn):
    old = host()
    ledger = spawn()
    for _ in range(3):
        new = host()
        old.close()
        assert (old.said("shutdown"), ledger.info().host) == ([], new.id)
        old = new
