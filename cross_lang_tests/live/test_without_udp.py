"""Nodes whose UDP is dropped use a cluster over WebSocket: directly, through nginx and through tinyproxy."""

import json
import runpy
import sys
from base64 import b32encode
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
from conftest import PYTHON, ROOT
from running.demo_support import ASPEN
from discovery_support import eventually
from office_support import MEMBERS, Layout, Offices

LAYOUTS = {
    "member": Layout(),
    "relay": Layout(("relay",)),
    "one_of_three_urls": Layout(("m2", "m1", "m3")),
    "nginx": Layout(nginx=True),
    "nginx_to_relay": Layout(("relay",), nginx=True),
    "balancer": Layout(MEMBERS, nginx=True),
    "proxy": Layout(proxy=True),
    "proxy_to_relay": Layout(("relay",), proxy=True),
    "proxy_to_nginx": Layout(nginx=True, proxy=True),
}
SAMPLE = "proxy_to_nginx"
long = pytest.mark.long


@contextmanager
def started(tmp_path_factory, layout):
    with Offices(tmp_path_factory.mktemp(layout), LAYOUTS[layout]) as made:
        made.start_cluster()
        yield made


@contextmanager
def load(world):
    """Runs in both directions. Yields a function that waits until every kind of operation has made progress."""
    ends = {"office": "server", "server": "office"}

    def counts():
        return [count for host in ends for count in world.ask(host, "load_counts")]

    def progress():
        before = counts()
        eventually(lambda: all(now >= then + 3 for now, then in zip(counts(), before, strict=True)), 90)

    world.ask("office", "host_daemon", "load")
    for host, other in ends.items():
        world.ask(host, "start_load", other)
    progress()
    yield progress
    progress()
    reports = {other: world.ask(host, "stop_load") for host, other in ends.items()}
    errors = [error for report in reports.values() for error in report["errors"]]
    print(f"acknowledged: {sum(counts())}, failed: {errors}")
    assert [one for host, report in reports.items() for one in world.ask(host, "lost", report)] == []
    totals = [total for report in reports.values() for _, total in report["daemon"]]
    final = int(world.ask("server", "call_daemon", "load", "0"))
    assert len(set(totals)) == len(totals) <= final <= len(totals) + len(errors)


class TestEveryLayout:
    @pytest.fixture(scope="class", params=[one if one == SAMPLE else pytest.param(one, marks=long) for one in LAYOUTS])
    @staticmethod
    def world(request, tmp_path_factory):
        with started(tmp_path_factory, request.param) as made:
            made.start_peers(["server", "office", "branch"])
            yield made

    def test_keys_and_locks(self, world):
        assert world.ask("office", "put", "key", "value") == "value"
        for holder, other in ("office", "server"), ("server", "office"):
            assert world.ask(holder, "try_lock", "report")
            assert not world.ask(other, "try_lock", "report")
            world.ask(holder, "unlock")

    @pytest.mark.parametrize(("near", "far"), [("office", "server"), ("server", "office"), ("office", "branch")])
    def test_calls_channels_and_blobs(self, world, near, far):
        assert world.ask(near, "call", far, 500_000) == 500_000
        world.ask(near, "publish", far, f"from {near}")
        assert world.ask(far, "receive") == f"from {near}"
        digest, checksum = world.ask(near, "put_blob", 3_000_000)
        assert world.ask(far, "blob_checksum", digest) == checksum

    def test_hosting_a_daemon(self, world):
        world.ask("office", "host_daemon", "visits")
        assert [world.ask(host, "call_daemon", "visits", "2") for host in ("server", "branch")] == ["2", "4"]

    def test_ping_peers_and_doctor_show_the_path(self, world):
        def said(*words):
            return world.output("office", ASPEN, *words)

        ping = said("ping", world.ids["server"], "--count", "1")
        assert "relayed by" in ping and ping.endswith(f"over tcp to {world.url}")
        assert f"tcp to {world.url}" in said("ping", world.ids[world.layout.gateways[0]], "--count", "1")
        peers = json.loads(said("peers", "-o", "json"))["peers"]
        tunnelled = [peer for peer in peers if peer["path"] == "tcp"]
        assert tunnelled and all(world.url in peer["addresses"] for peer in tunnelled)
        assert "direct" not in [peer["path"] for peer in peers if peer["node_id"] != world.ids["office"]]
        assert f"over tcp to {world.url}" in said("doctor")

    def test_the_listener_is_off_by_default(self, world):
        assert {host for host in world.ids if world.listens_on_tcp(host)} == set(world.layout.gateways)

    @long
    def test_blocking_and_opening_udp_under_load_loses_nothing(self, world):
        with load(world) as progress:
            for udp in "accept", "drop", "accept", "reject":
                world.firewall(udp)
                for other in *MEMBERS, "server":
                    world.wait_for_path("office", other, *(["direct"] if udp == "accept" else ["tcp", "relayed"]))
                progress()


@long
def test_a_node_that_began_on_udp_falls_back_and_returns(tmp_path_factory):
    """The host's own firewall makes sending fail, instead of losing the packets."""
    with started(tmp_path_factory, "member") as world:
        world.firewall("accept")
        world.start_peers(["server", "office"])
        world.wait_for_path("office", "server", "direct")
        with load(world) as progress:
            world.filter("office", "output", "ip protocol udp drop;")
            world.wait_for_path("office", "m2", "tcp")
            progress()
            world.filter("office", "output", "")
            for other in "m2", "server":
                world.wait_for_path("office", other, "direct")


@long
def test_restarting_the_balancer_and_killing_the_gateway_in_use_loses_nothing(tmp_path_factory):
    with started(tmp_path_factory, "balancer") as world:
        world.start_peers(["server", "office"])
        with load(world) as progress:
            world.start_nginx()
            progress()
            world.kill(next(one for one in MEMBERS if world.ping("office", one)["path"] == "tcp"))


@long
@pytest.mark.parametrize("layout", ["member", "relay", "balancer", "proxy_to_nginx"])
def test_a_member_joins_leads_and_restarts_without_udp(tmp_path_factory, layout):
    with started(tmp_path_factory, layout) as world:
        as_member = "--ticket", world.member_ticket
        ticket = world.output("m1", ASPEN, "ticket", "create", "--role", "member", *as_member)
        for flags in ["--join", ticket], []:
            world.start_member("office", *flags)
            eventually(lambda: world.aspen("m1", "member", "lead", world.ids["office"], *as_member).returncode == 0)
            world.output("server", ASPEN, "kv", "put", "key", str(len(flags)))
            assert world.output("branch", ASPEN, "kv", "get", "key") == str(len(flags))
            world.kill("office")


@long
@pytest.mark.parametrize("layout", ["member", "relay"])
def test_tickets_carry_the_url_and_work_with_the_last_release(tmp_path_factory, layout):
    old = str(runpy.run_path(str(ROOT / "scripts/upgrade_test"))["build_release"]("3eb62b6"))
    with started(tmp_path_factory, layout) as world:
        tickets = [world.environment["ASPEN_TICKET"], world.output("office", ASPEN, "ticket", "create")]
        tickets.append(world.start_member("server", "--join", world.member_ticket))
        for ticket in tickets:
            assert world.url in world.addresses(ticket)
            world.output("office", ASPEN, "kv", "put", "key", ticket[-8:], "--ticket", ticket)
            assert world.output("web", old, "kv", "get", "key", "--ticket", ticket) == ticket[-8:]
        gateway = world.ids[world.layout.gateways[0]]
        assert "direct" in world.output("web", old, "ping", gateway, "--count", "1")


WRITE_UNTIL_TOLD = """
import aspen, time
with aspen.connect() as node:
    time.sleep(5)  # in which it asks for the URLs
    node.kv.put("ready", "1")
    while node.kv.get("replaced", timeout=60) is None:
        time.sleep(0.1)
    node.kv.put("followed", "1")
"""


@long
def test_a_ticket_file_and_a_client_of_the_store_learn_a_new_url(tmp_path_factory):
    with started(tmp_path_factory, "member") as world:
        file, address = world.directory / "ticket", f"{world.ip['web']}:8000"
        world.start_member("server", "--join", world.member_ticket, "--ticket-file", str(file))
        world.start_member("web", "--join", world.member_ticket, "--listen-tcp", address)
        eventually(lambda: f"ws://{address}" in world.addresses(file.read_text().strip()))
        world.start("office", str(PYTHON), "-c", WRITE_UNTIL_TOLD)
        eventually(lambda: "ready" in world.output("m1", ASPEN, "kv", "list"))
        world.target = ("web", 8000)
        world.firewall()
        world.output("m1", ASPEN, "kv", "put", "replaced", "1")
        eventually(lambda: "followed" in world.output("m1", ASPEN, "kv", "list"))


GREET = """
import sys, urllib.request, websockets.sync.client
with websockets.sync.client.connect(sys.argv[1]) as socket:
    print(socket.recv(30).hex(), socket.ping().wait(30))
print(socket.close_code, urllib.request.urlopen(sys.argv[1].replace("ws", "http", 1)).status)
"""


@long
@pytest.mark.parametrize("layout", ["member", "nginx"])
def test_a_websocket_library_gets_the_greeting_and_a_health_check_passes(tmp_path_factory, layout):
    with started(tmp_path_factory, layout) as world:
        text, *rest = world.output("office", sys.executable, "-c", GREET, world.url).split()
        greeting = bytes.fromhex(text)
        assert (greeting[:7], b32encode(greeting[7:]).decode().lower().rstrip("=")) == (b"aspen/1", world.ids["m2"])
        assert rest == ["True", "1000", "200"]


@long
class TestErrorsNameTheCause:
    @pytest.fixture(scope="class")
    @staticmethod
    def world(tmp_path_factory):
        with started(tmp_path_factory, "proxy_to_nginx") as made:
            yield made

    def expect(self, world, cause, reason, **variables):
        clients = [
            [ASPEN, "kv", "put", "key", "value"],
            [ASPEN, "kv", "get", "key", "--timeout", "3s"],  # before the dial gives up
            [ASPEN, "doctor"],
            [ASPEN, "peers"],
            [PYTHON, "-c", "import aspen; aspen.connect(timeout=3).kv.get('key', timeout=3)"],
        ]
        with ThreadPoolExecutor(len(clients)) as pool:
            runs = list(pool.map(lambda words: world.run("office", *words, **variables), clients))
        for done in runs:
            assert done.returncode != 0 and cause in done.stdout + done.stderr, done.stderr
            assert "sesame" not in done.stdout + done.stderr
        for done in runs[:2]:
            assert f"reason   {reason}" in done.stderr and "majority" not in done.stderr, done.stderr

    def test_an_untrusted_certificate(self, world):
        world.start_nginx()
        self.expect(world, "is not from a trusted authority", "certificate", SSL_CERT_FILE="")

    def test_the_certificate_of_another_host(self, world):
        trusted = world.certificate("server")
        world.start_nginx(name="server")
        self.expect(world, "is for another host", "certificate", SSL_CERT_FILE=trusted)

    def test_a_missing_password(self, world):
        self.expect(world, "407 Proxy Authentication Required", "credentials", HTTPS_PROXY=world.proxy_url(""))

    def test_a_wrong_password(self, world):
        self.expect(world, "user:password@", "credentials", HTTPS_PROXY=world.proxy_url("ada:close.sesame@"))

    def test_nothing_behind_nginx(self, world):
        world.start_nginx(port=7081)
        self.expect(world, "502 Bad Gateway", "proxy")

    def test_a_proxy_that_drops_the_upgrade(self, world):
        world.start_nginx(headers="")
        self.expect(world, "must pass on the Upgrade", "proxy")
