"""Every way back from a backup gives every kind of data, and a refused one changes nothing."""

import os
import re
import shutil
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import aspen
import pytest
from running.demo_support import ASPEN, ROOT, Node
from members_support import Members, until

LARGE = os.urandom(2_500_000)
RECORDS = [b"record %d" % number * 50 for number in range(400)]


@pytest.fixture
def clusters(tmp_path):
    made = []

    def make():
        folder = tmp_path / f"cluster{len(made)}"
        folder.mkdir()
        made.append(Members(folder))
        return made[-1]

    yield make
    for cluster in made:
        cluster.stop()


def fill(node, store):
    store.kv.put("named", node.blobs.put(b"named by a key"))
    store.kv.put("pinned", bytes.fromhex(node.blobs.put(LARGE, pin="file@store=shop")))
    store.kv.put("expiring", "x", ttl=3600)
    store.queue("mail").put("hello")
    for name in ("audit@store=shop", "orders"):
        node.event_log(name).append_many(RECORDS)


def check_log(node, name):
    log = node.event_log(name)
    assert [record.data for record in log.read()] == RECORDS
    log.append("more")
    assert log.info().end == len(RECORDS) + 1


def check_store(node, name):
    store = node.store(name)
    assert node.blobs.get(store.kv.get("named").value.decode()) == b"named by a key"
    digest = store.kv.get("pinned").value.hex()
    assert node.blobs.get(digest) == LARGE
    assert f"file@store={name}" in node.blobs.stat(digest).pins
    assert store.kv.get("expiring").lease
    assert store.queue("mail").take(timeout=30).data == b"hello"
    check_log(node, f"audit@store={name}")


def back_up(cluster, path):
    cluster.json("store", "create", "shop")
    with aspen.connect(cluster.ticket) as node:
        fill(node, node.store("shop"))
    cluster.json("backup", path)


def refused(cluster, words, *arguments):
    done = cluster.run(*arguments)
    assert done.returncode != 0 and words in done.stderr, done.stderr


def add_at(cluster, address, *how):
    node = Node("member", str(cluster.folder / address))
    node.listen = address
    cluster.all.append(node)
    cluster.ticket = node.start(list(map(str, how)))["ticket"]
    return node


class Relay(aspen.Daemon):
    def process(self, event):
        event.publish("heard" if event.channel else "said", event.data)

    def snapshot(self):
        return b""

    def restore(self, state):
        pass


def test_subscribers_get_every_new_output_of_a_restored_daemon(clusters, tmp_path):
    home, backup = clusters(), tmp_path / "backup"
    home.add()
    with aspen.connect(home.ticket) as node, node.subscribe("said") as said, node.subscribe("heard") as heard:

        def check(daemons, word, listeners):
            daemons.get("speaker").call(word, timeout=60)
            assert said.next(timeout=30).data == word
            assert [heard.next(timeout=30).data for _ in range(listeners)] == [word] * listeners

        original = node.create_store("shop").daemons
        with original.register("relay", Relay):
            original.spawn("relay", "speaker")
            original.spawn("relay", "listener").subscribe("said")
            home.json("backup", backup)
            check(original, b"before", 1)
            home.json("store", "restore", "shop", "--from", backup, "--as", "copy")
            copy = node.store("copy").daemons
            copy.register("relay", Relay)
            copy.get("listener").subscribe("said", timeout=60)  # waits until it listens again
            for daemons, word in (copy, b"one"), (copy, b"two"), (original, b"three"):
                check(daemons, word, 2)


def test_one_store_or_log_comes_back_under_any_name_in_any_cluster(clusters, tmp_path):
    home, other, backup = clusters(), clusters(), tmp_path / "backup"
    home.add(), home.add(), home.add(), other.add()
    back_up(home, backup)
    refused(home, "--as", "store", "restore", "shop", "--from", backup)
    refused(home, "has no store", "store", "restore", "typo", "--from", backup)
    with aspen.connect(home.ticket) as node:
        old = node.store("shop")
        old.kv.put("later", "x")
        newest = old.kv.get("later").mod_revision
        assert home.json("store", "restore", "shop", "--from", backup, "--as", "copy")["blobs"] == 2
        check_store(node, "copy")
        assert old.kv.get("later") and not node.store("copy").kv.get("later")
        for kind, name in (("store", "copy"), ("store", "shop"), ("log", "orders")):
            home.json(kind, "delete", name)
        for cluster in (home, other):
            cluster.json("store", "restore", "shop", "--from", backup)
            cluster.json("log", "restore", "orders", "--from", backup)
            cluster.wait_until_healthy()
            with aspen.connect(cluster.ticket) as fresh:
                check_store(fresh, "shop")
                check_log(fresh, "orders")
                fresh.store("shop").kv.put("later", "y")
                assert fresh.store("shop").kv.get("later").mod_revision > newest
        with pytest.raises(aspen.NotFound):
            old.kv.get("later")


def test_a_restore_gives_back_no_access_that_was_withdrawn(clusters, tmp_path):
    home, backup = clusters(), tmp_path / "backup"
    home.add()
    with aspen.connect(home.ticket) as node:
        shared, gone = node.blobs.put(b"shared", pin="a/x"), node.blobs.put(b"gone", pin="b/x")
        node.blobs.pin(shared, "b/x")
        node.create_store("shop").kv.put("files", f"{shared} {gone}")
        assert "no store 'typo'" in home.run("backup", backup, "--without-store", "typo").stderr
        for digest in shared, gone:
            node.blobs.unpin(digest, "b/x")
        home.json("store", "restore", "shop", "--from", backup, "--as", "copy")
        assert sorted(node.blobs.stat(shared).pins) == [".restored", "a/x"]
        assert list(node.blobs.stat(gone).pins) == ["b/x"]


def test_a_damaged_or_partial_backup_leaves_nothing_behind(clusters, tmp_path):
    home, other, backup = clusters(), clusters(), tmp_path / "backup"
    home.add(), other.add()
    back_up(home, backup)
    for file in backup.glob("*.chunks"):
        copy = shutil.copytree(backup, tmp_path / f"damaged-{file.name}")
        data = bytearray(file.read_bytes())
        data[len(data) // 2] ^= 1
        (copy / file.name).write_bytes(data)
        refused(other, "another copy", "store", "restore", "shop", "--from", copy)
        assert other.json("store", "list")["stores"] == []
    omitted = home.json("backup", tmp_path / "partial", "--without-store", "shop")["omitted"]
    assert {one["name"] for one in omitted} == {"shop", "audit@store=shop"}
    refused(other, "without its data", "store", "restore", "shop", "--from", tmp_path / "partial")
    other.wait_until_healthy()


def test_a_store_without_a_quorum_can_be_left_out(clusters, tmp_path):
    home = clusters()
    home.add(), home.add(), home.add()
    home.json("store", "create", "lone", "--replicas", 1)
    home.wait_until_healthy()
    home.named(home.json("store", "list")["stores"][0]["nodes"][0]).kill()
    made = home.json("backup", tmp_path / "backup", "--without-store", "lone")
    assert made["consistent"] and [one["name"] for one in made["omitted"]] == ["lone"]
    assert aspen.verify(tmp_path / "backup").ok


def test_a_running_client_goes_on_and_an_old_member_is_refused(clusters, tmp_path):
    old, new, backup = clusters(), clusters(), tmp_path / "backup"
    old.add(), old.add(), old.add()
    revoked = old.json("ticket", "create", "--role", "client")["ticket"]
    old.json("ticket", "revoke", revoked)
    back_up(old, backup)
    with aspen.connect(old.ticket) as node:
        node.kv.put("later", "x")
        node.store("shop").kv.put("later", "x")
        node.event_log("orders").append("later")
        *lost, survivor = old.all
        for member in lost:
            member.kill()
        how = ["--join", old.ticket, "--restore-from", str(backup), "--keep-tickets", "--expect", "2"]
        first = add_at(new, old.all[0].listen, *how)
        first.kill()
        first.start(how)
        until(lambda: "1 of 2 members have joined" in new.run("kv", "get", "later", "--timeout", "1s").stderr)
        add_at(new, old.all[1].listen, "--join", old.ticket)
        new.wait_until_healthy()
        assert old.json("kv", "put", "fresh", "x", "--timeout", "60s")
        assert node.kv.get("later", timeout=60) is None
        node.kv.put("later", "y")
        check_store(node, "shop")
        check_log(node, "orders")
    refused(new, "revoked", "kv", "get", "later", "--ticket", revoked)
    until(lambda: "refuses this member" in Path(survivor.log.name).read_text())


def test_a_running_client_enforces_lost_and_new_revocations(clusters, tmp_path):
    old, new = clusters(), clusters()
    old.add()
    *lost, later = (old.json("ticket", "create", "--role", "client")["ticket"] for _ in range(4))
    old.json("backup", tmp_path / "backup")
    for ticket in lost:
        old.json("ticket", "revoke", ticket)
    with aspen.connect(old.ticket) as node:

        def revoked():
            return node.status().modules["revocation"]["revoked"]

        assert revoked() == len(lost)
        old.stop()
        add_at(new, old.all[0].listen, "--join", old.ticket, "--restore-from", tmp_path / "backup", "--keep-tickets")
        node.kv.get("any", timeout=60)
        new.json("ticket", "revoke", later)
        until(lambda: revoked() == len(lost) + 2)  # with the old member


def free_address():
    with socket.socket(type=socket.SOCK_DGRAM) as probe:
        probe.bind(("127.0.70.1", 0))
        return f"127.0.70.1:{probe.getsockname()[1]}"


def test_members_with_a_secret_restore_and_restart_with_the_same_options(clusters, tmp_path):
    backup, addresses = tmp_path / "backup", [free_address() for _ in range(3)]
    (tmp_path / "secret").write_text("s" * 40)
    how = ["--secret-file", str(tmp_path / "secret"), "--expect", "3", "--peer", ",".join(addresses)]

    def form(*more):
        cluster = clusters()
        with ThreadPoolExecutor(3) as pool:
            list(pool.map(lambda address: add_at(cluster, address, *how, *more), addresses))
        cluster.wait_until_healthy()
        return cluster

    old = form()
    back_up(old, backup)
    stray = "node", "--dir", tmp_path / "stray", "--listen", "127.0.0.1:0", *how, "--restore-from", backup
    refused(old, "--keep-tickets", *stray)
    refused(old, "is running", *stray, "--keep-tickets")
    old.stop()
    restoring = "--restore-from", str(backup), "--keep-tickets"
    new = form(*restoring)
    new.json("kv", "put", "later", "kept")
    for member in new.all:
        member.kill()
        member.start([*how, *restoring])
    with aspen.connect(old.ticket) as node:
        assert node.kv.get("later").value == b"kept"
        check_store(node, "shop")


def test_a_blob_in_outside_storage_is_read_by_its_team_and_saved_by_a_backup(clusters, tmp_path):
    home, cold = clusters(), tmp_path / "cold"
    home.add()
    cold.mkdir()
    team = home.json("ticket", "create", "--allow", "blob-read:team/", "--allow", "call:cold")["ticket"]
    with aspen.connect(home.ticket) as node, node.blobs.serve_files("cold", cold), aspen.connect(team) as reader:
        digest = node.blobs.put(LARGE * 2, pin="team/file")
        moved = node.blobs.convert(digest, outside="cold")
        assert moved.location.startswith("cold:") and not moved.holders
        until(lambda: not list(home.folder.glob(f"*/blobs/{digest}")))
        with pytest.raises(aspen.RemoteError, match="member's ticket"):
            reader.call("cold.delete", {"path": next(cold.iterdir()).name})
        assert reader.blobs.get(digest) == LARGE * 2
        home.json("backup", tmp_path / "backup")
    with aspen.open(tmp_path / "restored", restore_from=tmp_path / "backup") as node:
        until(lambda: node.blobs.stat(digest).holders)
        assert node.blobs.get(digest) == LARGE * 2


def test_a_restored_cluster_deletes_only_the_objects_that_it_made(clusters, tmp_path):
    old, new, cold = clusters(), clusters(), tmp_path / "cold"
    old.add()
    cold.mkdir()
    with aspen.connect(old.ticket) as node, node.blobs.serve_files("cold", cold):
        digest = node.blobs.put(b"cold")
        node.blobs.convert(digest, outside="cold")
        old.json("backup", tmp_path / "backup")
    old.stop()
    inherited = set(cold.iterdir())
    add_at(new, old.all[0].listen, "--join", old.ticket, "--restore-from", tmp_path / "backup", "--keep-tickets")
    with aspen.connect(new.ticket) as node, node.blobs.serve_files("cold", cold):
        until(lambda: not node.blobs.stat(digest).location)
        node.blobs.convert(digest, outside="cold")
        (own,) = set(cold.iterdir()) - inherited
        node.blobs.convert(digest, replicas=1)
        until(lambda: not own.exists())
    assert set(cold.iterdir()) == inherited


def test_the_recovery_drill_of_the_manual(tmp_path):
    script, output = re.findall(r"```(?:sh|text)\n(.*?)```", Path(ROOT, "docs/operating/backup.md").read_text(), re.S)
    environment = {**os.environ, "PATH": f"{Path(ASPEN).parent}:{os.environ['PATH']}"}
    command = ["timeout", "--signal=KILL", "180", "bash", "-euo", "pipefail", "-c", script]
    assert subprocess.check_output(command, cwd=tmp_path, env=environment, text=True) == output


@pytest.mark.long
@pytest.mark.parametrize("options", [[], ["--relay"], ["--listen-tcp", "127.0.0.1:0"]], ids=["direct", "relay", "tcp"])
def test_a_watch_ends_when_another_cluster_has_taken_the_addresses(clusters, options):
    first, second = clusters(), clusters()
    first.add("--bootstrap", *options), first.add(), first.add()
    first.wait_until_healthy()
    with aspen.connect(first.ticket) as node:
        node.mesh.peers()
        watches = node.kv.watch("k"), node.create_store("shop").kv.watch("k")
        first.stop()
        for member in first.all:
            add_at(second, member.listen, "--bootstrap")
        for watch in watches:
            with watch, pytest.raises(aspen.WrongPeer):
                watch.next(timeout=90)


def issue_ids(store):
    with store.lock("gate", ttl=1) as held:
        numbers = store.queue("mail").put("x"), store.sequence("orders", block=1).next(), held.token
    return int(store.jobs.submit("order").id.partition("/")[2]), *numbers


def test_no_way_back_issues_an_id_twice(clusters, tmp_path):
    home, backup = clusters(), tmp_path / "backup"
    home.add()
    with aspen.connect(home.ticket) as node:
        stores = {"": node, "shop": node.create_store("shop")}
        for store in stores.values():
            issue_ids(store)
        histories = [home.json("backup", backup)["history"]]
        last = {name: issue_ids(store) for name, store in stores.items()}
        late = [issue_ids(node.create_store("late"))]

    def check_rise(cluster, *names):
        with aspen.connect(cluster.ticket, timeout=60) as node:
            for name in names:
                issued = issue_ids(node.store(name))
                assert all(old < new < 2**53 for old, new in zip(last[name], issued, strict=True)), name
                assert node.store(name).queue("mail").info().put == 2
                last[name] = issued

    for number, how in enumerate([(), ("--expect", "1")]):
        restored = clusters()
        restored.add("--restore-from", str(backup), *how)
        check_rise(restored, "", "shop")
        with aspen.connect(restored.ticket) as node:
            late.append(issue_ids(node.create_store("late")))
        summary = restored.json("backup", tmp_path / f"backup{number}")
        assert summary["parent_history"] == histories[0]
        histories.append(summary["history"])
    assert {len(set(ids)) for ids in (histories, *zip(*late, strict=True))} == {3}
    for _ in range(2):
        home.json("store", "delete", "shop")
        home.json("store", "restore", "shop", "--from", backup)
        check_rise(home, "shop")


def test_retention_does_not_count_the_time_since_the_backup(clusters, tmp_path):
    old, new, backup, kept = clusters(), clusters(), tmp_path / "backup", 4
    old.add()
    with aspen.connect(old.ticket) as node:
        node.event_log("payments").configure(age_max=kept)
        node.event_log("payments").append("paid")
        digest = node.blobs.put(b"scan", pin="scan", ttl=kept)
        job = node.jobs.submit("order", retention=kept)
        job.cancel()
        old.json("backup", backup)
        until(lambda: not list(node.jobs.list("order")) and node.event_log("payments").info().first == 1)
    new.add("--restore-from", str(backup))
    with aspen.connect(new.ticket) as node:
        assert node.jobs.get(job.id).info().state == "cancelled"
        assert node.blobs.stat(digest).pins == ["scan"]
        assert node.event_log("payments").info().first == 0


def test_an_administrator_sees_and_changes_a_cluster_that_is_being_restored(clusters, tmp_path):
    old, new, backup = clusters(), clusters(), tmp_path / "backup"
    old.add()
    back_up(old, backup)
    new.add("--restore-from", str(backup), "--expect", "3")
    ticket = new.ticket
    mistake = new.add("--join", ticket, "--data-only")
    new.ticket = ticket
    new.wait_for_report("unhealthy", "being restored: 2 of 3 members have joined")
    assert len(new.json("status")["members"]) == 2
    refused(new, "being restored", "kv", "put", "early", "x", "--timeout", "1s")
    new.json("member", "remove", mistake.id)
    for _ in range(2):
        new.add("--join", ticket)
    with aspen.connect(ticket, timeout=60) as node:
        check_store(node, "shop")


@pytest.mark.long
def test_another_member_takes_over_when_the_restoring_one_has_lost_its_volume(clusters, tmp_path):
    old, new, backup, addresses = clusters(), clusters(), tmp_path / "backup", [free_address() for _ in range(3)]
    old.add()
    back_up(old, backup)
    (tmp_path / "secret").write_text("s" * 40)
    how = ["--secret-file", str(tmp_path / "secret"), "--expect", "3", "--peer", ",".join(addresses)]
    how += ["--restore-from", str(backup)]
    with ThreadPoolExecutor(3) as pool:  # the restore waits, because the blob fits on none of these
        members = list(pool.map(lambda address: add_at(new, address, *how, "--blob-capacity", "1MiB"), addresses))

    def waiting():
        return [member for member in members if "cannot restore blob" in Path(member.log.name).read_text()]

    until(waiting)
    (founder,) = waiting()
    founder.kill()
    shutil.rmtree(founder.directory)
    founder.start(how)
    until(lambda: len(waiting()) > 1 or new.run("health").returncode == 0)
    for member in members:
        if member is not founder:
            member.kill()
            member.start(how)
    with aspen.connect(new.ticket, timeout=600) as node:
        check_store(node, "shop")


@pytest.mark.long
def test_what_a_lost_member_held_is_restored_again(clusters, tmp_path):
    old, new, backup = clusters(), clusters(), tmp_path / "backup"
    names = [f"lone{number}" for number in range(4)]
    old.add()
    with aspen.connect(old.ticket) as node:
        digest = node.blobs.put(LARGE, replicas=1)
        for name in names:
            node.create_store(name, replicas=1).kv.put("name", name)
            node.event_log(name).configure(replicas=1)
            node.event_log(name).append_many(RECORDS)
    old.json("backup", backup)
    # The restore waits after the stores and logs, because the blob fits on none of these members.
    small = "--blob-capacity", "1MiB"
    founder = new.add("--restore-from", str(backup), "--expect", "3", *small)
    ticket = new.ticket
    others = [new.add("--join", ticket, *small) for _ in range(2)]
    until(lambda: "cannot restore blob" in Path(founder.log.name).read_text())
    max(others, key=lambda member: len(list(Path(member.directory).glob("stores/*")))).kill()
    new.add("--join", ticket)
    with aspen.connect(ticket, timeout=600) as node:
        assert node.blobs.get(digest) == LARGE
        for name in names:
            assert node.store(name).kv.get("name").value == name.encode()
            check_log(node, name)
