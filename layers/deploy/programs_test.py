"""Rollouts over the hosts of a user's program, bad input, and tickets."""

import base64
import fcntl
import hashlib
import io
import json
import os
import shutil
import signal
import subprocess
import sys
import tarfile
import unittest
from pathlib import Path

from layer_case import STORE, Cluster, until

# It notes when it starts and stops. Its check succeeds while the file `up` of its host exists.
SERVER = """#!/bin/sh
# {nonce}
if [ "$DEPLOY_HOST" = {on} ]; then {does}; fi
trap 'rm "$1/$DEPLOY_HOST.up"; echo "stop $DEPLOY_HOST" >>"$1/events"; exit' TERM
echo "start $DEPLOY_HOST" >>"$1/events"
touch "$1/$DEPLOY_HOST.up"
sleep 600 &
wait
"""
# Its last request waits for a child, which ends a while after the server's SIGTERM. Then it writes to its log.
DRAINING_SERVER = """
import pathlib, signal, subprocess, sys
signals, draining = [], pathlib.Path("draining")
draining.unlink(missing_ok=True)
for name in "SIGTERM", *sys.argv[1:]:
    signal.signal(signal.Signals[name], lambda *_: (signals.append(1), draining.touch()))
status = subprocess.call("touch a.up; until [ -e draining ]; do sleep 0.05; done; rm a.up; sleep 0.2", shell=True)
print("done", flush=True)
pathlib.Path("drained").write_text(f"child {status}, signals {len(signals)}")
"""


class Shop:
    """A target with its own folder."""

    def __init__(self, cluster, name):
        self.cluster, self.name, self.folder = cluster, name, cluster.folder / name
        self.folder.mkdir()
        self.key, self.launchers = self.folder / "key", {}
        cluster.ok("deploy", "keygen", self.key)

    def launch(self, *names, ticket=None, options=(), wrapper=(), wait=True):
        for name in names:
            own = ("--state", self.folder / name, "--trust", f"{self.key}.pub", "--name", name)
            check = "--check", f'test -e "{self.folder}/$DEPLOY_HOST.up"'
            arguments = ("deploy", "launch", self.name, *own, *check, *options, "--", "./server", self.folder)
            self.launchers[name] = self.cluster.start(*arguments, ticket=ticket, wrapper=wrapper)
        until(lambda: not wait or set(names) <= set(self.hosts()))

    def close(self):
        for launcher in self.launchers.values():
            launcher.end()

    def release(self, on="none", does=":"):
        script = SERVER.format(nonce=os.urandom(8).hex(), on=on, does=does).encode()
        path = self.folder / f"{os.urandom(4).hex()}.tar.gz"
        with tarfile.open(path, "w:gz") as archive:
            entry = tarfile.TarInfo("server")
            entry.size, entry.mode = len(script), 0o755
            archive.addfile(entry, io.BytesIO(script))
        return path

    def start(self, archive, *options, **more):
        return self.cluster.run("deploy", "start", self.name, archive, "--stable", "0ms", *options, **more)

    def deploy(self, archive, *options, state="deployed"):
        done = self.start(archive, "--key", self.key, "-o", "json", *options)
        assert done.stdout, done.stderr
        rollout = json.loads(done.stdout)
        assert rollout["state"] == state, rollout
        assert done.returncode == (0 if state in ("deployed", "preparing") else 1), done.stderr
        return rollout

    def status(self):
        return self.cluster.json("deploy", "status", self.name)["targets"][0]

    def hosts(self):
        return {host["name"]: host for host in self.status()["hosts"]}

    def digests(self):
        return {host["digest"] for host in self.hosts().values()}

    def take_events(self):
        events = (self.folder / "events").read_text().splitlines()
        (self.folder / "events").write_text("")
        return events


def sha256(path):
    return hashlib.sha256(path.read_bytes()).hexdigest()


class ProgramsCase(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))

    def shop(self, *hosts, cluster=None):
        shop = Shop(cluster or self.cluster, self._testMethodName[5:25])
        self.addCleanup(shop.close)
        shop.launch(*hosts)
        return shop

    def assert_refused(self, done, text, status=1):
        self.assertIn(text, done.stderr.decode())
        self.assertEqual(done.returncode, status)


class Programs(ProgramsCase):
    def test_a_large_release_and_its_state_directory_belong_to_the_launchers_store(self):
        shop = self.shop("a")
        large = base64.b64encode(os.urandom(6 << 20)).decode()
        shop.deploy(shop.release(on="a", does=f'echo "[$ASPEN_STORE]" >"$1/store" # {large}\n:'))
        self.assertEqual((shop.folder / "store").read_text(), f"[{STORE}]\n")
        shop.launchers["a"].end()
        own = "--state", shop.folder / "a", "--trust", f"{shop.key}.pub"
        done = self.cluster.run("deploy", "launch", shop.name, *own, "--", "./server", store="another")
        self.assert_refused(done, "has the releases of the")

    def test_hosts_switch_one_at_a_time_and_go_back_in_reverse(self):
        shop = self.shop("a", "b")
        first, second = shop.release(), shop.release()
        shop.deploy(first)
        shop.take_events()
        self.cluster.ok("deploy", "sign", shop.name, second, "--key", shop.key, "--label", "2 \x1b[31m$(x)")
        self.assertEqual(shop.start(second).returncode, 0)
        self.assertEqual(shop.take_events(), ["stop a", "start a", "stop b", "start b"])
        self.assertEqual(shop.digests(), {sha256(second)})
        for command in "status", "history":
            table = self.cluster.ok("deploy", command, shop.name)
            self.assertIn("$(x)", table)
            self.assertNotIn("\x1b", table)

        self.cluster.ok("deploy", "revert", shop.name)
        self.assertEqual(shop.take_events(), ["stop b", "start b", "stop a", "start a"])
        self.assertEqual(shop.digests(), {sha256(first)})
        self.assert_refused(self.cluster.run("deploy", "revert", shop.name), "reverted already")

        shop.launch("late")
        until(lambda: shop.hosts()["late"]["digest"] == sha256(first))

        shop.take_events()
        rollout = shop.deploy(shop.release("b", "echo cannot bind >&2; exit 9"), state="reverted")
        self.assertEqual(rollout["cause"], "b: the new release exited with status 9: cannot bind")
        self.assertEqual(shop.digests(), {sha256(first)})

    def test_a_revert_takes_back_a_host_that_was_replaced(self):
        shop = self.shop("a")
        old, new = shop.release(), shop.release()
        shop.deploy(old)
        shop.deploy(new)
        shop.launchers["a"].end()
        shutil.rmtree(shop.folder / "a")
        shop.launch("a")
        until(lambda: shop.digests() == {sha256(new)})
        self.cluster.ok("deploy", "revert", shop.name)
        self.assertEqual(shop.digests(), {sha256(old)})

    def test_repeated_starts_say_so_and_do_not_hide_the_previous_release(self):
        shop = self.shop("a")
        old, new = shop.release(), shop.release()
        shop.deploy(old)
        shop.deploy(new)
        for _ in range(11):  # more than the history holds
            self.assertIn("nothing changed", shop.deploy(new)["cause"])
        self.cluster.ok("deploy", "revert", shop.name)
        self.assertEqual(shop.digests(), {sha256(old)})

    def test_a_host_says_why_it_is_behind_and_tries_again(self):
        shop = self.shop("a")
        archive, trust = shop.release(), Path(f"{shop.key}.pub")
        shop.deploy(archive)
        key = trust.read_text()
        trust.write_text(self.cluster.ok("deploy", "keygen", shop.folder / "other"))
        shop.launch("b")
        until(lambda: "does not trust the key" in shop.hosts()["b"]["problem"])
        trust.write_text(key)
        until(lambda: shop.digests() == {sha256(archive)})

    def test_read_only_releases_are_deleted(self):
        shop = self.shop()
        self.addCleanup(subprocess.run, ["chmod", "-R", "u+w", shop.folder], check=True)
        shop.launch("a", wrapper=("unshare", "--map-user=1000", "--map-group=1000") if os.geteuid() == 0 else ())
        for _ in range(4):
            shop.deploy(shop.release("a", "mkdir assets; touch assets/payload; chmod 555 assets ."))
        self.assertEqual(len(list(shop.folder.rglob("payload"))), 3)

    def test_a_revert_that_fails_is_not_repeated(self):
        shop = self.shop("a")
        first = shop.release("a", 'if [ -e "$1/migrated" ]; then echo unknown schema >&2; exit 4; fi')
        shop.deploy(first)
        hangs = shop.release("a", 'touch "$1/migrated"; exec sleep 600')
        rollout = shop.deploy(hangs, "--healthy-within", "1s", state="failed")
        self.assertIn("the new release was not healthy within 1 s: its check fails", rollout["cause"])
        self.assertIn("the previous release exited with status 4: unknown schema", rollout["cause"])
        (shop.folder / "migrated").unlink()
        until(lambda: shop.hosts()["a"]["healthy"])
        self.assertEqual(shop.status()["rollout"], rollout)
        self.assertEqual(shop.launchers["a"].errors().count("going back"), 1)

    def test_killed_launcher_resumes_and_a_dead_one_misses_the_deadline(self):
        shop = self.shop("a")
        archive = shop.release("a", 'until [ -e "$1/go" ]; do sleep 0.1; done')
        shop.deploy(archive, "--detach", state="preparing")
        orphan = until(lambda: shop.hosts()["a"]["pid"])
        self.assert_refused(shop.start(archive, "--key", shop.key), "is still rolling")
        shop.launchers["a"].kill()
        shop.launch("a")
        until(lambda: shop.hosts()["a"]["pid"] not in (0, orphan))
        (shop.folder / "go").touch()
        self.cluster.ok("deploy", "wait", shop.name)
        self.assertEqual(shop.take_events(), ["start a"])

        launcher = shop.launchers["a"].process
        launcher.send_signal(signal.SIGSTOP)
        self.addCleanup(launcher.send_signal, signal.SIGCONT)
        rollout = shop.deploy(shop.release(), "--deadline", "300ms", state="refused")
        self.assertIn("a: the deadline passed", rollout["cause"])

    def test_releases_that_are_not_trusted_change_nothing(self):
        shop = self.shop("a")
        good, other = shop.release(), shop.release()
        shop.deploy(good)
        pid, signature = shop.hosts()["a"]["pid"], Path(f"{other}.sig")
        self.assert_refused(shop.start(other), "is not signed")
        self.cluster.ok("deploy", "sign", "elsewhere", other, "--key", shop.key)
        self.assert_refused(shop.start(other), "was signed for `elsewhere`")
        signature.write_text(signature.read_text().replace("elsewhere", shop.name))
        self.assert_refused(shop.start(other), "no valid signature")
        manifest = self.cluster.json("deploy", "sign", shop.name, good, "--key", shop.key)
        signature.write_text(json.dumps(manifest))
        self.assert_refused(shop.start(other), "has changed since it was signed")
        self.assertEqual(shop.status()["rollout"]["id"], 1)

        self.cluster.ok("deploy", "keygen", shop.folder / "stranger")
        self.assert_refused(shop.start(other, "--key", shop.folder / "stranger"), "a: it does not trust the key")
        (shop.folder / "text").write_text("this is not an archive" * 100)
        self.assert_refused(shop.start(shop.folder / "text", "--key", shop.key), "cannot unpack the release")
        self.assertEqual(shop.hosts()["a"]["pid"], pid)

        self.assert_refused(self.cluster.run("deploy", "revert", shop.name), "no earlier release")
        shop.deploy(other)
        shop.deploy(shop.folder / "text", state="refused")
        self.assert_refused(self.cluster.run("deploy", "revert", shop.name), "was refused and changed nothing")
        self.assertEqual(shop.digests(), {sha256(other)})

    def test_deleted_releases_are_fetched_again(self):
        shop = self.shop("a")
        old, new = shop.release(), shop.release()
        shop.deploy(old)
        shop.deploy(new)
        shop.close()
        shutil.rmtree(shop.folder / "a/releases")
        shop.launch("a")
        until(lambda: (shop.folder / "a.up").exists() and shop.digests() == {sha256(new)})
        self.cluster.ok("deploy", "revert", shop.name)
        self.assertEqual(shop.digests(), {sha256(old)})

    def test_going_back_to_a_broken_release_leaves_the_host_up(self):
        shop = self.shop("a")
        old, new = shop.release("a", '[ ! -e "$1/broken" ] || exit 1'), shop.release()
        shop.deploy(old)
        shop.deploy(new)
        shop.take_events()
        (shop.folder / "broken").touch()
        self.assert_refused(self.cluster.run("deploy", "revert", shop.name), "the revert stopped at a")
        self.assertEqual(shop.take_events()[:2], ["stop a", "start a"])
        shop.deploy(new)

    def test_daemons_without_parent_session_or_environment_are_stopped(self):
        shop = self.shop("a")
        daemon = 'exec 9>lock; flock 9; trap "touch drained; exit" TERM; (: >ready; exec sleep 600) & wait'
        shop.deploy(shop.release("a", f"""(cd "$1"; env -i setsid -f sh -c '{daemon}')"""))
        until((shop.folder / "ready").exists)
        shop.deploy(shop.release())
        self.assertTrue((shop.folder / "drained").exists())
        with (shop.folder / "lock").open() as lock:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)

    def test_a_server_drains_with_its_children_however_it_is_started(self):
        shop = self.shop("a")
        (shop.folder / "server.py").write_text(DRAINING_SERVER)
        server = f"{sys.executable} server.py"
        for script in [
            f"exec {server}",
            f"{server}; exit",
            f"trap : TERM; {server}; exit",
            f"{server} | cat; exit",
            f"{server} | cat & wait; exit",
            f"echo settings | {server} | cat; exit",
            f"exec bash -c 'exec > >(cat) 2>&1; {server} & wait'",
            f"{server} & trap 'kill $!' TERM; wait; wait; exit",
            f"{server} SIGQUIT & trap 'kill -QUIT $!; wait' TERM; wait; exit",
            f"""exec bash -c '{server} SIGQUIT & trap "kill -QUIT $!; wait" TERM; wait'""",
            f"trap : TERM; {server} SIGQUIT </dev/null; exit",
            f"""exec {sys.executable} -c 'import os; os.system("{server}; exit")'""",
        ]:
            with self.subTest(script):
                shop.deploy(shop.release("a", f'cd "$1"; {script}'))
                shop.deploy(shop.release())
                self.assertEqual((shop.folder / "drained").read_text(), "child 0, signals 1")
                (shop.folder / "drained").unlink()

    def test_a_child_gets_sigterm_although_its_parent_uses_up_the_grace_period(self):
        shop = self.shop("a")
        child = """sh -c 'trap "touch drained; exit" TERM; (: >a.up; exec sleep 600) & wait'"""
        shop.deploy(shop.release("a", f'cd "$1"; trap : TERM; {child} & while :; do wait; done'))
        shop.deploy(shop.release(), "--grace", "2s")
        self.assertTrue((shop.folder / "drained").exists())

    def test_a_restart_rolls_through_the_hosts_and_stops_at_one_that_fails(self):
        shop = self.shop("a", "b")
        self.assert_refused(self.cluster.run("deploy", "restart", shop.name), "has no release to restart", 3)
        old, new = shop.release(), shop.release("a", '[ ! -e "$1/broken" ] || { echo wrong password >&2; exit 1; }')
        shop.deploy(old)
        shop.deploy(new)
        shop.take_events()
        self.assertIn("restart 3 of", self.cluster.ok("deploy", "restart", shop.name))
        self.assertEqual(shop.take_events(), ["stop a", "start a", "stop b", "start b"])

        (shop.folder / "broken").touch()
        done = self.cluster.run("deploy", "restart", shop.name)
        self.assert_refused(done, "has failed: a: the restarted program exited with status 1: wrong password")
        self.assertEqual(shop.take_events(), ["stop a"])
        self.cluster.ok("deploy", "revert", shop.name)
        self.assertEqual(shop.digests(), {sha256(old)})

        older = {name: value for name, value in shop.hosts()["a"].items() if name != "can_restart"}
        self.cluster.ok("kv", "put", f"deploy/{shop.name}/hosts/older", json.dumps(older | {"name": "older"}))
        self.assertIn(b"the launcher of older is too old", self.cluster.run("deploy", "restart", shop.name).stderr)

    def test_the_program_outlives_the_ticket_and_a_new_one_is_taken_from_its_file(self):
        shop = self.shop("a")
        shop.deploy(shop.release())
        shop.close()
        shop.take_events()
        ticket = shop.folder / "ticket"
        ticket.write_text(self.cluster.ok("ticket", "create", "--valid", "5s").split()[0])
        shop.launch("a", options=("--ticket", f"@{ticket}"), ticket="", wait=False)
        until(lambda: "GRANT_EXPIRED" in (errors := shop.launchers["a"].errors()) or "ticket expired" in errors)
        ticket.write_text(self.cluster.restricted("kv-read:other/"))
        until(lambda: "kv-read" in shop.launchers["a"].errors())
        ticket.write_text(self.cluster.ticket)
        until((shop.folder / "a.up").exists)
        self.assertEqual(shop.take_events(), ["start a"])
        until(lambda: self.cluster.run("deploy", "restart", shop.name).returncode == 0)
        self.assertEqual(shop.take_events(), ["stop a", "start a"])

    def test_a_ticket_with_too_few_permissions_is_corrected_in_its_file(self):
        shop = self.shop()
        ticket, archive = shop.folder / "ticket", shop.release()
        ticket.write_text(self.cluster.restricted("kv-read:deploy/", "kv-write:deploy/"))
        shop.launch("a", options=("--ticket", f"@{ticket}"), ticket="")
        errors = shop.launchers["a"].errors
        ticket.write_text("no ticket")
        until(lambda: "error:" in errors())
        self.assertIn("blob-read", shop.deploy(archive, state="refused")["cause"])
        ticket.write_text(self.cluster.ticket)
        until(lambda: "using the new ticket" in errors())
        shop.deploy(archive)

    def test_a_host_that_has_missed_a_restart_restarts_on_its_return(self):
        shop = self.shop("a", "c")
        ticket, archive = shop.folder / "ticket", shop.release()
        ticket.write_text(self.cluster.ticket)
        shop.launch("b", options=("--ticket", f"@{ticket}"), ticket="")
        shop.deploy(archive)
        shop.launchers["c"].end()
        ticket.write_text(self.cluster.restricted("kv-read:other/"))
        until(lambda: "kv-read" in shop.launchers["b"].errors())
        self.cluster.run("kv", "remove", f"deploy/{shop.name}/hosts/b")  # its lease would take 10 s
        until(lambda: set(shop.hosts()) == {"a"})
        self.assertIn("restart when they return: b, c", self.cluster.ok("deploy", "restart", shop.name))
        shop.deploy(archive)  # the restart is no longer the newest rollout
        shop.take_events()
        shop.launch("c")
        until(lambda: shop.hosts()["c"]["healthy"])
        ticket.write_text(self.cluster.ticket)
        until(lambda: "start b" in (shop.folder / "events").read_text() and shop.hosts()["b"]["healthy"])
        shop.deploy(archive)
        self.assertEqual(shop.take_events(), ["start c", "stop b", "start b"])

    def test_mistakes_are_named(self):
        shop = self.shop("a")
        launch = "deploy", "launch", shop.name, "--trust", f"{shop.key}.pub", "--state"
        members = ("deploy", "launch", "members", "--trust", f"{shop.key}.pub", "--state", shop.folder / "m", "--")
        for arguments, text, status in [
            (("deploy", "keygen", shop.key), "exists", 1),
            (("deploy", "sign", "a/b", shop.release(), "--key", shop.key), "cannot name a target", 2),
            (("deploy", "sign", "a", shop.folder, "--key", shop.key), "is not a file", 2),
            (("deploy", "sign", "a", shop.release(), "--key", f"{shop.key}.pub"), "needs the secret key", 2),
            (("deploy", "start", "nobody", shop.release(), "--key", shop.key), "has no host", 3),
            (("deploy", "launch", "a", "--state", "s", "--trust", shop.key, "--", "x"), "line 1: this is a secret", 2),
            ((*launch, shop.folder / "a", "--", "x"), "another launcher uses", 1),
            ((*launch, shop.folder / "b"), "name the program", 2),
            ((*members, "--listen", "127.0.0.1:0"), "--dir is required", 2),
            ((*members, "--listen", "127.0.0.1:0", "--dir", shop.folder / "d"), "holds no node yet", 1),
        ]:
            with self.subTest(arguments):
                self.assert_refused(self.cluster.run(*arguments), text, status)
        twin = self.cluster.start(*launch, shop.folder / "twin", "--name", "a", "--", "x")
        until(lambda: "another host is called a" in twin.errors())
        twin.end()

    def test_restricted_tickets_removal_and_revocation(self):
        shop = self.shop()
        keys = f"deploy/{shop.name}/"
        reader = "kv-read:deploy/.plugin", f"kv-read:{keys}"
        ticket = self.cluster.restricted(*reader, f"kv-write:{keys}", f"blob-read:{keys}")
        shop.launch("a", ticket=ticket)
        archive = shop.release()
        self.assert_refused(
            shop.start(archive, "--key", shop.key, ticket=self.cluster.restricted(*reader)), "blob-write"
        )
        self.assert_refused(self.cluster.run("deploy", "status", "other", ticket=ticket), "kv-read")
        first = shop.deploy(archive)

        self.cluster.ok("deploy", "remove", shop.name)
        self.assertNotIn(keys, self.cluster.ok("blob", "list", "-o", "json"))
        second = shop.deploy(shop.release())
        self.assertEqual(second["id"], first["id"])
        self.assertEqual(shop.digests(), {second["release"]["digest"]})

        self.cluster.revoke(ticket)
        until(lambda: not shop.launchers["a"].running() and not (shop.folder / "a.up").exists())


if __name__ == "__main__":
    unittest.main()
