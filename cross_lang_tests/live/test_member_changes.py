"""Members are replaced, removed and lost; logs, blobs and programs' groups follow, or are reported."""

import os
import re
import shutil
from pathlib import Path

import aspen
import pytest
from members_support import Members, Sum, until


@pytest.fixture
def members(tmp_path):
    cluster = Members(tmp_path)
    yield cluster
    cluster.stop()


def test_a_sole_member_moves_to_a_new_machine_without_any_wait(members):
    old = members.add()
    with aspen.connect(members.ticket) as node:
        for number in range(4):
            node.event_log(f"log{number}").configure(replicas=1 + 2 * (number % 2))
            node.event_log(f"log{number}").append_many([b"x" * 50_000] * 20)
        blobs = {node.blobs.put(data): data for data in [os.urandom(size) for size in [0, 3 << 20, *[100] * 60]]}
    members.add()
    assert members.json("member", "remove", old.id) == {"node_id": old.id, "was_member": True}
    old.process.wait(30)
    shutil.rmtree(old.directory)
    with aspen.connect(members.ticket) as node:
        assert [len(list(node.event_log(f"log{number}").read())) for number in range(4)] == [20] * 4
        assert {digest: node.blobs.get(digest) for digest in blobs} == blobs
    members.wait_until_healthy()


def test_the_last_copies_on_a_dead_member_are_given_up_only_by_force(members):
    members.add()
    with aspen.connect(members.ticket) as node:
        node.event_log("single").configure(replicas=1)
        digest = node.blobs.put(b"single", 1)
    first = members.all[0]
    members.add(), members.add()
    members.wait_until_healthy()
    first.kill()
    members.wait_for_report("unhealthy", 'log "single"', digest)
    lacking = r'aspen_copies_lacking_object\{.*object="log single"\} 1'
    until(lambda: re.search(lacking, members.run("metrics", "--members").stdout))
    refused = members.run("member", "remove", first.id, "--timeout", "60s")
    assert refused.returncode != 0
    assert all(word in refused.stderr for word in ('log "single"', digest, "--force")), refused.stderr
    assert len(members.json("member", "remove", first.id, "--force")["losses"]) == 2
    members.wait_for_report("unhealthy", 'log "single" has no replica left', f"blob {digest} has no copy left")
    assert members.run("health").returncode == 1
    until(lambda: 'object="log single"} 1' in members.run("metrics", "--members").stdout)
    narrow = members.run("ticket", "create", "--role", "client", "--prefix", "team/").stdout.strip()
    with aspen.connect(narrow) as node:
        health = node.health()
        assert health.state == "unhealthy"
        assert "single" not in str(health.problems) and digest not in str(health.problems)
        for action in (node.event_log("team/a").recover, lambda: node.remove_member(members.all[1].id, force=True)):
            with pytest.raises(aspen.PermissionDenied):
                action()
    with aspen.connect(members.ticket) as node:
        [forced] = [entry for entry in node.admin.audit() if entry.action == "member-remove-force"]
        assert digest in forced.detail
        with pytest.raises(aspen.Corrupt, match="no replica left"):
            node.event_log("single").recover()
        node.event_log("single").delete(timeout=60)
        node.blobs.unpin(digest)
    members.wait_until_healthy()


def test_a_log_that_lost_its_majority_is_recovered_from_the_survivor(members):
    members.add(), members.add(), members.add()
    with aspen.connect(members.ticket) as node:
        log = node.event_log("orders")
        log.configure(replicas=2)
        log.append_many(["a", "b", "c"])
        log.save_cursor("billing", 2)
        before = log.info()
        with pytest.raises(aspen.InvalidArgument, match="not lost"):
            log.recover()
    members.named(before.nodes[0]).kill()
    with aspen.connect(members.ticket) as node:
        with pytest.raises(aspen.InvalidArgument, match='log "orders" would lose its majority'):
            node.remove_member(before.nodes[0])
        assert node.remove_member(before.nodes[0], force=True)
        members.wait_for_report("unhealthy", 'log "orders" has lost its majority')
        log = node.event_log("orders")
        recovery = log.recover(timeout=60)
        assert recovery.end == 3 and "offset 3" in recovery.warning
        log.append("d")
        assert [record.data for record in log.read(cursor="billing")] == [b"c", b"d"]
        members.wait_until_healthy()
        assert (log.info().id, len(log.info().nodes)) == (before.id, 2)


def test_a_sole_replica_that_lost_its_journal_is_recovered_from_its_pages(members):
    first = members.add()
    with aspen.connect(members.ticket) as node:
        node.event_log("single").configure(replicas=1)
        node.event_log("single").append_many([b"x" * 10_000] * 5)
    members.add(), members.add()
    first.process.terminate()
    first.process.wait(30)
    for part in ("journal", "state"):
        shutil.rmtree(f"{first.directory}/{part}")
    first.start(["--join", members.ticket])
    members.wait_for_report("unhealthy", 'log "single"')
    until(lambda: members.run("log", "recover", "single").returncode == 0)
    with aspen.connect(members.ticket) as node:
        assert len(list(node.event_log("single").read())) == 5
    members.wait_until_healthy()


def test_a_member_is_taken_out_of_programs_groups_unless_it_is_the_last(members, tmp_path):
    members.add(), members.add()
    with (
        aspen.join(tmp_path / "a", "127.0.0.1:0", members.ticket) as a,
        aspen.join(tmp_path / "b", "127.0.0.1:0", members.ticket) as b,
    ):
        a.open_group(7, Sum(), found=True).propose("5")
        with pytest.raises(aspen.InvalidArgument, match="group 7 has no other member"):
            b.remove_member(a.id)
        group = b.open_group(7, Sum())
        assert b.remove_member(a.id)
        assert group.propose("2") == b"7"
        members.wait_until_healthy()
        last = b.id
    members.wait_for_report("degraded", "group 7")
    assert "group 7" in members.run("member", "remove", last).stderr
    members.json("member", "remove", last, "--force")
    members.wait_for_report("unhealthy", "group 7")
    assert members.run("group", "forget", 7).returncode == 0
    members.wait_until_healthy()


def damage(path, offset):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(b"damage")


def test_the_copies_that_stay_are_verified_and_a_log_in_memory_moves_too(members):
    old = members.add()
    with aspen.connect(members.ticket) as node:
        node.event_log("memory").configure(replicas=1, durability="memory")
        node.event_log("memory").append("kept")
        node.event_log("pages").append_many([b"x" * 100_000] * 20)
        blobs = {node.blobs.put(data): data for data in (os.urandom(1000), os.urandom(1000))}
    new = members.add()
    members.wait_until_healthy()
    folder, (damaged, missing) = Path(new.directory), blobs
    until(lambda: any(pages.stat().st_size > 1 << 20 for pages in folder.glob("logs/*.pages")))
    damage(next(folder.glob("logs/*.pages")), 100)
    damage(folder / "blobs" / damaged, 100)
    (folder / "blobs" / missing).unlink()
    members.json("member", "remove", old.id)
    old.process.wait(30)
    with aspen.connect(members.ticket) as node:
        assert {digest: node.blobs.get(digest) for digest in blobs} == blobs
        assert len(list(node.event_log("pages").read())) == 20
        assert [record.data for record in node.event_log("memory").read()] == [b"kept"]
    new.process.terminate()  # after a kill, the journal would rewrite the page
    new.process.wait(30)
    damage(next(folder.glob("logs/*.pages")), 100)
    damage(folder / "blobs" / damaged, 100)
    new.start([])
    with aspen.connect(members.ticket) as node:
        for read in (lambda: node.blobs.get(damaged), lambda: list(node.event_log("pages").read())):
            with pytest.raises(aspen.Corrupt):
                read()
    members.wait_for_report("unhealthy", f"blob {damaged} is damaged", 'log "pages" has a damaged page')
