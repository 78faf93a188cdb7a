"""A program outlives its cluster. After a restore with kept tickets, each of its objects goes on from the backup."""

import signal
import subprocess

import aspen
import pytest
from members_support import Members, until
from running.demo_support import WORK, Node

WAIT = 60


class Words(aspen.Daemon):
    def __init__(self):
        self.text = b""

    def process(self, event):
        self.text += event.data
        event.publish("said", self.text)
        return self.text

    def snapshot(self):
        return self.text

    def restore(self, state):
        self.text = state


@aspen.actor("words")
class WordsActor:
    text: str = ""

    def add(self, word: str) -> str:
        self.text += word
        aspen.current_actor().publish("said", self.text)
        return self.text


def daemon(store, **options):
    store.daemons.register("words", Words, version=1)
    handle = store.daemons.spawn("words", "speaker", **options)
    return lambda word: handle.call(word, timeout=WAIT).decode()


def volatile_daemon(store):
    return daemon(store, volatile=True, checkpoint_interval=3600)


def actor(store):
    store.actors.register(WordsActor)
    return lambda word: store.actors.call("words", "speaker", "add", [word], timeout=WAIT)


def restore(old, backup, folder):
    folder.mkdir()
    new, member = Members(folder), Node("member", str(folder / "member"))
    member.listen = old.all[0].listen
    new.all.append(member)
    new.ticket = member.start(["--join", old.ticket, "--restore-from", str(backup), "--keep-tickets"])["ticket"]
    return new


@pytest.mark.parametrize(
    ("kind", "store_name"), [(daemon, ""), (daemon, "shop"), (volatile_daemon, ""), (actor, ""), (actor, "shop")]
)
def test_state_and_outputs_go_on_from_the_backup_after_each_restore(tmp_path, kind, store_name):
    clusters = [Members(tmp_path)]
    clusters[0].add()
    try:
        with aspen.connect(clusters[0].ticket, defaults="0.5") as node:
            said = node.subscribe("said", delivery="reliable")
            add = kind(node.create_store(store_name) if store_name else node)
            saved = add("a")
            if kind is volatile_daemon:
                saved = ""  # it logs its events only after a restart
            assert said.next(timeout=WAIT).data == b"a"
            for word in "xy":
                old, backup = clusters[-1], tmp_path / f"backup-{word}"
                old.json("backup", backup)
                for lost in "bc":
                    assert add(lost) == said.next(timeout=WAIT).data.decode()
                epoch = node.daemons.get("speaker").info().epoch if kind is volatile_daemon else None
                old.all[0].kill()
                clusters.append(restore(old, backup, tmp_path / word))
                if epoch:  # it serves until its host has heard of the restore
                    until(lambda before=epoch: node.daemons.get("speaker").info(timeout=WAIT).epoch > before)
                reply = add(word)
                assert reply == saved + word
                while (output := said.next(timeout=WAIT)).kind == "redelivered":
                    pass  # the backup may have it as undelivered
                assert output.data.decode() == reply
                saved = reply
    finally:
        for cluster in clusters:
            cluster.stop()


def test_a_policy_that_was_removed_after_the_backup_is_enforced_again(tmp_path):
    clusters = [old := Members(tmp_path)]
    old.add()
    try:
        with aspen.connect(old.json("ticket", "create", "--allow", "publish")["ticket"], defaults="0.5") as node:

            def is_refused():
                try:
                    node.publish("purge", "all")
                    node.flush()
                except aspen.PermissionDenied:
                    return True
                return False

            old.json("channel", "set", "purge", "--publish-permission", "admin")
            old.json("backup", tmp_path / "backup")
            old.json("channel", "remove", "purge")
            assert not is_refused()
            old.all[0].kill()
            clusters.append(restore(old, tmp_path / "backup", tmp_path / "new"))
            until(is_refused)
    finally:
        for cluster in clusters:
            cluster.stop()


def test_a_program_whose_ticket_the_restored_cluster_refuses_takes_the_one_in_its_file(tmp_path):
    clusters = [old := Members(tmp_path)]
    old.add()
    first, second = (old.json("ticket", "create", "--role", "client")["ticket"] for _ in range(2))
    (file := tmp_path / "program.ticket").write_text(first)
    old.json("backup", tmp_path / "backup")
    source = f"import aspen; node = aspen.connect('@{file}', defaults='0.5'); print(flush=True); input()\n"
    source += f"node.kv.put('after', 'x', timeout={WAIT})"
    program = subprocess.Popen([f"{WORK}/venv/bin/python", "-c", source], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    try:
        program.stdout.readline()
        program.send_signal(signal.SIGSTOP)
        old.all[0].kill()
        clusters.append(new := restore(old, tmp_path / "backup", tmp_path / "new"))
        file.write_text(second)
        new.json("ticket", "revoke", first)
        program.send_signal(signal.SIGCONT)
        program.communicate(b"\n", timeout=2 * WAIT)
        assert program.returncode == 0
    finally:
        program.kill()
        for cluster in clusters:
            cluster.stop()
