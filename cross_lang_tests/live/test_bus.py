"""The event bus on its four back ends, with real redis-server, nats-server and `aspen node` processes."""

import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import time

import aspen
import pytest
from brokers import JetStreamCluster, Nats, Redis
from conftest import ROOT, Programs, interrupt
from running.demo_support import ASPEN, Node
from discovery_support import eventually

BROKERS = ["redis", "nats"]
BACK_ENDS = ["memory", "log", *BROKERS]
PASSWORD = "s3cr@t/word"


class BackEnd:
    """The memory back end has no server, so `start` and `send` do nothing."""

    def __init__(self, kind, directory):
        self.kind, self.directory, self.process, self.ticket = kind, directory / kind, None, ""
        with socket.create_server(("127.0.0.1", 0)) as probe:
            self.port = probe.getsockname()[1]
        self.url = f"{kind}://default:{PASSWORD}@127.0.0.1:{self.port}" if kind in BROKERS else f"{kind}://"
        self.member = Node("member", str(self.directory))
        self.start()

    def start(self):
        if self.kind == "log":
            self.ticket = self.member.start(["--bootstrap"])["ticket"]
            self.process = self.member.process
        elif self.kind in BROKERS:
            self.directory.mkdir(exist_ok=True)
            program = shutil.which(f"{self.kind}-server", path=f"{ROOT}/build/venv/bin:{os.environ['PATH']}")
            assert program, "run scripts/setup --lint"
            flags = {
                "redis": f"--bind 127.0.0.1 --appendonly yes --appendfsync always --dir . --requirepass {PASSWORD}",
                "nats": f"--addr 127.0.0.1 --jetstream --store_dir . --user default --pass {PASSWORD}",
            }
            command = [program, "--port", str(self.port), *flags[self.kind].split()]
            pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
            self.process = subprocess.Popen(command, cwd=self.directory, text=True, **pipes)
            assert any("Ready to accept" in line or "Server is ready" in line for line in self.process.stdout)

    def send(self, number):
        if self.process and number == signal.SIGSTOP:
            interrupt(self.process, number)
        elif self.process:
            self.process.send_signal(number)
            if number == signal.SIGKILL:
                self.process.wait()
                self.process.stdout.close()

    def change_leaders(self):
        """It has none."""

    def stop(self):
        self.send(signal.SIGKILL)
        self.member.log.close()


@pytest.fixture(scope="module")
def back_ends(tmp_path_factory):
    started = {}

    def get(kind):
        if kind not in started:
            folder = tmp_path_factory.mktemp(kind)
            started[kind] = JetStreamCluster(folder) if kind == "cluster" else BackEnd(kind, folder)
        return started[kind]

    yield get
    for back_end in started.values():
        back_end.stop()


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with aspen.open(tmp_path_factory.mktemp("embedded") / "node") as opened:
        yield opened


def ask(producer, *command):
    print(json.dumps(command), file=producer.stdin, flush=True)
    return json.loads(producer.stdout.readline())


def poll(producer, cursor):
    """Waits out an election."""
    while (page := ask(producer, "poll", cursor)).get("failure") == "Unavailable":
        time.sleep(0.1)
    return page


@pytest.mark.parametrize("kind", [*BACK_ENDS, pytest.param("cluster", marks=pytest.mark.long)])
def test_contract(kind, back_ends, tmp_path, request):
    """A producer is killed in a batch, and replays it while the broker is killed: every event is stored once.

    A memory bus dies with its producer. Its old cursors are refused, and the replay stores everything anew.
    """
    back_end, durable = back_ends(kind), kind != "memory"
    patience = 0.2 if durable else 60  # of a flush that only a memory bus completes
    programs = Programs(back_end.ticket)
    request.addfinalizer(lambda: [(process.kill(), process.wait()) for process in programs.started])

    first = programs.start("python", "bus_producer", back_end.url, tmp_path)
    ask(first, "emit", 1, 500)
    assert ask(first, "flush", 60)["stored"] == 500
    back_end.change_leaders()
    before = poll(first, None)
    # The paused server has the start of the batch in its socket when the producer dies.
    back_end.send(signal.SIGSTOP)
    ask(first, "emit", 501, 4000)
    assert ("failure" in ask(first, "flush", patience)) == durable
    first.kill()
    first.wait()
    back_end.send(signal.SIGCONT)

    second = programs.start("python", "bus_producer", back_end.url, tmp_path)
    ask(second, "emit", 1, 4000)
    back_end.change_leaders()
    replay = ask(second, "flush", 60)
    assert 500 <= replay["duplicates"] < 4000 if durable else replay["duplicates"] == 0
    followed = ask(second, "follow", 40)

    back_end.send(signal.SIGSTOP)
    ask(second, "emit", 4001, 4500)
    back_end.send(signal.SIGKILL)
    ask(second, "emit", 4501, 5000)
    outage = ask(second, "flush", patience)
    assert "1000 events are not stored yet" in outage["message"] if durable else outage["buffered"] == 0
    back_end.start()
    back_end.change_leaders()
    counts = ask(second, "flush", 60)
    assert (counts["emitted"], counts["stored"] + counts["duplicates"], counts["error"]) == (5000, 5000, "")

    events = poll(second, None)["events"]
    for shard in range(3):
        assert [n for where, n in events if where == shard] == list(range(shard + 1, 5001, 3))
    assert sorted(followed + ask(second, "follow", 10)) == list(range(100, 5001, 100))
    resumed = poll(second, before["cursor"])
    if durable:
        assert sorted(before["events"] + resumed["events"]) == sorted(events)
    else:
        assert resumed["failure"] == "NotFound"


@pytest.mark.parametrize("kind", BACK_ENDS)
def test_keys_sizes_and_retention(kind, back_ends, node):
    url = back_ends(kind).url if kind in BROKERS else f"{kind}://"
    with node.bus("app/v1.orders", url, shards=2) as bus:
        bus.emit_batch([1, 2], key="k")
        bus.flush()
        cursor = bus.poll(limit=1).cursor
        bus.emit_batch(["x" * 999_998, "y" * 999_998, {"é": None}], key="k")
    with pytest.raises(aspen.InvalidArgument, match="has 2 shards, not 3"):
        node.bus("app/v1.orders", url, shards=3)
    with node.bus("app/v1.orders", url, events_max=4) as bus:
        subscription = bus.subscribe("end")
        bus.emit(6, key="k")
        last = subscription.next(timeout=60)
        assert (last.value, last.offset) == (6, 5) and abs(last.time - time.time()) < 600
        with pytest.raises(aspen.Compacted, match="removed 1 unread events"):
            bus.poll(cursor)
        kept = ["x" * 999_998, "y" * 999_998, {"é": None}, 6]
        assert [event.value for event in bus.poll(cursor, skip_removed=True)] == kept
        assert [event.value for event in bus.poll()] == kept
        assert bus.statistics().missed == 1
    assert 'bus="app/v1.orders"' in node.metrics()


@pytest.mark.parametrize("kind", BROKERS)
def test_errors_name_the_broker_and_never_the_password(kind, back_ends, node):
    back_end = back_ends(kind)
    address = f"127.0.0.1:{back_end.port}"
    for url in [f"{kind}://default:{PASSWORD}x@{address}", f"{kind}://{address}"]:
        with pytest.raises(aspen.PermissionDenied, match=address) as denied:
            node.bus("lost", url)
        assert PASSWORD[:4] not in str(denied.value)
    bus = node.bus("lost", back_end.url)
    bus.emit(1)
    bus.flush()
    cursor = bus.poll().cursor
    back_end.send(signal.SIGKILL)
    for call in [bus.poll, lambda: node.bus("lost", back_end.url)]:
        with pytest.raises(aspen.Unavailable, match=f"{address}: cannot connect") as unreachable:
            call()
        assert PASSWORD[:4] not in str(unreachable.value)

    shutil.rmtree(back_end.directory)
    back_end.start()
    bus.emit_batch([2, 3])
    bus.flush()
    with pytest.raises(aspen.NotFound, match="has lost events"):
        bus.poll(cursor)
    assert [event.value for event in bus.poll()] == [2, 3]


def values(page):
    return [event.value for event in page]


@pytest.mark.long
def test_jetstream_replay_fills_the_gaps_of_an_earlier_release(node, tmp_path):
    with Nats(tmp_path) as nats:
        with node.bus("gaps", nats.url, nonce_file=tmp_path / "nonce") as bus:
            bus.emit_batch([1, 2], sequence=1)
            bus.flush()
        subject = nats.api("STREAM.MSG.GET.aspen-bus-gaps-0", {"seq": 1})["message"]["subject"]
        for number in (3, 5):  # the server refused the one between
            nats.request(subject, str(number), f"Aspen-Producer: {number} 2 2")
        with node.bus("gaps", nats.url, nonce_file=tmp_path / "nonce") as bus:
            bus.emit_batch([1, 2, 3, 4, 5, 6], sequence=1)
            bus.flush()
            assert values(bus.poll()) == [1, 2, 3, 5, 4, 6]


@pytest.mark.long
def test_jetstream_keeps_the_order_when_it_refuses_an_event(node, tmp_path):
    account = "accounts {A {jetstream {max_file: %s, max_mem: 1M}, users: [{user: a, password: a}]}}, no_auth_user: a"
    with Nats(tmp_path, account % "1M") as nats, node.bus("full", nats.url) as bus:
        bus.emit([1, "x" * 600_000])
        bus.flush()
        bus.emit_batch([[2, "x" * 600_000], [3], [4]])
        eventually(lambda: "refused" in bus.statistics().error)
        nats.reconfigure(account % "100M")
        bus.flush(timeout=60)
        assert [value[0] for value in values(bus.poll())] == [1, 2, 3, 4]


@pytest.mark.long
def test_producers_on_replicas_keep_their_order_through_elections(back_ends, node):
    cluster = back_ends("cluster")
    with node.bus("elected", cluster.url) as one, node.bus("elected", cluster.url) as other:
        cluster.change_leaders()
        for first in range(0, 6000, 2000):
            for name, bus in enumerate((one, other)):
                bus.emit_batch([[name, number] for number in range(first, first + 2000)])
            cluster.change_leaders()
        one.flush(timeout=120)
        other.flush(timeout=120)
        with one.subscribe() as subscription:
            events = [subscription.next(timeout=60) for _ in range(12_000)]
        for name in (0, 1):
            assert [number for who, number in values(events) if who == name] == list(range(6000))
        cursor = events[-1].cursor
        for number in range(500):
            one.emit(number)
            one.flush(timeout=60)
            page = one.poll(cursor)
            assert values(page) == [number]
            cursor = page.cursor


@pytest.mark.long
def test_contract_on_a_redis_that_restarts_from_an_older_snapshot(node, tmp_path):
    """A cursor beyond the snapshot is refused, one within it goes on, and a replay stores every event once."""
    with Redis(tmp_path) as redis:
        with node.bus("back", redis.url, nonce_file=tmp_path / "nonce") as bus:
            bus.emit_batch(range(10), sequence=1)
            bus.flush()
            saved = bus.poll().cursor
            redis.command("SAVE")
            bus.emit_batch(range(10, 60), sequence=11)
            bus.flush()
            lost = [bus.poll().cursor, bus.poll("end").cursor]
        redis.restart(signal.SIGKILL)
        with node.bus("back", redis.url, nonce_file=tmp_path / "nonce") as bus:
            bus.emit_batch(range(90), sequence=1)
            bus.flush()
            for cursor in lost:
                with pytest.raises(aspen.NotFound, match="has lost events"):
                    bus.poll(cursor)
            assert values(bus.poll(saved)) == list(range(10, 90))
            assert values(bus.poll()) == list(range(90))


@pytest.mark.long
def test_contract_on_a_jetstream_that_restarts_from_an_older_copy(node, tmp_path):
    """A cursor beyond the copy is refused. One within it goes on, also after retention has removed its event."""
    with Nats(tmp_path) as nats, node.bus("copied", nats.url) as bus:
        store, copy = tmp_path / f"s{nats.port}", tmp_path / "copy"
        bus.emit_batch([1, 2])
        bus.flush()
        saved = bus.poll().cursor
        nats.send(signal.SIGTERM)
        shutil.copytree(store, copy)
        nats.start()
        bus.emit_batch([3, 4])
        bus.flush(timeout=60)
        lost = [bus.poll().cursor, bus.poll("end").cursor]
        with bus.subscribe(saved) as subscription:
            assert [subscription.next(timeout=60).value for _ in range(2)] == [3, 4]
            nats.send(signal.SIGTERM)
            shutil.rmtree(store)
            copy.rename(store)
            nats.start()
            for batch in ([5, 6], [7]):  # up to the cursors, then past them
                bus.emit_batch(batch)
                bus.flush(timeout=60)
                for cursor in lost:
                    with pytest.raises(aspen.NotFound, match="has lost events"):
                        bus.poll(cursor)
            with pytest.raises(aspen.NotFound, match="has lost events"):
                subscription.next(timeout=60)
        assert values(bus.poll(saved)) == [5, 6, 7]
        with node.bus("copied", nats.url, events_max=3) as trimmed:
            assert values(trimmed.poll()) == values(trimmed.poll(saved)) == [5, 6, 7]


@pytest.mark.long
@pytest.mark.parametrize("server", [Redis, Nats])
def test_a_reconnect_keeps_the_newer_retention(server, node, tmp_path):
    with server(tmp_path) as broker, node.bus("kept", broker.url, events_max=2) as old:
        with node.bus("kept", broker.url, events_max=100) as new:
            new.emit_batch(range(10))
            new.flush()
        broker.restart(signal.SIGTERM)
        old.emit(10)
        old.flush(timeout=60)
        assert values(old.poll()) == list(range(11))


@pytest.mark.long
@pytest.mark.parametrize("server", [Redis, Nats])
def test_a_reader_writes_nothing_and_fetches_little(server, node, tmp_path):
    with server(tmp_path) as broker, node.bus("read", broker.url, shards=2) as writer:
        writer.emit_batch([{"n": n, "body": "x" * 200_000} for n in range(40)], key="k")
        writer.flush(timeout=60)
        with node.bus("read", broker.reader_url()) as reader:
            before, cursor = broker.bytes_sent(), None
            for number in range(40):
                page = reader.poll(cursor, limit=1, filter={"n": {"$gte": 0}})
                assert [value["n"] for value in values(page)] == [number]
                cursor = page.cursor
            assert len(reader.poll().events) < 40  # it stops at its limit of bytes
            assert broker.bytes_sent() - before < 2 * 40 * 200_000

            def is_quiet():
                sent = broker.bytes_sent()
                with contextlib.suppress(aspen.DeadlineExceeded):
                    subscription.next(timeout=2)
                return broker.bytes_sent() - sent < broker.idle_bytes_max

            with reader.subscribe(cursor) as subscription, aspen.open(tmp_path / "other") as other:
                eventually(is_quiet)
                with other.bus("read", broker.url) as remote:
                    remote.emit("wake")
                    assert subscription.next(timeout=60).value == "wake"
        with pytest.raises(aspen.PermissionDenied), node.bus("read", broker.reader_url()) as refused:
            refused.emit(1)


@pytest.mark.long
def test_tls_works_or_is_named(node, tmp_path):
    subject = "-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost"
    make = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem"
    subprocess.run([*make.split(), *subject], cwd=tmp_path, check=True, capture_output=True)
    with Nats(tmp_path, "tls {cert_file: cert.pem, key_file: key.pem}") as nats:
        with pytest.raises(aspen.Unavailable, match="TLS handshake"):
            node.bus("secure", nats.url)
        for host, trusted in (("localhost", True), ("127.0.0.1", False)):
            command = [ASPEN, "bus", "emit", "secure", "1", "--url", f"tls://{host}:{nats.port}"]
            environment = {**os.environ, "SSL_CERT_FILE": str(tmp_path / "cert.pem")}
            assert (subprocess.run(command, env=environment, capture_output=True).returncode == 0) == trusted
    with Redis(tmp_path, tls=True) as redis, pytest.raises(aspen.Unavailable, match="TLS to Redis"):
        node.bus("secure", redis.url)


def test_tickets_apply_to_a_bus_on_event_logs(back_ends):
    with aspen.connect(back_ends("log").ticket) as admin:
        with admin.bus("app/b", "log://", shards=2) as bus:
            bus.emit(1)
        with aspen.connect(admin.ticket(allow=["log-read:app/"])) as reader:
            with pytest.raises(aspen.PermissionDenied):
                reader.bus("other", "log://")
            bus = reader.bus("app/b", "log://")
            assert [event.value for event in bus.poll()] == [1]
            bus.emit(2)
            with pytest.raises(aspen.PermissionDenied, match="log-write"):
                bus.flush()


@pytest.mark.parametrize("kind", ["log", "redis"])
def test_command(kind, back_ends, tmp_path):
    back_end = back_ends(kind)
    environment = {**os.environ, "ASPEN_TICKET": back_end.ticket, "ASPEN_BUS_URL": back_end.url}

    def run(*words, lines=""):
        return subprocess.run([ASPEN, "bus", *words], input=lines, env=environment, text=True, capture_output=True)

    emit = "emit", "cli", "--nonce-file", tmp_path / "nonce", "--sequence", "1"
    failed = run(*emit, lines='\ufeff{"n": 1}\r\n\r\n{"n": 2}\r\n{n: 3}\r\n')
    assert failed.returncode != 0 and "line 4 is not JSON" in failed.stderr
    assert run(*emit, lines='{"n": 1}\n{"n": 2}\n{"n": 3}').stdout == "stored 1, duplicates 2\n"
    first = run("read", "cli", "--filter", '{"n": {"$ne": 1}}', "--count", "1")
    assert json.loads(first.stdout) == {"n": 2}
    rest = run("read", "cli", "--cursor", first.stderr.split()[-1], "--follow", "--count", "1", "-o", "json")
    assert json.loads(rest.stdout).items() >= {"event": {"n": 3}, "offset": 2}.items()
    misplaced = run("read", "cli", f"redis://:{PASSWORD}@127.0.0.1").stderr
    assert "unexpected argument `redis://<hidden>@127.0.0.1`" in misplaced
