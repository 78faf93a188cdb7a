"""RPC while provider processes join, freeze, fork and exit."""

import os
import signal
import time
from collections import Counter
from contextlib import contextmanager
from pathlib import Path

import aspen
import pytest
from support import WAIT, error_code, program, wait_until
from test_fork import check

PROVIDER = """
import aspen, time

def slow(request):
    print("started", flush=True)
    time.sleep(0.3)
    yield node.kv.get("k").value

def hang(request):
    print("started", flush=True)
    aspen.current_call().wait_cancelled()
    print("cancelled", flush=True)

with aspen.connect(tags=["far"]) as node, node.subscribe("exit") as orders:
    node.serve("s", {"who": lambda _: node.id, "slow": slow, "hang": hang}, grace=60)
    print(node.id, flush=True)
    orders.next()
"""


@pytest.fixture
def member(tmp_path):
    with aspen.found(tmp_path / "member", "127.0.0.1:0") as node:
        yield node


@contextmanager
def provider(member):
    with program(PROVIDER, member.ticket()) as process:
        process.id = process.stdout.readline().strip()
        yield process


def test_a_new_provider_gets_its_share_of_an_existing_clients_calls(member):
    def spread(**options):
        return Counter(client.call("s.who", **options) for _ in range(10))

    with aspen.connect(member.ticket()) as client:
        client.serve("s", {"who": lambda _: client.id})
        assert spread() == {client.id: 10}
        with provider(member) as new:
            wait_until(lambda: spread() == {client.id: 5, new.id: 5})
            assert spread(tags=["far"]) == {new.id: 10}
            wait_until(lambda: spread(routing="nearest") == {client.id: 10})
            wait_until(lambda: spread(key="k") == {member.call("s.who", key="k"): 10})


def test_a_hedge_overtakes_a_slow_provider_and_cancels_it(member):
    with provider(member) as slow:
        member.serve("s", {"hang": lambda _: slow.stdout.readline()})
        member.call("s.who")  # a provider that is slow to connect would be passed over
        assert member.call("s.hang", idempotency_key="k", hedge_after=0.05) == "started\n"
        assert slow.stdout.readline() == "cancelled\n"


def test_calls_to_a_frozen_provider_end_by_their_deadline_and_free_their_memory(member):
    def resident_mib():
        return int(Path("/proc/self/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE") >> 20

    body = bytes(4 << 20)
    with provider(member) as frozen:
        streams = [member.call_duplex("s.hang") for _ in range(64)]
        frozen.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, frozen.pid, os.WSTOPPED)
        before, start = resident_mib(), time.monotonic()
        for stream in streams:  # the first eight fill the send buffer
            with stream:
                error_code(stream.send, body, timeout=0.005)
            assert error_code(member.call, "s.who", body, timeout=0.005) in ("DEADLINE_EXCEEDED", "CONNECTION_LOST")
        assert time.monotonic() - start < WAIT
        assert resident_mib() - before < 128  # of 512 that were offered
        frozen.send_signal(signal.SIGCONT)
        wait_until(lambda: error_code(member.call, "s.who") is None)


def test_closing_a_node_lets_running_calls_finish(member):
    member.kv.put("k", "v")
    with provider(member) as leaving:
        stream = member.call_stream("s.slow")
        assert leaving.stdout.readline() == "started\n"
        member.publish("exit", b"")
        assert list(stream) == [b"v"]
        assert leaving.wait(WAIT) == 0


def test_a_forked_child_needs_a_node_of_its_own(tmp_path):
    text = """
        def child():
            for use in (lambda: node.call("s.echo"), lambda: duplex.send(1), duplex.next, service.drain):
                try:
                    use()
                except RuntimeError as error:
                    assert "fork" in str(error)
                else:
                    sys.exit(1)
            with aspen.connect(ticket) as own:
                assert own.call("s.echo", 1) == 1

        with aspen.found("a", "127.0.0.1:0") as node, node.serve("s", {"echo": lambda request: request}) as service:
            ticket = node.ticket()
            with node.call_duplex("s.echo") as duplex:
                in_child(child)
                duplex.send(2)
                assert duplex.next() == 2
    """
    check(text, tmp_path)
