"""The mesh, and channels, RPC and daemons across a three-member cluster."""

import signal
from concurrent.futures import ThreadPoolExecutor

import aspen
import pytest
from cluster import InProcessCluster
from support import WAIT, Counter, error_code, program, rows, wait_until


@pytest.fixture(scope="module")
def ticket(tmp_path_factory):
    with InProcessCluster(tmp_path_factory.mktemp("cluster")) as cluster:
        yield cluster.ticket


@pytest.fixture
def client(ticket):
    with aspen.connect(ticket) as node:
        yield node


def test_an_embedded_node_is_its_only_peer(node):
    assert [(peer.id, peer.state) for peer in node.mesh.peers()] == [(node.id, "alive")]
    assert node.mesh.find(tags=["gpu"]) == []
    with pytest.raises(TypeError, match="list"):
        node.mesh.find(tags="gpu")
    with node.mesh.watch() as watch, pytest.raises(aspen.DeadlineExceeded):
        watch.next(timeout=0.01)


def test_tag_fixtures(tmp_path):
    def open_with(tag):
        with aspen.open(tmp_path / "node", tags=[tag]) as node:
            assert [peer.tags for peer in node.mesh.find([tag])] == [[tag]]

    for row in rows("mesh", "tags"):
        assert error_code(open_with, row["tag"]) == row["error"], row


def test_peers_come_and_go(client, ticket, tmp_path, monkeypatch):
    monkeypatch.delenv("ASPEN_TICKET", raising=False)
    with pytest.raises(aspen.InvalidArgument, match="ASPEN_TICKET"):
        aspen.connect()
    monkeypatch.setenv("ASPEN_TICKET", ticket)
    with client.mesh.watch() as watch:
        with aspen.connect(tags=["gpu"], listen="127.0.0.1:0", key_file=tmp_path / "key") as gpu:
            wait_until(lambda: watch.next(WAIT).id == gpu.id)
            [peer] = client.mesh.find(tags=["gpu"])
            assert (peer.id, peer.state, peer.tags, peer.addresses) == (gpu.id, "alive", ["gpu"], [gpu.address])
        wait_until(lambda: (peer := watch.next(WAIT)).id == gpu.id and peer.state == "left")
    with aspen.connect(key_file=tmp_path / "key") as again:
        assert again.id == gpu.id


def test_a_prefix_limits_names(client):
    with aspen.connect(client.ticket(prefix="app/")) as limited:
        limited.publish("app/news", b"")
        assert error_code(limited.publish, "news", b"") == "PERMISSION_DENIED"
        assert error_code(limited.serve, "math", {"abs": abs}) == "PERMISSION_DENIED"
        assert error_code(limited.daemons.get, "visits") == "PERMISSION_DENIED"


def test_exit_delivers_messages_and_abandons_hung_handlers(client, ticket):
    source = """
        import aspen, threading, time
        started = threading.Event()
        node = aspen.connect()
        node.serve("stuck", {"hang": lambda request: started.set() or time.sleep(3600)})
        started.wait()
        node.publish_many("last/words", map(str, range(1000)))
    """
    with client.subscribe("last/>") as subscription, program(source, ticket) as process:
        with pytest.raises(aspen.ConnectionLost) as caught:
            client.call("stuck.hang", timeout=WAIT)
        assert caught.value.applied == "maybe"
        assert [int(subscription.next(WAIT).data) for _ in range(1000)] == list(range(1000))
        assert (process.wait(WAIT), process.stderr.read()) == (0, "")


def test_ctrl_c_ends_iteration(ticket):
    source = """
        import aspen
        with aspen.connect() as node, node.serve("idle", {"abs": abs}), node.subscribe("quiet") as subscription:
            print("ready")
            list(subscription)
    """
    with program(source, ticket) as process:
        assert process.stdout.readline() == "ready\n"
        process.send_signal(signal.SIGINT)
        assert process.wait(WAIT) == -signal.SIGINT


def test_a_failed_migration_leaves_the_daemon_running(client, ticket):
    class Refusing(Counter):
        def restore(self, state):
            raise ValueError("unknown format")

    with aspen.connect(ticket) as other:
        client.daemons.register("fragile", Counter)
        other.daemons.register("fragile", Refusing)
        daemon = other.daemons.spawn("fragile", "stays", on=client.id)
        daemon.send("1")
        with pytest.raises(aspen.RemoteError, match="ValueError: unknown format"):
            daemon.migrate(to=other.id)
        assert (daemon.call("1"), daemon.info().host) == (b"2", client.id)


def test_a_daemon_migrates_and_survives_its_killed_host(client, ticket):
    source = """
        import asyncio, aspen, support
        async def main():
            node = await aspen.aio.connect()
            await node.daemons.register("counter", support.Counter)
            print(node.id)
            await asyncio.Event().wait()
        asyncio.run(main())
    """
    client.daemons.register("counter", Counter)
    visits = client.daemons.spawn("counter", "visits")
    epoch = visits.info().epoch
    with program(source, ticket) as process, ThreadPoolExecutor(1) as thread:
        host = process.stdout.readline().strip()
        replies = thread.map(visits.call, ["1"] * 100)
        migration = visits.migrate(to=host, timeout=WAIT)
        assert migration.host == host and migration.epoch > epoch and 0 < migration.pause < WAIT
        assert list(map(int, replies)) == list(range(1, 101))
    assert visits.call("1", timeout=WAIT) == b"101"
    assert visits.info().host == client.id
    assert client.status().cluster_version == 7
