"""A handle, id or prepared action of a deleted object is refused by a later object of the same name."""

import io
import threading

import aspen
import pytest
from aspen import Child
from support import WAIT, Counter, error_code, wait_until

REFUSAL = "deleted and made again"

# Each gets the old handle and a handle of another daemon.
DAEMON_OPERATIONS = {
    "call": lambda old, _: old.call("1"),
    "send": lambda old, _: old.send("1"),
    "subscribe": lambda old, _: old.subscribe("news"),
    "migrate": lambda old, _: old.migrate(),
    "info": lambda old, _: old.info(),
    "statistics": lambda old, _: old.statistics(),
    "snapshot": lambda old, _: old.snapshot(),
    "snapshot_to": lambda old, _: old.snapshot_to(io.BytesIO()),
    "snapshot_to_blob": lambda old, _: old.snapshot_to_blob(),
    "certificate": lambda old, _: old.certificate(),
    "quarantined": lambda old, _: old.quarantined(),
    "follow": lambda old, _: old.follow("news"),
    "retry": lambda old, _: old.retry(1),
    "discard": lambda old, _: old.discard(1),
    "stop": lambda old, _: old.stop(),
    "exits": lambda old, _: old.exits(),
    "kill": lambda old, _: old.kill(),
    "resume": lambda old, _: old.resume(),
    "link": lambda old, other: old.link(other),
    "unlink": lambda old, other: old.unlink(other),
    "monitor": lambda old, other: old.monitor(other),
    "demonitor": lambda old, other: old.demonitor(other),
    "link to it": lambda old, other: other.link(old),
    "unlink from it": lambda old, other: other.unlink(old),
    "monitor it": lambda old, other: other.monitor(old),
    "demonitor it": lambda old, other: other.demonitor(old),
}
GROUP_OPERATIONS = {
    "call": lambda old: old.call("1"),
    "send": lambda old: old.send("1"),
    "info": lambda old: old.info(),
    "members": lambda old: old.members(),
    "resize": lambda old: old.resize(2),
    "add": lambda old: old.add(Child("counter", "1")),
    "remove": lambda old: old.remove("0"),
    "resume": lambda old: old.resume(),
    "stop": lambda old: old.stop(),
}
GROUPS = {
    "supervisor": lambda daemons: daemons.supervise("g", [Child("counter", "0")]),
    "replica": lambda daemons: daemons.replica_group("counter", "g", 1),
    "fork": lambda daemons: daemons.fork_group("other", "g", 1),
    "standby": lambda daemons: daemons.standby_group("counter", "g", 1),
}
QUEUE_OPERATIONS = {
    "discard": lambda queue, old: queue.discard(old.id),
    "redrive": lambda queue, old: queue.redrive(old.id),
    "ack": lambda _, old: old.ack(),
    "nack": lambda _, old: old.nack(),
    "reject": lambda _, old: old.reject("late"),
}


@pytest.fixture
def daemons(embedded):
    embedded.daemons.register("counter", Counter)
    embedded.daemons.spawn("counter", "other")
    return embedded.daemons


def respawn(daemons, **options):
    daemons.get("d").stop()
    new = daemons.spawn("counter", "d", **options)
    new.call("5")
    return new


def quarantine(daemon):
    with pytest.raises(aspen.RemoteError, match="quarantine"):
        daemon.call("x")
    return daemon.quarantined()[-1].id


@pytest.mark.parametrize(
    ("handle", "rows"), [(aspen.DaemonHandle, DAEMON_OPERATIONS), (aspen.DaemonGroup, GROUP_OPERATIONS)]
)
def test_every_operation_has_a_row(handle, rows):
    assert {name for name in dir(handle) if not name.startswith("_")} - {"close"} <= rows.keys()


@pytest.mark.parametrize("operation", DAEMON_OPERATIONS)
def test_the_handle_of_a_daemon(daemons, operation):
    old, by_name = daemons.spawn("counter", "d"), daemons.get("d")
    old.call("1")
    before = respawn(daemons).info()
    with pytest.raises(aspen.NotFound, match=REFUSAL) as refused:
        DAEMON_OPERATIONS[operation](old, daemons.get("other"))
    assert (refused.value.applied, by_name.info(), by_name.call("0")) == ("no", before, b"5")


def test_a_parent_of_forks(daemons):
    old = daemons.spawn("counter", "d")
    respawn(daemons)
    with pytest.raises(aspen.NotFound, match=REFUSAL):
        daemons.fork_group(old, "g", 1)


def test_a_daemon_of_a_scope(embedded, daemons):
    with embedded.scope() as scope:
        old = scope.spawn("counter", "d")
    daemons.spawn("counter", "d")
    with pytest.raises(aspen.NotFound, match=REFUSAL):
        old.stop()


@pytest.mark.parametrize("operation", GROUP_OPERATIONS)
@pytest.mark.parametrize("kind", GROUPS)
def test_the_handle_of_a_group(daemons, kind, operation):
    old, by_name = GROUPS[kind](daemons), daemons.group("g")
    daemons.group("g").stop()
    GROUPS[kind](daemons)
    with pytest.raises(aspen.NotFound, match=REFUSAL):
        GROUP_OPERATIONS[operation](old)
    assert [daemons.get(member.name).call("0") for member in by_name.members()] == [b"0"]


@pytest.mark.parametrize("action", ["evict", "restart", "cutover", "abort", "accept", "quarantine"])
def test_a_prepared_action(tmp_path, action):
    ended = threading.Event()

    class Troubled(Counter):
        def process(self, event):
            if event.replaying:
                raise ValueError("it diverges")
            if event.data == b"2":
                ended.wait(WAIT)
            return super().process(event)

        def restore(self, state):
            ended.wait(WAIT)

    with aspen.found(tmp_path, "127.0.0.1:0") as node, aspen.connect(node.ticket()) as second:
        for host in node, second:
            host.daemons.register("counter", Troubled, version=1)
        daemon = node.daemons.spawn("counter", "d")
        daemon.call("1")
        if action == "accept":
            node.admin.force("restart", "d")
            wait_until(lambda: daemon.info().phase == "diverged")
        elif action == "quarantine":
            daemon.send("2")
            wait_until(lambda: daemon.info().phase == "stuck")
        elif action in {"cutover", "abort"}:
            threading.Thread(target=error_code, args=[daemon.migrate], daemon=True).start()
            wait_until(lambda: daemon.info().phase == "restore")
        request = node.admin.force(action, "d", dry_run=True).request
        daemon.stop()
        ended.set()
        new = node.daemons.spawn("counter", "d")
        with pytest.raises(aspen.NotFound, match=REFUSAL):
            node.admin.submit(request, [])
        assert new.info().epoch == 1


def test_the_id_of_a_quarantined_event(daemons):
    ids = [quarantine(daemons.spawn("counter", "d", restart_on_error=True))]
    assert ids == [1]
    for _ in range(2):
        ids.append(quarantine(respawn(daemons, restart_on_error=True)))
        for old in ids[:-1]:
            with pytest.raises(aspen.NotFound, match=REFUSAL):
                daemons.get("d").discard(old)
    daemons.get("d").discard(ids[-1])
    assert daemons.get("d").quarantined() == []


@pytest.mark.parametrize("operation", QUEUE_OPERATIONS)
def test_the_item_of_a_queue(embedded, operation):
    queue = embedded.queue("q")
    assert queue.put("old") == 1
    old = queue.take()
    queue.delete()
    queue.put("new")
    queue.take().reject("bad")
    with pytest.raises(aspen.AspenError, match=REFUSAL):
        QUEUE_OPERATIONS[operation](queue, old)
    assert ([item.data for item in queue.dead_letters()], queue.info().put) == ([b"new"], 1)


def test_a_restart_and_a_migration_make_no_successor(tmp_path):
    with aspen.found(tmp_path, "127.0.0.1:0") as node, aspen.connect(node.ticket()) as second:
        for host in node, second:
            host.daemons.register("counter", Counter)
        daemon, group = node.daemons.spawn("counter", "d", snapshot="1"), GROUPS["replica"](node.daemons)
        request = node.admin.force("restart", "d", dry_run=True).request
        daemon.migrate()
        daemon.kill()
        daemon.resume()
        assert daemon.call("1") == b"2"
        assert node.admin.submit(request, []).applied
        assert daemon.call("1") == b"3"
        assert group.call("1") == b"1"
        second.daemons.get("g/0").stop()
        assert group.call("7") == b"7"


def test_the_route_of_a_group_that_another_node_made_again(tmp_path):
    with aspen.found(tmp_path, "127.0.0.1:0") as node, aspen.connect(node.ticket()) as second:
        node.daemons.register("counter", Counter)
        old = GROUPS["replica"](second.daemons)
        old.call("1")
        node.daemons.group("g").stop()
        new = GROUPS["replica"](node.daemons)
        with pytest.raises(aspen.NotFound, match=REFUSAL):
            old.call("1")
        assert new.call("0") == b"0"
