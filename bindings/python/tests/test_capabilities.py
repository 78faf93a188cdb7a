"""Capabilities and predicates, the tags that a ticket fixes, and subnets."""

import asyncio
import time
from contextlib import ExitStack

import aspen
import pytest
from aspen import aio
from support import WAIT, Counter, error_code, rows, wait_until


@pytest.fixture
def member(tmp_path):
    with aspen.found(tmp_path / "member", "127.0.0.1:0") as node:
        yield node


@pytest.fixture
def connect(member):
    with ExitStack() as stack:
        yield lambda ticket=None, **options: stack.enter_context(aspen.connect(ticket or member.ticket(), **options))


def ids(peers):
    return {peer.id for peer in peers}


def test_predicate_fixtures(tmp_path):
    facts = {name: rows("predicate", name) for name in ("tags", "capabilities")}
    with aspen.open(tmp_path / "node", **facts) as node:
        for row in rows("predicate", "valid"):
            verdict = aspen.PeerVerdict(node.id, not row["reason"], row["reason"])
            assert node.mesh.explain(where=row["where"]) == [verdict]
            assert len(node.mesh.find(where=row["where"])) == (not row["reason"])
        for row in rows("predicate", "invalid"):
            with pytest.raises(aspen.AspenError, match=f"position {row['position']}:") as raised:
                node.mesh.find(where=row["where"])
            assert raised.value.code == row["error"]


def test_capabilities_change_and_keep_their_types(node):
    assert node.mesh.best(where="cpus >= 1 and memory_gib > 0 and os == linux").id == node.id
    node.mesh.set_capabilities({"gpu": {"count": 2}, "load": 0.5, "models": ["a"], "spot": True, "cpus": None})
    found = node.mesh.best(where="gpu", cached=True).capabilities
    assert [found.get(name) for name in ("gpu.count", "load", "models", "spot", "cpus")] == [2, 0.5, ["a"], True, None]
    assert error_code(node.mesh.set_capabilities, {"gpu": None, "load": "high"}) == "INVALID_ARGUMENT"
    assert node.mesh.best(where="not gpu") is None
    with pytest.raises(TypeError, match="wher"):
        node.mesh.find(wher="gpu")


def test_changes_beyond_the_burst_wait_and_merge(tmp_path):
    async def change():
        async with await aio.open(tmp_path / "node") as node:
            started = time.monotonic()
            await asyncio.gather(*(node.mesh.set_capabilities({"n": n, f"c{n}": True}) for n in range(100)))
            assert time.monotonic() - started >= 0.45
            assert await node.mesh.find(where="n == 99 and c0 and c50")

    asyncio.run(change())


def test_scopes_and_ranking(member, connect):
    busy = connect(tags=["tenant=a", "region=eu"], capabilities={"gpu": True, "load": 1})
    idle = connect(tags=["tenant=b", "region=eu"], capabilities={"gpu": True, "load": 0.1})
    shared = connect(tags=["region=us"], capabilities={"gpu": True, "load": 1})
    asker = connect()
    assert ids(asker.mesh.find(where="gpu", tenant="a")) == {busy.id, shared.id}
    assert ids(asker.mesh.find(where="gpu", tenant="a", region="eu")) == {busy.id}
    best = asker.mesh.best(where="gpu", region="eu")
    assert best.id == idle.id
    with asker.mesh.watch() as watch:
        idle.mesh.set_capabilities({"gpu": False})
        wait_until(lambda: watch.next(WAIT).capabilities.get("gpu") is False)
    assert asker.mesh.best(where="gpu", region="eu").id == busy.id


def test_a_predicate_chooses_providers_and_hosts(member, connect):
    small, large = (connect(capabilities={"memory_gib": size}) for size in (4, 64))
    for node in (small, large):
        node.serve("who", {"id": lambda _, id=node.id: id})
        node.daemons.register("counter", Counter)
    assert {member.call("who.id", where="memory_gib >= 16") for _ in range(4)} == {large.id}
    with pytest.raises(aspen.AspenError, match="memory_gib is (4|64)"):
        member.call("who.id", where="memory_gib > 64", timeout=0.2)
    assert error_code(lambda: member.call("who.id", where="memory_gib >")) == "INVALID_ARGUMENT"

    daemon = member.daemons.spawn("counter", "visits", where="memory_gib < 16")
    assert daemon.info().host == small.id
    with pytest.raises(aspen.NotFound, match="memory_gib is 64"):
        daemon.migrate()
    group = member.daemons.replica_group("counter", "group", 2, where="memory_gib >= 16")
    parent = member.daemons.supervise("parent", [aspen.Child("counter", "a", where="memory_gib >= 16")])
    assert {one.host for one in [*group.members(), *parent.members()]} == {large.id}


def test_a_policy_follows_a_change_of_capabilities(member, connect):
    member.set_channel_policy("work", publish_where="boss", subscribe_where="load < 0.5")
    worker = connect(capabilities={"load": 0})
    with pytest.raises(aspen.PermissionDenied, match="boss is not set"):
        member.publish("work", b"")
    member.mesh.set_capabilities({"boss": True})
    with worker.subscribe("work") as work:
        member.publish("work", b"first")
        assert work.next(WAIT).data == b"first"
        worker.mesh.set_capabilities({"load": 0.9})
        assert member.publish_report("work", b"second").delivered == 0
    assert error_code(worker.subscribe, "work") == "PERMISSION_DENIED"
    with pytest.raises(aspen.InvalidArgument, match="subscribe_where.*position 7"):
        member.set_channel_policy("work", subscribe_where="load <")


def test_a_ticket_fixes_tags(member, connect):
    ticket = member.ticket(tags=["role=*", "+tenant=a", "gpu"])
    assert aspen.inspect_ticket(ticket).tags == ("+tenant=a", "gpu", "role=*")
    holder = connect(ticket, tags=["role=db"])
    assert member.mesh.best(["role=db"]).tags == ["role=db", "tenant=a"]
    with pytest.raises(aspen.PermissionDenied, match="tenant=b"):
        connect(ticket, tags=["tenant=b"])
    assert error_code(lambda: holder.ticket(tags=["admin"])) == "PERMISSION_DENIED"
    assert aspen.inspect_ticket(holder.ticket(60)).tags == ("+tenant=a", "gpu", "role=*")
    assert aspen.inspect_ticket(holder.ticket(tags=[], allow=["call"])).tags == ("+tenant=a",)
    assert error_code(lambda: connect(member.ticket(tags=[]), tags=["gpu"])) == "PERMISSION_DENIED"
    assert error_code(lambda: member.ticket(tags=["a*b"])) == "INVALID_ARGUMENT"


def test_a_ticket_fixes_the_tags_of_job_workers(member, connect):
    holder = connect(member.ticket(tags=["+tenant=a", "gpu"]))
    assert error_code(lambda: holder.jobs.worker("echo", str, tags=["tenant=b"])) == "PERMISSION_DENIED"
    with holder.jobs.worker("echo", lambda payload: payload, tags=["gpu"]):
        assert member.jobs.submit("echo", 7, tags=["tenant=a", "gpu"]).result(WAIT) == 7


def test_visibility_confines_messages_to_subnets(member, connect):
    rules = ["region=eu:1", "region=us:2", "site=a:*.1", "site=b:*.2"]
    member.mesh.set_subnet_rules(rules)
    assert member.mesh.subnet_rules() == rules
    places = {"eu": ["region=eu"], "eu-a": ["region=eu", "site=a"], "eu-b": ["region=eu", "site=b"]}
    nodes = {name: connect(tags=tags) for name, tags in (places | {"us-a": ["region=us", "site=a"]}).items()}
    assert member.mesh.subnets()[nodes["us-a"].id] == "2.1.0.0"
    member.set_channel_policy("local", visibility="subnet_local")
    member.set_channel_policy("up", visibility="parent_visible")
    member.set_channel_policy("abroad", visibility="exported", export_to=["2"])
    assert [(one.visibility, one.export_to) for one in member.channel_policies()][0] == ("exported", ["2"])
    subscriptions = {name: node.subscribe(">") for name, node in nodes.items()}
    publisher = connect(tags=places["eu-a"])
    for channel in ("local", "up", "abroad", "end"):
        publisher.publish(channel, b"")
    heard = {name: list(iter(lambda one=one: one.next(WAIT).channel, "end")) for name, one in subscriptions.items()}
    assert heard == {"eu": ["up"], "eu-a": ["local", "up", "abroad"], "eu-b": [], "us-a": ["abroad"]}
    for bad in ("a", ":1", "a:0", "a:256", "a:1.2.3.4.5", "a:*", "a:1.", "1"):
        assert error_code(member.mesh.set_subnet_rules, [bad]) == "INVALID_ARGUMENT", bad
    assert error_code(connect(member.ticket(allow=["publish"])).mesh.set_subnet_rules, []) == "PERMISSION_DENIED"
    for options in ({"visibility": "exported"}, {"export_to": ["1"]}, {"visibility": "subnet_local", "retain": 1}):
        assert error_code(member.set_channel_policy, "a", **options) == "INVALID_ARGUMENT"
