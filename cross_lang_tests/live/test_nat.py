"""Nodes behind real nftables NATs, in network namespaces that the tests make."""

import itertools
import json

import pytest
from nat_support import World

CLASSES = ["open", "cone", "symmetric"]
PEERS = {f"{side}_{kind}": kind for side in "ab" for kind in CLASSES}
RELAYS = ["relay1", "relay2"]

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    """A member that does not relay, two storeless relays, and two nodes of each class."""
    hosts = PEERS | dict.fromkeys(["member", *RELAYS], "open") | {"hidden": "symmetric"}
    with World(tmp_path_factory.mktemp("nat"), hosts) as made:
        made.environment["ASPEN_TICKET"] = made.start_member("member", "--bootstrap")
        made.start_peers(RELAYS, relay=True)
        made.start_peers(PEERS)
        yield made


@pytest.mark.parametrize("kind", CLASSES)
def test_classification(world, kind):
    status = world.ask(f"a_{kind}", "nat")
    assert status["nat"] == kind
    assert {address.split(":")[0] for address in status["observed_addresses"]} >= {world.network.public[f"a_{kind}"]}
    assert sorted(status["relays"]) == sorted(world.ids[relay] for relay in RELAYS)
    assert json.loads(world.aspen(f"a_{kind}", "nat", "-o", "json").stdout)["nat"] == kind


@pytest.mark.parametrize(("near", "far"), list(itertools.product(CLASSES, CLASSES)))
def test_every_pair_calls_and_subscribes(world, near, far):
    a, b = f"a_{near}", f"b_{far}"
    assert world.ask(a, "call", b, 200_000) == 200_000
    world.ask(a, "publish", b, f"from {a}")
    assert world.ask(b, "receive") == f"from {a}"
    path = "direct" if "open" in (near, far) or near == far == "cone" else "relayed"
    world.wait_for_path(a, b, path)
    world.wait_for_path(b, a, path)


def test_the_command_shows_the_path(world):
    said = world.aspen("a_symmetric", "ping", world.ids["b_symmetric"][:8], "--count", "2")
    assert [line.split()[3] for line in said.stdout.splitlines()] == ["relayed", "relayed"], said.stderr


def test_a_stream_falls_back_to_a_relay_and_returns(world):
    world.ask("a_cone", "open_stream", "b_cone")
    world.wait_for_path("a_cone", "b_cone", "direct")
    world.network.block(("a_cone", "b_cone"))
    try:
        assert world.ask("a_cone", "read_stream", 100) == list(range(100))
        assert world.ping("a_cone", "b_cone")["path"] == "relayed"
    finally:
        world.network.block()
    world.wait_for_path("a_cone", "b_cone", "direct")
    assert world.ask("a_cone", "read_stream", 50) == list(range(100, 150))


def test_killing_the_relay_in_use_moves_a_stream_to_the_other(world):
    world.ask("a_symmetric", "open_stream", "b_symmetric")
    assert world.ask("a_symmetric", "read_stream", 5) == list(range(5))
    used, other = sorted(RELAYS, key=lambda r: [world.ids[r]] != world.ping("a_symmetric", "b_symmetric")["relays"])
    world.kill(used)
    assert world.ask("a_symmetric", "read_stream", 150) == list(range(5, 155))
    assert world.ping("a_symmetric", "b_symmetric")["relays"] == [world.ids[other]]


def test_the_store_and_daemons_work_through_a_relay(world):
    world.start_member("hidden", "--join", world.environment["ASPEN_TICKET"])
    moved = world.aspen("member", "member", "lead", world.ids["hidden"])
    assert moved.returncode == 0, moved.stderr
    assert world.ask("a_symmetric", "put", "key", "value") == "value"
    assert world.ping("a_symmetric", "hidden")["path"] == "relayed"
    world.ask("b_symmetric", "host_daemon", "visits")
    assert world.ask("a_symmetric", "call_daemon", "visits", "2") == "2"
