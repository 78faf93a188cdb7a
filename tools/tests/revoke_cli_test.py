"""Revocation and expiry with real `aspen node` processes."""

import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from cli_case import ASPEN, SECONDS_MAX, STORE, Case, Server, aspen


class Revoke(Case):
    def setUp(self):
        self.dir = Path(tempfile.mkdtemp(prefix="aspen-cli-test-"))
        self.addCleanup(shutil.rmtree, self.dir)
        self.founder = self.start("a", "--bootstrap", "--no-print-ticket", "--ticket-file", self.dir / "ticket")
        self.ticket = (self.dir / "ticket").read_text().strip()

    def start(self, name, *arguments, listen="127.0.0.1:0"):
        server = Server("node", "--dir", self.dir / name, "--listen", listen, *arguments)
        self.addCleanup(server.__exit__)
        server.facts = json.loads(server.ready)
        return server

    def admin(self, *arguments):
        return self.json_of(aspen(*arguments, "-o", "json", ticket=self.ticket))

    def create(self, *arguments):
        return self.admin("ticket", "create", *arguments)["ticket"]

    def most_connections(self) -> int:
        metrics = aspen("metrics", ticket=self.ticket).stdout
        return max(int(count) for count in re.findall(rb"^aspen_net_connections\S* (\d+)", metrics, re.MULTILINE))

    def assert_revoked(self, ticket):
        self.assert_fails(aspen("status", ticket=ticket), 1, "PERMISSION_DENIED", "was revoked")

    def test_a_follower_enforces_it_after_a_crash_without_a_quorum(self):
        follower = self.start("b", "--join", self.ticket)
        lost, kept = self.create("--prefix", "a"), self.create("--prefix", "a")
        (self.dir / "lost").write_text(lost + "\n")
        entry = self.admin("ticket", "revoke", f"@{self.dir}/lost")
        follower.end(signal.SIGKILL)
        _, log = self.founder.end(signal.SIGKILL)
        self.assertNotIn("aspen1", self.founder.ready.decode() + log)
        self.assertEqual(entry["id"], self.admin("ticket", "inspect", lost)["id"])
        self.start("b", listen=follower.facts["listen"])
        self.assert_revoked(lost)
        self.assertEqual(aspen("status", ticket=kept).returncode, 0)

    def test_sigterm_ends_a_member_that_is_replacing_its_ticket_file(self):
        lost = self.create("--prefix", "a")
        file = self.dir / "ticket"
        file.unlink()
        os.mkfifo(file)  # holds the member at the point where it reads the old ticket
        self.admin("ticket", "revoke", lost)
        with file.open("w") as pipe:
            file.unlink()
            # On one core and without preemption, the signal is more often seen before the engine has made the ticket.
            for thread in map(int, os.listdir(f"/proc/{self.founder.process.pid}/task")):
                os.sched_setaffinity(thread, {min(os.sched_getaffinity(0))})
                os.sched_setscheduler(thread, os.SCHED_BATCH, os.sched_param(0))
            self.founder.process.terminate()
            pipe.write(lost)
        self.assertEqual(self.founder.process.wait(SECONDS_MAX), 0)

    def test_remove_revokes_the_ticket_once_no_member_needs_it(self):
        shared = self.create("--role", "member")
        b, c = (self.start(name, "--join", shared).facts["node_id"] for name in "bc")
        shared_id = self.admin("ticket", "inspect", shared)["id"]
        first = self.admin("member", "remove", "--revoke", b)
        self.assertEqual(first["revoked"], [b])
        self.assertIn(f"aspen ticket revoke {shared_id}", first["warning"])
        self.assertEqual(self.admin("member", "remove", "--revoke", c)["revoked"], [c, shared_id])
        self.assert_revoked(shared)
        self.assertEqual([row["id"] for row in self.admin("ticket", "revoked")["revocations"]], [b, c, shared_id])

    def test_it_lists_what_the_ticket_leaves_behind(self) -> None:
        lost = self.create("--allow", "job:a/")
        self.assertEqual(aspen("schedule", "set", "a/k", "--every", "1h", ticket=lost).returncode, 0)
        name = f'a/k default in store "{STORE}"' if STORE else "a/k default"
        left = [{"kind": "schedule", "name": name, "fate": "stopped"}]
        self.assertEqual(self.admin("ticket", "belongings", lost)["belongings"], left)
        self.assertEqual(self.admin("ticket", "revoke", lost)["belongings"], left)
        said = aspen("ticket", "revoke", lost, ticket=self.ticket).stdout
        self.assertRegex(said, rf"is revoked\n.*\nschedule +{name} +stopped".encode())
        self.assertEqual([row["kind"] for row in self.admin("object", "list", "a/")["objects"]], ["job-kind"])
        self.admin("object", "remove", "job-kind", "a/k")
        self.assertEqual(self.admin("ticket", "belongings", lost)["belongings"], [])

    def test_every_long_running_command_exits_with_the_reason(self) -> None:
        lost = self.create("--role", "member")
        self.start("b", "--join", self.ticket)
        lease = self.admin("lease", "grant", "1h")["lease"]
        job = self.admin("job", "submit", "unserved")["id"]
        for setup in (["log", "create", "log"], ["bus", "emit", "bus", "{}"]):
            self.assertEqual(aspen(*setup, ticket=self.ticket).returncode, 0)
        commands = [
            *("watch", "sub news", "pub news", "log read log --follow", "log append log", "bus read bus --follow"),
            *("collection list map m --watch", "registry watch s", "registry register s host:1", "queue put in"),
            *("queue take out --timeout 1h", "lock a", "lock b -- sleep 600", "elect e --observe", "worker k -- cat"),
            *(f"job result {job} --timeout 1h", f"job logs {job} --follow", f"lease keep-alive {lease} --run"),
            *(f"blob serve store {self.dir}", "wasm host", "probe_args --idle"),
            f"ping {self.founder.facts['node_id']} --count 9 --interval 1h",
            f"node --dir {self.dir}/c --listen 127.0.0.1:0 --join {lost}",
        ]
        environment = {**os.environ, "ASPEN_TICKET": lost, "ASPEN_PLUGIN_PATH": str(Path(ASPEN).parents[1] / "plugins")}
        running = {}
        for command in commands:
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.DEVNULL, "stderr": subprocess.PIPE}
            running[command] = self.enterContext(subprocess.Popen([ASPEN, *command.split()], env=environment, **pipes))
            self.addCleanup(running[command].kill)
        deadline = time.monotonic() + SECONDS_MAX
        while self.most_connections() < len(commands) + 2:
            ended = {command: one.stderr.read() for command, one in running.items() if one.poll() is not None}
            self.assertEqual(ended, {})
            self.assertLess(time.monotonic(), deadline)
        self.admin("ticket", "revoke", lost)
        for command, process in running.items():
            with self.subTest(command[:30]):
                self.assertEqual(process.wait(SECONDS_MAX), 1)
                self.assertIn(b"was revoked", process.stderr.read())

    def test_a_member_reports_its_expiry(self):
        member = self.start("b", "--join", self.create("--role", "member", "--valid", "4s"))
        self.assertIn("ticket expires in", str(self.admin("status")["members"]))
        deadline = time.monotonic() + SECONDS_MAX
        while "ticket expired" not in str(self.admin("status")["members"]):
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.3)
        log = b""
        while b"the member's ticket expired" not in log and member.process.poll() is None:
            log += member.process.stderr.readline()
        self.assertRegex(log, rb"(?s)ticket expires in.*ticket expired.*--join")


if __name__ == "__main__":
    unittest.main()
