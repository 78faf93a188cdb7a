"""Pings, the NAT status, and calls through a relay."""

import socket

import aspen
import pytest


def test_an_embedded_node_reaches_only_itself(node):
    ping = node.mesh.ping(node.id)
    assert (ping.node, ping.path, ping.address, ping.relays) == (node.id, "local", None, [])
    assert node.mesh.nat().nat == "unknown"
    with pytest.raises(aspen.InvalidArgument):
        node.mesh.ping("nobody")
    with pytest.raises(aspen.Unavailable):
        node.mesh.ping("a" * 51 + "q")


def test_nodes_that_cannot_dial_each_other_use_the_relay(tmp_path):
    mute = socket.socket(type=socket.SOCK_DGRAM)
    with mute, aspen.found(tmp_path, listen="127.0.0.1:0", relay=True) as relay:
        mute.bind(("127.0.0.1", 0))
        hidden = {"listen": "127.0.0.1:0", "advertise": f"127.0.0.1:{mute.getsockname()[1]}", "nat": "off"}
        with aspen.connect(relay.ticket(), **hidden) as a, aspen.connect(relay.ticket(), **hidden) as b:
            with b.serve("files", {"size": len}):
                assert a.call("files.size", bytes(100_000)) == 100_000
            ping = a.mesh.ping(b.id)
            assert (ping.path, ping.address, ping.relays) == ("relayed", None, [relay.id])
            assert ping.round_trip > 0
            assert a.mesh.ping(relay.id).address == relay.address
            status = a.mesh.nat()
            assert (status.nat, status.manual, status.relays) == ("open", False, [relay.id])
            assert status.relayed_connections == 1
            assert relay.mesh.nat().forwarded_bytes > 100_000


def test_a_member_that_udp_does_not_reach_is_reached_over_tcp(tmp_path):
    with socket.socket(type=socket.SOCK_DGRAM) as mute:
        mute.bind(("127.0.0.1", 0))
        hidden = {"listen": "127.0.0.1:0", "advertise": f"127.0.0.1:{mute.getsockname()[1]}"}
        with aspen.found(tmp_path, listen_tcp="127.0.0.1:0", **hidden) as member:
            url = f"wss://{hidden['advertise']}/aspen"
            with aspen.connect(member.ticket(), listen_tcp="127.0.0.1:0", advertise_tcp=url) as client:
                peers = {peer.id: peer for peer in client.mesh.peers()}
                assert url in peers[client.id].addresses
                assert peers[member.id].path in ("tcp", "direct")  # hole punching finds the real port


def test_the_class_can_be_set(tmp_path):
    with aspen.found(tmp_path / "a", listen="127.0.0.1:0", nat="symmetric") as node:
        status = node.mesh.nat()
        assert (status.nat, status.manual, status.local_addresses) == ("symmetric", True, [node.address])
    with pytest.raises(aspen.InvalidArgument, match="open, cone, symmetric or off"):
        aspen.found(tmp_path / "b", listen="127.0.0.1:0", nat="strict")
