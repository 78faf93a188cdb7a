"""Placement, cordon and drain, with several hosts in this process."""

import collections
import contextlib

import aspen
import pytest
from support import Counter, wait_until


@pytest.fixture
def member(tmp_path):
    with aspen.found(tmp_path / "member", listen="127.0.0.1:0") as node:
        yield node


@pytest.fixture
def host(member):
    def start(*tags):
        node = stack.enter_context(aspen.connect(member.ticket(), tags=tags, listen="127.0.0.1:0"))
        node.daemons.register("counter", Counter)
        return node

    with contextlib.ExitStack() as stack:
        yield start


def loads(member, *hosts):
    counts = collections.Counter(info.host for info in member.daemons.list())
    return [counts[node.id] for node in hosts]


def test_tags_and_load(member, host):
    a, b = host("gpu"), host("ssd")
    for i in range(6):
        member.daemons.spawn("counter", f"d{i}", tags=["gpu"] if i < 3 else [])
    assert loads(member, a, b) == [3, 3]
    with pytest.raises(aspen.NotFound, match=f'{a.id[:8]} lacks the required tag "ssd"'):
        member.daemons.spawn("counter", "both", tags=["gpu", "ssd"])
    with pytest.raises(aspen.NotFound, match='3 left.*required tag "gpu"'):
        member.daemons.drain(a.id)
    c = host("gpu")
    wait_until(lambda: loads(member, a, b, c) == [0, 3, 3])


def test_replicas_spread_over_domains_as_hosts_join(member, host):
    a, b = host("zone=1"), host("zone=1")
    member.daemons.replica_group("counter", "pool", 4, spread="zone")
    assert loads(member, a, b) == [2, 2]
    c = host("zone=2")
    wait_until(lambda: loads(member, a, b, c) == [1, 1, 2])


def test_a_host_gets_its_share_as_soon_as_it_has_registered(member, host):
    hosts = [host()]
    for i in range(1, 7):
        hosts.append(host())
        member.daemons.replica_group("counter", f"pool{i}", len(hosts))
        assert loads(member, hosts[-1]) >= [1]


def test_cordon_drain_and_close_keep_volatile_state(member, host):
    a, b = host(), host()
    member.daemons.cordon(b.id)
    daemons = [member.daemons.spawn("counter", f"d{i}", volatile=True) for i in range(4)]
    assert [daemon.call("1") for daemon in daemons] == [b"1"] * 4
    assert {h.id: (h.state, h.daemons) for h in member.daemons.hosts()} == {a.id: ("active", 4), b.id: ("cordoned", 0)}
    with pytest.raises(aspen.NotFound, match="cordoned"):
        daemons[0].migrate(b.id)
    member.daemons.uncordon(b.id)
    progress = []
    member.daemons.drain(a.id, progress=progress.append)
    assert (progress[0].daemons, progress[-1].state, loads(member, a, b)) == (4, "drained", [0, 4])
    member.daemons.uncordon(a.id)
    b.close()
    assert loads(member, a) == [4]  # closing waits for the cutover
    wait_until(lambda: {info.phase for info in member.daemons.list()} == {"running"})
    assert [daemon.call("1") for daemon in daemons] == [b"2"] * 4


def test_only_admins_drain(member, host):
    a = host()
    with aspen.connect(member.ticket(allow=["daemon"])) as user, pytest.raises(aspen.PermissionDenied, match="admin"):
        user.daemons.drain(a.id)
    with aspen.connect(member.ticket(allow=["admin"])) as admin:
        admin.daemons.drain(a.id)
        assert [h.state for h in admin.daemons.hosts()] == ["drained"]


def test_a_daemon_cannot_issue_operator_commands(member):
    commands = [member.daemons.drain, member.remove_member, member.transfer_leadership]

    class Meddling(Counter):
        def process(self, event):
            commands.pop()(member.id)

    member.daemons.register("meddling", Meddling)
    daemon = member.daemons.spawn("meddling", "d")
    while commands:
        with pytest.raises(aspen.RemoteError, match="cannot issue operator commands"):
            daemon.call()
