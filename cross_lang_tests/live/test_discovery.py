"""mDNS, the DHT and port mapping against independent implementations (`scripts/setup --long`), in namespaces."""

import base64
import json
import os
import re
import sys

import pytest
from conftest import SOURCES, command
from discovery_support import ASPEN, COUNTERPARTS, HOSTS, Home, eventually, read_json, stop
from network import command as run

pytestmark = [pytest.mark.long, pytest.mark.skipif(os.geteuid() != 0, reason="network namespaces need root")]

DHT = "11.0.0.2:6881"
SOURCE_FLAGS = {"mdns": ["--mdns"], "dht": ["--dht-bootstrap", DHT]}


@pytest.fixture
def home(tmp_path):
    network = Home(tmp_path)
    try:
        network.up()
        yield network
    finally:
        network.down()


def start_dht(home):
    dht = home.start("outside", "node", SOURCES / "dht_peer.cjs", COUNTERPARTS)
    read_json(dht)
    return dht


def start_zeroconf(home, host, *words):
    program = [sys.executable, SOURCES / "zeroconf_peer.py", home.addresses[host], *words]
    return home.start(host, "env", f"PYTHONPATH={COUNTERPARTS}/python", *program)


def found(home, *flags):
    """Returns the founder and its ready line."""
    founder = home.member("a", "--bootstrap", *flags)
    ready = read_json(founder)
    home.aspen("d", ready["ticket"], "kv", "put", "k", "v")
    return founder, ready


def restart_elsewhere(home, member, *flags):
    stop(member)
    home.move("a", 21)
    member = home.member("a", *flags)
    return member, read_json(member)


def is_lost(home, ticket, *flags):
    return home.try_aspen("d", ticket, "kv", "get", "k", "--timeout", "2s", *flags).returncode == 1


@pytest.mark.parametrize("source", SOURCE_FLAGS)
@pytest.mark.parametrize("numbers", [(21, 22, 23), (12, 13, 11)], ids=["new", "rotated"])
def test_a_cluster_whose_members_all_moved_forms_again(home, source, numbers):
    flags = SOURCE_FLAGS[source]
    if source == "dht":
        start_dht(home)
    founder, ready = found(home, *flags)
    ticket, members = ready["ticket"], [founder]
    for host in "bc":
        members.append(home.member(host, "--join", ticket, *flags))
        read_json(members[-1])
    for member in members:
        member.kill()
        member.wait()
    for host, number in zip("abc", numbers, strict=True):
        home.move(host, number)
    members = [home.member(host, *flags) for host in "abc"]
    fresh = [read_json(member) for member in members]
    if 11 not in numbers:  # otherwise the member at the founder's old address leads to the others
        assert is_lost(home, ticket)
    assert home.aspen("d", ticket, "kv", "get", "k", *flags) == "v"

    def recorded():
        status = json.loads(home.aspen("d", fresh[0]["ticket"], "status", "-o", "json"))
        return {row["node_id"]: row["address"] for row in status["members"]}

    eventually(lambda: recorded() == {one["node_id"]: one["listen"] for one in fresh})

    # The ticket names only the founder. In the DHT, the member that published last is the one that strangers find.
    stop(*members[:2])
    read_json(home.member("b", *flags))
    home.aspen("d", ticket, "kv", "put", "k", "without the founder", *flags)
    assert [home.packets(host, "strays") for host in HOSTS] == [0] * 4


@pytest.mark.parametrize("source", SOURCE_FLAGS)
@pytest.mark.parametrize("language", ["python", "node", "go"])
def test_every_language_finds_a_moved_member(home, source, language):
    if source == "dht":
        start_dht(home)
    member, ready = found(home)
    restart_elsewhere(home, member, *SOURCE_FLAGS[source])
    program = [*command(language, "seeker"), *SOURCE_FLAGS[source][1:]]
    assert run(*home.inside("d", "env", f"ASPEN_TICKET={ready['ticket']}", *program)) == "v\n"


def test_by_default_nothing_is_announced(home):
    found(home)
    assert [home.packets(host, counter) for host in "ad" for counter in ("strays", "multicast")] == [0] * 4


def test_a_running_member_is_found_after_its_host_changed_address(home):
    listen = ["--listen", "0.0.0.0:7000", "--advertise", "192.168.50.11:7000"]
    ticket = read_json(home.start("a", ASPEN, "node", "--dir", home.folder / "a", "--bootstrap", "--mdns", *listen))
    home.move("a", 21)
    home.aspen("d", ticket["ticket"], "kv", "put", "k", "v", "--mdns")


def test_zeroconf_reads_an_announcement_and_passes_it_on(home):
    member, first = found(home)
    member, _ = restart_elsewhere(home, member, "--mdns")
    browser = start_zeroconf(home, "b", "browse")
    seen = read_json(browser)
    assert seen["address"] == "192.168.50.21:7000"
    assert first["node_id"] not in json.dumps(seen)
    stop(member)
    assert read_json(browser) == {"removed": seen["name"]}

    read_json(home.member("a"))
    assert is_lost(home, first["ticket"], "--mdns")
    read_json(start_zeroconf(home, "c", "publish", json.dumps(seen["text"])))
    assert home.aspen("d", first["ticket"], "kv", "get", "k", "--mdns") == "v"


@pytest.mark.parametrize("fault", ["forged", "oversized"])
def test_a_bad_announcement_is_dropped_and_counted(home, fault):
    _, ready = found(home, "--mdns")
    text = read_json(start_zeroconf(home, "b", "browse"))["text"]

    def counters():
        metrics = home.aspen("d", ready["ticket"], "metrics")
        return {name: int(value) for name, value in re.findall(r"(?m)^aspen_discovery_(\w+)\S* (\d+)$", metrics)}

    assert counters()["announcements_refused_total"] == 0
    if fault == "forged":
        text["a0"] = text["a0"][::-1]
    else:
        text |= {f"a{number}": "a" * 240 for number in range(5)}
    read_json(start_zeroconf(home, "c", "publish", json.dumps(text)))
    eventually(lambda: counters()["announcements_refused_total"] > 0)
    assert counters()["hints"] == counters()["dials_total"] == 0


def test_the_dht_gets_a_members_item_also_if_it_starts_late(home):
    _, ready = found(home, *SOURCE_FLAGS["dht"])
    dht = start_dht(home)
    key = base64.b32decode(ready["node_id"].upper() + "====").hex()
    eventually(lambda: read_json(dht) == {"key": key}, 90)


def start_miniupnpd(home, protocol):
    settings = {
        "ext_ifname": "wan",
        "listening_ip": "lan",
        "enable_upnp": "yes" if protocol == "upnp" else "no",
        "enable_natpmp": "yes" if protocol == "nat-pmp" else "no",
        "secure_mode": "yes",
        "uuid": "00000000-0000-4000-8000-000000000001",
        "upnp_table_name": "filter",
        "upnp_nat_table_name": "filter",
        "minissdpdsocket": home.folder / "none",
    }
    config = home.folder / "miniupnpd.conf"
    config.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    program = COUNTERPARTS / "miniupnpd/usr/sbin/miniupnpd"
    router = home.start("router", program, "-d", "-f", config, "-P", home.folder / "miniupnpd.pid")
    port = ":1900" if protocol == "upnp" else ":5351"
    eventually(lambda: port in run(*home.inside("router", "ss", "-lun")))
    return router


def mappings(home):
    return run(*home.inside("router", "nft", "list", "chain", "inet", "filter", "prerouting_miniupnpd")).count("dnat")


@pytest.mark.parametrize("protocol", ["upnp", "nat-pmp"])
def test_a_port_is_mapped_advertised_renewed_and_removed(home, protocol):
    router = start_miniupnpd(home, protocol)
    member, ready = found(home, "--port-mapping")
    ticket = ready["ticket"]
    assert home.aspen("outside", ticket, "kv", "get", "k") == "v"
    assert "11.0.0.1:7000" in home.aspen("outside", ticket, "peers", "-o", "json")

    # The same port on another host gets another one outside.
    second = home.member("b", "--bootstrap", "--port-mapping")
    home.aspen("outside", read_json(second)["ticket"], "kv", "put", "k", "of another cluster")
    assert mappings(home) == 2
    stop(second)

    nat = json.loads(home.aspen("d", ticket, "nat", "--port-mapping", "-o", "json"))
    assert nat["port_mapping"] == protocol and nat["mapped_address"].startswith("11.0.0.1:")
    assert mappings(home) == 1

    stop(router)
    home.reset_router()
    start_miniupnpd(home, protocol)
    eventually(lambda: mappings(home) == 1, 60)
    assert home.aspen("outside", ticket, "kv", "get", "k") == "v"
    stop(member)
    assert mappings(home) == 0
    assert home.packets("a", "strays") == 0


def test_one_ticket_reaches_every_member_behind_the_router(home):
    start_miniupnpd(home, "nat-pmp")
    _, ready = found(home, "--port-mapping")
    read_json(home.member("b", "--join", ready["ticket"], "--port-mapping"))
    ticket = read_json(home.member("c", "--join", ready["ticket"], "--port-mapping"))["ticket"]
    home.aspen("outside", ticket, "kv", "put", "k", "at the leader, which did not make the ticket")


def test_a_router_that_maps_nothing_is_reported(home):
    _, ready = found(home, "--port-mapping")
    nat = json.loads(home.aspen("d", ready["ticket"], "nat", "--port-mapping", "-o", "json"))
    assert nat["port_mapping"].startswith("failed: the router 192.168.50.1 maps no port")
    assert home.try_aspen("outside", ready["ticket"], "kv", "get", "k", "--timeout", "2s").returncode == 1


def start_peer(home, host, *words):
    peer = home.start(host, sys.executable, SOURCES / "lan_peer.py", *words)
    assert read_json(peer) == "ready"
    return peer


def test_upnp_maps_at_the_connected_service(home):
    router = start_peer(home, "router", "router")
    home.member("a", "--bootstrap", "--port-mapping")
    assert read_json(router) == "/1"


def test_a_member_probes_before_it_announces_itself(home):
    listener = start_peer(home, "b", "mdns", home.addresses["b"])
    home.member("a", "--bootstrap", "--mdns")
    packets = (packet for packet in iter(lambda: read_json(listener), None) if packet != "query")
    assert [next(packets) for _ in range(5)] == ["probe"] * 3 + ["response"] * 2


def test_a_member_serves_while_its_old_dht_session_waits_for_a_name(home, tmp_path):
    listener = start_peer(home, "b", "mdns", home.addresses["b"])
    start_peer(home, "a", "silent-dns")
    (tmp_path / "resolv.conf").write_text("nameserver 127.0.0.1\noptions timeout:30 attempts:5\n")
    private = "unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"'
    node = "node", "--dir", tmp_path / "a", "--listen", "0.0.0.0:7000", "--advertise", "192.168.50.11:7000"
    flags = "--bootstrap", "--mdns", "--dht-bootstrap", "dht.test:6881"
    ready = read_json(home.start("a", *private, tmp_path / "resolv.conf", ASPEN, *node, *flags))
    eventually(lambda: read_json(listener) == "response")
    home.ip("a", "address add 192.168.50.99/24 dev eth0")
    eventually(lambda: read_json(listener) == "probe", 60)  # it has replaced the session
    home.aspen("d", ready["ticket"], "kv", "put", "k", "v")
