"""Daemons in real processes that migrate, freeze and die."""

import json
import signal
import subprocess
import zlib
from concurrent.futures import ThreadPoolExecutor
from itertools import count, dropwhile, islice

import aspen
import pytest
from conftest import interrupt
from running.demo_support import ASPEN

WAIT = 90


@pytest.fixture
def node(cluster):
    with aspen.connect(cluster.ticket) as connected:
        yield connected


def host(programs, kind, language="python"):
    process = programs.start(language, "tape_host", kind)
    process.id = process.stdout.readline().strip()
    process.stdout.readline()
    return process


def command(cluster, *words, **options):
    arguments = [ASPEN, "daemon", *words, "--ticket", cluster.ticket, "--timeout", f"{WAIT}s"]
    return subprocess.run(arguments, stdout=subprocess.PIPE, check=True, **options).stdout


def test_state_and_chain_move_through_three_languages_and_back(cluster, programs, node):
    hosts = [host(programs, "tour", language).id for language in ("python", "node", "go")]
    state = bytes(range(251)) * 9_000
    command(cluster, "spawn", "tour", "tour", "--volatile", "--snapshot", "-", "--on", hosts[-1], input=state)
    tape = node.daemons.get("tour")
    with node.subscribe("tour") as sizes:
        for target in hosts:
            tape.send("a")
            tape.migrate(target, timeout=WAIT)
        tape.send("b")
        outputs = [sizes.next(timeout=WAIT) for _ in range(4)]
    assert [link.position for link in node.daemons.verify(outputs)] == [1, 2, 3, 4]
    assert command(cluster, "snapshot", "tour") == state + b"aaab"
    assert json.loads(command(cluster, "stats", "tour", "-o", "json"))["position"] == 4
    assert hosts[-1].encode() in command(cluster, "info", "tour")
    tape.stop()


def test_a_volatile_daemon_hears_of_a_drain_and_loses_nothing(programs, node):
    leaving, staying = host(programs, "drained"), host(programs, "drained")
    tape = node.daemons.spawn("drained", "drained", on=leaving.id, volatile=True)
    tape.call("a")
    assert leaving.communicate(timeout=WAIT)[0].startswith("drain")
    assert (tape.snapshot(timeout=WAIT), tape.info().host) == (b"a", staying.id)
    tape.stop()


@pytest.mark.parametrize("volatile", [False, pytest.param(True, marks=pytest.mark.long)])
def test_a_frozen_host_loses_the_daemon_and_its_timer(programs, node, volatile):
    name = f"frozen-{volatile}"
    loser, winner = host(programs, name), host(programs, name)
    tape = node.daemons.spawn(name, name, on=loser.id, volatile=volatile)
    tape.call("tick")
    tape.snapshot()
    interrupt(loser, signal.SIGSTOP)
    size = int(tape.call("x" * 10_000, timeout=WAIT))
    loser.send_signal(signal.SIGCONT)
    with node.subscribe(name) as sizes:
        outputs = (sizes.next(timeout=WAIT) for _ in count())
        # Either host may first deliver the outputs of events from before the freeze.
        recent = list(islice(dropwhile(lambda output: int(output.data) < size, outputs), 20))
    assert {output.publisher for output in recent} == {winner.id}
    node.daemons.verify(recent)
    tape.stop()


@pytest.mark.long
@pytest.mark.parametrize("volatile", [False, True])
def test_an_event_that_kills_its_hosts_is_quarantined(cluster, programs, node, volatile):
    name = f"poisoned-{volatile}"
    process = host(programs, name)
    tape, bystander = node.daemons.spawn(name, name, volatile=volatile), node.daemons.spawn(name, f"{name}-bystander")
    bystander.call("b")
    tape.call("a")
    tape.snapshot()
    with ThreadPoolExecutor() as pool:
        poison = pool.submit(tape.call, "kill", timeout=WAIT)
        for _ in range(4 + volatile):
            assert process.wait(WAIT) == -signal.SIGKILL
            process = host(programs, name)
        with pytest.raises(aspen.RemoteError, match="host died"):
            poison.result()
    assert (tape.snapshot(timeout=WAIT), bystander.snapshot(timeout=WAIT)) == (b"a", b"b")
    assert b"kill" in command(cluster, "quarantine", name)
    if volatile:
        command(cluster, "quarantine", name, "--discard", "1")
        assert tape.quarantined() == []
    else:
        retry = subprocess.Popen([ASPEN, "daemon", "quarantine", name, "--retry", "1", "--ticket", cluster.ticket])
        assert process.wait(WAIT) == -signal.SIGKILL
        retry.wait(WAIT)
    tape.stop()


@pytest.mark.long
def test_timers_resume_after_every_process_is_killed(cluster, programs):
    process = host(programs, "clock")
    with aspen.connect(cluster.ticket) as node:
        node.daemons.spawn("clock", "clock").call("tick")
    for one in (process, *cluster.nodes):
        one.kill()
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda member: member.start(["--join", cluster.ticket]), cluster.nodes))
    with aspen.connect(cluster.ticket) as node, node.subscribe("clock") as sizes:
        host(programs, "clock")
        assert len(node.daemons.verify([sizes.next(timeout=WAIT) for _ in range(50)])) == 50
        assert node.daemons.get("clock").statistics().processed > 0


@pytest.mark.long
def test_a_state_of_one_gibibyte_streams(tmp_path):
    class Huge(aspen.Daemon):
        parts, checksum = 1024, 0

        def process(self, event):
            return str(self.checksum)

        def snapshot_to(self, file):
            for number in range(self.parts):
                file.write(part := number.to_bytes(4) * (1 << 18))
                self.checksum = zlib.crc32(part, self.checksum)

        def restore_from(self, file):
            while part := file.read(1 << 20):
                self.checksum = zlib.crc32(part, self.checksum)

    with aspen.open(tmp_path) as node, open("/dev/null", "wb") as nowhere:
        with node.daemons.register("huge", Huge):
            huge = node.daemons.spawn("huge", "huge")
            huge.snapshot_to(nowhere, timeout=600)
            written = huge.call()
        node.daemons.register("huge", Huge, timeout=600)  # waits until the closed one has saved the state
        assert huge.call(timeout=600) == written
        assert huge.statistics().state_bytes == 1 << 30
        Huge.parts += 1
        with pytest.raises(aspen.LimitExceeded, match="1073741824"):
            huge.snapshot(timeout=600)
