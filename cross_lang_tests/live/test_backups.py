"""A backup is one state that the cluster was in, and says what it lacks."""

import json
import os
import subprocess
import threading

import aspen
import pytest
from running.demo_support import ASPEN
from members_support import Members, Sum, until


@pytest.fixture
def members(tmp_path):
    cluster = Members(tmp_path)
    yield cluster
    cluster.stop()


def test_a_backup_under_load_is_one_moment_of_store_logs_and_groups(members, tmp_path):
    members.add(), members.add()
    stop, rounds = threading.Event(), [0]
    with aspen.join(tmp_path / "program", "127.0.0.1:0", members.ticket) as node:
        group = node.open_group(7, Sum(), found=True)
        logs = [node.event_log(name) for name in ("a", "b")]

        def work():
            while not stop.is_set():
                logs[0].append("x")
                node.kv.put("count", str(rounds[0] + 1))
                group.propose("1")
                logs[1].append("x")
                rounds[0] += 1

        worker = threading.Thread(target=work)
        worker.start()
        try:
            for number in range(4):
                until(lambda: rounds[0] > 20 * (number + 1))  # noqa: B023
                if number % 2:
                    node.backup(tmp_path / f"backup{number}")
                else:
                    assert members.json("backup", tmp_path / f"backup{number}")["consistent"]
        finally:
            stop.set()
            worker.join()
    for number in range(4):
        assert aspen.verify(tmp_path / f"backup{number}").ok
        with aspen.open(tmp_path / f"restored{number}", restore_from=tmp_path / f"backup{number}") as node:
            group = node.open_group(7, Sum())
            first, last = (node.event_log(name).info().end for name in ("a", "b"))
            counts = [first, int(node.kv.get("count").value), int(group.query()), last]
            assert counts == sorted(counts, reverse=True) and first - last <= 1 and last > 20
            assert int(group.propose("1")) == counts[2] + 1


def test_a_closed_group_is_backed_up_with_its_saved_state(tmp_path):
    with aspen.open(tmp_path / "data") as node:
        with node.open_group(7, Sum(), found=True) as group:
            group.propose("5")
        node.backup(tmp_path / "closed")
        node.open_group(7, Sum()).propose("2")
        node.backup(tmp_path / "open")
    for name, total in (("closed", b"5"), ("open", b"7")):
        with aspen.open(tmp_path / f"from-{name}", restore_from=tmp_path / name) as node:
            assert node.open_group(7, Sum(), found=True).query() == total


def test_what_is_deleted_during_a_slow_backup_is_still_in_it(members, tmp_path):
    members.add()
    with aspen.connect(members.ticket) as node:
        node.kv.put("filler", os.urandom(1_000_000))
        for name in "abcdefghij":
            node.event_log(name).append_many([os.urandom(100_000)] * 30)
        digest = node.blobs.put(b"model")
        command = [ASPEN, "backup", "-", "--ticket", members.ticket]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as backup:
            archive = backup.stdout.read(1000)
            for name in "abcde":
                node.event_log(name).delete()
            for name in "fghij":
                node.event_log(name).trim(30)
            node.blobs.unpin(digest)
            assert node.blobs.gc().blobs == 0
            archive += backup.stdout.read()
        assert backup.returncode == 0
        assert node.blobs.gc().blobs == 1
    (tmp_path / "backup").mkdir()
    subprocess.run(["tar", "-x", "-C", tmp_path / "backup"], input=archive, check=True)
    with aspen.open(tmp_path / "restored", restore_from=tmp_path / "backup") as node:
        assert [len(list(node.event_log(name).read())) for name in "abcdefghij"] == [30] * 10
        assert node.blobs.get(digest) == b"model"


def test_a_stale_backup_names_what_it_leaves_out(members, tmp_path):
    first = members.add()
    with aspen.connect(members.ticket) as node:
        node.event_log("ledger").configure(replicas=1)
        node.event_log("kept").append("x")
        digest = node.blobs.put(b"single", 1)
    members.add(), members.add()
    members.wait_until_healthy()
    first.kill()
    made = members.run("backup", "--stale", tmp_path / "backup")
    verified = members.run("verify", tmp_path / "backup")
    assert (made.returncode, verified.returncode) == (0, 0), made.stderr + verified.stdout
    for said in (made.stderr, verified.stdout):
        assert "lacks log ledger" in said and f"lacks blob {digest}" in said and "kept" not in said
    manifest = json.loads((tmp_path / "backup/manifest.json").read_text())
    assert {(one["kind"], one["name"]) for one in manifest["omitted"]} == {("log", "ledger"), ("blob", digest)}
    with aspen.open(tmp_path / "restored", restore_from=tmp_path / "backup") as node:
        assert [record.data for record in node.event_log("kept").read()] == [b"x"]
        assert digest in " ".join(node.health().problems)


def test_a_stale_backup_of_a_survivor_that_crashed_has_what_is_in_its_journal(members, tmp_path):
    survivor = members.add()
    with aspen.connect(members.ticket) as node:
        node.event_log("orders").append("first")
    survivor.process.terminate()
    survivor.process.wait(30)
    ticket = survivor.start([])["ticket"]
    members.add()
    members.wait_until_healthy()
    with aspen.connect(members.ticket) as node:
        node.kv.put("key", "value")
        node.queue("work").put("item")
        node.event_log("orders").append_many([b"x" * 50_000] * 9)
    for member in members.all:
        member.kill()
    survivor.start([])
    members.ticket = ticket
    made = members.run("backup", "--stale", tmp_path / "backup")
    assert made.returncode == 0 and "without a quorum" in made.stderr, made.stderr
    with aspen.open(tmp_path / "restored", restore_from=tmp_path / "backup") as node:
        assert node.kv.get("key").value == b"value"
        assert node.queue("work").info().ready == 1
        assert [len(record.data) for record in node.event_log("orders").read()] == [5] + [50_000] * 9


def test_a_backup_names_the_groups_that_are_opened_by_name(members, tmp_path):
    members.add()
    with aspen.connect(members.ticket, key_file=tmp_path / "key") as node:
        node.open_group("team/sum", Sum(), key="sixteen bytes or more", found=True).propose("1")
        made = members.run("backup", tmp_path / "backup", "-o", "json")
    verified = members.run("verify", tmp_path / "backup")
    assert (made.returncode, verified.returncode) == (0, 0), made.stderr + verified.stdout
    assert "lacks named group team/sum" in made.stderr and "lacks named group team/sum" in verified.stdout
    result = json.loads(made.stdout)
    assert result["consistent"] and [one["name"] for one in result["omitted"]] == ["team/sum"]


def place(node, name, holder):
    """Makes a log and a store of one replica each, and starts to move them to the holder."""
    node.event_log(name).configure(replicas=1)
    node.event_log(name).append(name)
    node.create_store(name, replicas=1).kv.put("key", name)
    for kind in ("log", "store"):
        node.move_replicas(name, kind=kind, to=[holder.id])


@pytest.mark.long
def test_a_stale_backup_has_what_a_crashed_data_member_holds(members, tmp_path):
    voter, _ = members.add(), members.add()
    data = members.add("--join", members.ticket, "--data-only")
    members.wait_until_healthy()
    contents = os.urandom(3_000_000)
    with aspen.connect(members.ticket) as node:
        place(node, "moved", data)
        digest = node.blobs.put(contents, code="2+1")

        def moved():
            placed = [*node.placements(), *node.placements(kind="log")]
            return all(one.leader == data.id and not one.removing for one in placed)

        until(moved)
    for member in members.all:
        member.kill()
    members.ticket = voter.start([])["ticket"]
    data.start([])
    assert members.json("backup", "--stale", tmp_path / "backup")["omitted"] == []
    with aspen.open(tmp_path / "restored", restore_from=tmp_path / "backup") as node:
        assert [record.data for record in node.event_log("moved").read()] == [b"moved"]
        assert node.store("moved").kv.get("key").value == b"moved"
        assert node.blobs.get(digest) == contents


CHANGES = {
    "a log is created": lambda node, last: node.event_log("log").append("x"),
    "a log in memory is created": lambda node, last: node.event_log("cache").configure(durability="memory"),
    "a store is created": lambda node, last: node.create_store("store"),
    "a blob is put": lambda node, last: node.blobs.put(b"blob"),
    "a blob is coded": lambda node, last: node.blobs.put(b"blob", code="2+1"),
    "replicas move": lambda node, last: place(node, "moved", last),
    "a log is deleted": lambda node, last: node.event_log("log").delete(),
    "a store is deleted": lambda node, last: node.delete_store("store"),
    "a blob is deleted": lambda node, last: (node.blobs.unpin(node.blobs.put(b"brief")), node.blobs.gc()),
}


@pytest.mark.long
def test_a_crash_right_after_a_change_is_no_damage(members):
    members.add(), members.add(), members.add()
    data = members.add("--join", members.ticket, "--data-only")
    for name, change in CHANGES.items():
        members.wait_until_healthy()
        with aspen.connect(members.ticket) as node:
            change(node, data)
            for member in members.all:
                member.kill()
        for member in members.all:
            verified = members.run("verify", member.directory)
            assert verified.returncode == 0, f"{name}: {verified.stdout}"
            member.start([])
