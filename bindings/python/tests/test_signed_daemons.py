"""Signed daemons: the fixtures' histories, and a history through each thing that happens to a daemon."""

from concurrent.futures import ThreadPoolExecutor

import aspen
import pytest
from support import WAIT, rows, wait_until


class Publisher(aspen.Daemon):
    def process(self, event):
        event.publish(f"ledger/{event.daemon}", event.data)
        if event.data == b"raise":
            raise ValueError("on purpose")
        if event.data == b"exit":
            event.exit()

    def snapshot(self):
        return b""

    def restore(self, state):
        pass


def test_fixtures(node):
    for row in rows("signed_daemon", "histories"):
        outputs = list(zip(map(bytes.fromhex, row["causes"]), row["data"], strict=True))
        arguments = outputs, map(bytes.fromhex, row["certificates"])
        options = {"network": row["network"], "partial": row["partial"]}
        if row["error"]:
            with pytest.raises(aspen.Corrupt, match=row["error"]):
                node.daemons.verify_history(*arguments, **options)
        else:
            last = node.daemons.verify_history(*arguments, **options)[-1]
            expected = [rows("signed_daemon", name) for name in ("identity", "forked_from", "last_host")]
            assert [last.identity, last.forked_from, last.host] == expected


@pytest.fixture(params=["default store", "named store"])
def team(request, tmp_path):
    """The daemons of a client with a narrow ticket, their outputs, and the network's id."""
    with aspen.found(tmp_path, "127.0.0.1:0") as member:
        if request.param == "named store":
            member.create_store("team", timeout=WAIT)
        ticket = member.ticket(allow=["daemon:team", "publish:ledger/", "subscribe:ledger/"])
        with aspen.connect(ticket) as client, client.subscribe("ledger/>") as outputs:
            daemons = (client.store("team") if request.param == "named store" else client).daemons
            yield daemons, outputs, member.status().network_id


def test_a_history_is_whole_after_a_crash_a_deploy_and_an_exit(team):
    daemons, ledger, network = team
    with daemons.register("books", Publisher, signed=True, version=1, timeout=WAIT):
        books = daemons.spawn("books", "team", restart_on_error=True, timeout=WAIT)
        for event in ("a", "raise", "b"):
            books.send(event, timeout=WAIT)
        outputs = [ledger.next(timeout=WAIT) for _ in range(2)]
    daemons.register("books", Publisher, signed=True, version=2, timeout=WAIT)
    books.call("exit", timeout=WAIT)
    outputs.append(ledger.next(timeout=WAIT))
    links = daemons.verify_history(outputs, [books.certificate(timeout=WAIT)], network=network)
    assert [(link.position, link.identity) for link in links] == [(n, books.info().identity) for n in (1, 3, 4)]
    assert len(daemons.verify(outputs)) == 3

    books.stop()
    successor = daemons.spawn("books", "team", timeout=WAIT)
    assert successor.info().identity not in ("", links[0].identity)
    with pytest.raises(aspen.Corrupt, match="no certificate"):
        daemons.verify_history(outputs, [successor.certificate(timeout=WAIT)], network=network)
    with pytest.raises(aspen.NotFound, match="made again"):
        books.certificate()


def test_a_hundred_daemons_at_once(team):
    daemons, ledger, network = team
    daemons.register("books", Publisher, signed=True, timeout=WAIT)
    parent = daemons.spawn("books", "team", timeout=WAIT).info().identity

    def run(number):
        daemon = daemons.spawn("books", f"team-{number}", parent=None if number % 10 else "team", timeout=WAIT)
        daemon.call("a", timeout=WAIT)
        return daemon.certificate(timeout=WAIT)

    with ThreadPoolExecutor(100) as pool:
        certificates = list(pool.map(run, range(100)))
    links = daemons.verify_history([ledger.next(timeout=WAIT) for _ in certificates], certificates, network=network)
    assert len({link.identity for link in links}) == 100
    assert [link.forked_from for link in links if link.forked_from] == [parent] * 10


def test_a_daemon_stays_signed(embedded):
    with embedded.daemons.register("books", Publisher):
        books = embedded.daemons.spawn("books", "books")
        with pytest.raises(aspen.InvalidArgument, match="not signed"):
            books.certificate()
    with embedded.daemons.register("books", Publisher, signed=True, timeout=WAIT):
        books.call("a", timeout=WAIT)
        assert books.info().identity
    embedded.daemons.register("books", Publisher, timeout=WAIT)
    wait_until(lambda: "as `signed`" in books.info().problem)


def test_the_identity_outlasts_a_restore(tmp_path):
    outputs, networks = [], []
    for name, options in (("a", {}), ("b", {"restore_from": tmp_path / "a-backup"})):
        with aspen.open(tmp_path / name, **options) as node, node.subscribe("ledger/>") as ledger:
            node.daemons.register("books", Publisher, signed=True)
            books = node.daemons.get("books") if options else node.daemons.spawn("books", "books")
            books.call(name, timeout=WAIT)
            outputs.append(next(message for message in ledger if message.data == name.encode()))
            networks.append(node.status().network_id)
            links = node.daemons.verify_history(outputs, [books.certificate()], network=networks)
            node.backup(tmp_path / f"{name}-backup")
    assert networks[0] != networks[1]
    assert links[0].identity == links[1].identity
