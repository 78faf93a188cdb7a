#!/usr/bin/env python3
"""`aspen job`, `aspen schedule`, `aspen hook`, and the sandbox of `aspen worker`.

usage: tools/tests/job_cli_test.py PATH-OF-ASPEN [unittest arguments]
"""

import fcntl
import json
import signal
import socket
import tempfile
import time
import unittest
from pathlib import Path

from cli_case import SECONDS_MAX, Case, Server, aspen

# Leaves a detached grandchild that holds a lock on the file `held` for as long as it lives.
DETACHED = "exec 9>{0}/held; flock 9; (setsid sleep 600 >/dev/null 2>&1 &); exec 9>&-; touch {0}/started; {1}"


def is_draining(pid):
    """Whether a worker has read its first signal, and so has installed its handler for a second Ctrl-C."""
    caught = Path(f"/proc/{pid}/status").read_text().partition("SigCgt:")[2].split()[0]
    return bool(int(caught, 16) & 1 << (signal.SIGINT - 1))


class Jobs(Case):
    @classmethod
    def setUpClass(cls):
        cls.ticket = json.loads(cls.enterClassContext(Server("up", "--nodes", "1", "-o", "json")).ready)["ticket"]

    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_line(self, line, *words):
        return aspen(*line.split(), *words, ticket=self.ticket)

    def worker(self, kind, *words):
        worker = self.enterContext(Server("worker", kind, "--ticket", self.ticket, *map(str, words)))
        self.assertTrue(worker.ready, worker.ready or worker.end())
        return worker

    def job_id(self, kind, number=1):
        """A named store's numbers begin at a multiple of 2^32, as its revisions do."""
        revision = self.json_of(self.run_line("kv list -o json"))["revision"]
        return f"{kind}/{revision - revision % 2**32 + number}"

    def shell(self, kind, script):
        return self.run_line(f"job submit {kind} --wait --attempts-max 1", json.dumps(script))

    def until(self, condition):
        deadline = time.monotonic() + SECONDS_MAX
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.01)

    def lock_is_free(self):
        with open(self.directory / "held") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return False
        return True

    def test_a_command_turns_payloads_into_results_and_logs(self):
        worker = self.worker("upper", "--", "sh", "-c", r'printf "$ASPEN_JOB_ID\n\033[2J" >&2; tr a-z A-Z')
        job = self.job_id("upper")
        self.assertEqual(self.run_line("job submit upper --raw abc --priority -5").stdout.decode(), f"{job}\n")
        self.assertEqual(self.run_line(f"job result {job}").stdout, b"ABC")
        self.assertEqual(self.run_line(f"job logs {job} --follow").stdout.decode(), f"{job}\n\x1b[2J\n")
        self.assertEqual(self.json_of(self.run_line("job list upper -o json"))["priority"], -5)
        self.assertRegex(self.run_line(f"job get {job}").stdout, rb"payload +abc")
        self.assertEqual(self.run_line(f"job cancel {job}").returncode, 3)
        self.assertEqual(worker.end()[0], 0)

    def test_a_script_gets_only_what_was_granted(self):
        for name in "in", "out":
            (self.directory / name).mkdir()
        (self.directory / "in/data").write_text("granted")
        (self.directory / "other").write_text("private")
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        connect = f"bash -c 'exec 3<>/dev/tcp/127.0.0.1/{listener.getsockname()[1]}'"
        self.worker(
            "box", "--shell", "--memory", "64MiB", "--read", self.directory / "in", "--write", self.directory / "out"
        )
        self.worker("net", "--shell", "--network", "--env", "A=b")
        self.assertEqual(self.shell("box", f"cd {self.directory}; tee out/copy <in/data").stdout, b"granted")
        self.assertEqual((self.directory / "out/copy").read_text(), "granted")
        self.assertEqual(self.shell("net", f"{connect} && echo $A$ASPEN_TICKET").stdout, b"b\n")
        for script, said in [
            (f"cat {self.directory}/other", "No such file"),
            (f"touch {self.directory}/in/new", "Read-only"),
            (connect, "exit code 1"),
            ("dd if=/dev/zero bs=100M count=1 | sleep 600", "ran out of its 64 MiB"),
            (["not a script"], "must be a script"),
        ]:
            self.assert_fails(self.shell("box", script), 1, said)

    def test_no_process_outlives_its_job_or_its_worker(self):
        worker = self.worker("detach", "--shell", "--write", self.directory)
        self.assertEqual(self.shell("detach", DETACHED.format(self.directory, "true")).returncode, 0)
        self.until(self.lock_is_free)
        for end in lambda: self.run_line("job cancel", self.job_id("detach", 2)), lambda: worker.end(signal.SIGKILL):
            (self.directory / "started").unlink()
            self.run_line("job submit detach --raw", DETACHED.format(self.directory, "sleep 600"))
            self.until((self.directory / "started").exists)
            self.assertFalse(self.lock_is_free())
            end()
            self.until(self.lock_is_free)

    def test_a_failed_job_is_explained_retried_and_purged(self):
        script = r"""[ "$ASPEN_JOB_ATTEMPT" = 2 ] || { printf 'cause\033[2J\nlast\n' >&2; exit 7; }"""
        self.worker("mail", "--", "sh", "-c", script)
        self.assert_fails(self.run_line("job submit mail --wait --attempts-max 1 --header a=b"), 1, "exit code 7: last")
        mail = self.job_id("mail")
        job = self.json_of(self.run_line(f"job get {mail} -o json"))
        self.assertEqual((job["headers"], job["failures"][0]["trace"]), ({"a": "b"}, "cause\x1b[2J\nlast"))
        self.assertIn(rb"    cause\x1b[2J", self.run_line(f"job get {mail}").stdout)
        self.assertIn(b"last\nattempt 1 failed: exit code 7: last\n", self.run_line(f"job logs {mail}").stdout)
        self.assertIn(b"job kind mail has 1 failed job", self.run_line("doctor").stdout)
        self.assertEqual(self.run_line("job pause mail").stdout, b"mail is paused\n")
        self.assertEqual(self.run_line(f"job retry {mail}").returncode, 0)
        self.assertIn(b"kind mail is paused", self.run_line(f"job result {mail} --timeout 1s").stderr)
        self.assertEqual(self.run_line("job resume mail").stdout, b"mail is resumed\n")
        self.assertEqual(self.run_line(f"job result {mail}").returncode, 0)
        self.run_line("job submit a-much-longer-name")
        head, *rows = self.run_line("job list --order newest --limit 2 --since 1h").stdout.decode().splitlines()
        self.assertEqual([row[head.index("STATE") :].split()[0] for row in rows], ["ready", "succeeded"])
        self.assertEqual(self.json_of(self.run_line("job purge mail -o json"))["purged"], 1)

    def test_a_stopping_worker_hands_its_job_back(self):
        started = self.directory / "started"
        self.run_line("job submit export --attempts-max 1")
        script = f"touch {started}; until [ -e {self.directory}/term ]; do sleep 0.02; done; exit 143"

        def interrupt_twice(worker):
            worker.process.send_signal(signal.SIGINT)
            self.until(lambda: is_draining(worker.process.pid))
            return worker.end(signal.SIGINT)

        def end_command_too(worker):
            worker.process.terminate()
            (self.directory / "term").touch()
            return worker.end()

        for grace, end in ("50ms", Server.end), ("1h", interrupt_twice), ("1h", end_command_too):
            worker = self.worker("export", "--grace", grace, "--write", self.directory, "--", "sh", "-c", script)
            self.until(started.exists)
            started.unlink()
            self.assertEqual(end(worker)[0], 130 if end is interrupt_twice else 0)
            job = self.json_of(self.run_line("job get -o json", self.job_id("export")))
            self.assertEqual((job["state"], job["attempt"]), ("ready", 0))

    def test_a_signal_is_kept_and_listed(self):
        job = self.run_line("job submit approve").stdout.decode().strip()
        self.assertEqual(self.run_line(f"job signal {job} yes [1]").stdout.decode(), f"{job} has the signal yes\n")
        event = json.loads(self.run_line(f"job history {job} -o json").stdout)
        self.assertEqual((event["kind"], event["name"], event["value"]), ("signal", "yes", "[1]"))
        self.assertRegex(self.run_line(f"job history {job}").stdout, rb"signal +yes +\S*\[1\]")
        self.run_line(f"job cancel {job}")
        self.assertIn(b"has ended", self.run_line(f"job signal {job} yes").stderr)

    def test_schedules_and_hooks(self):
        self.assertEqual(
            self.run_line("schedule set report --time-zone Asia/Tokyo --cron", "0 9 * * mon").returncode, 0
        )
        first = self.json_of(self.run_line("schedule next -o json", "0 0 * * 1"))["ticks"][0]["time"]
        self.assertIn(first, self.run_line("schedule list").stdout.decode())
        self.assertEqual(self.run_line("hook set index --prefix docs/").returncode, 0)
        self.assertIn(b"docs/", self.run_line("hook list").stdout)
        for line in "schedule remove report", "hook remove index":
            self.assertEqual([self.run_line(line).returncode for _ in range(2)], [0, 1])

    def test_bad_input(self):
        for line, status, said in [
            ("job submit k {", 1, "--raw"),
            ("job submit k --priority 500", 2, "-100 to 100"),
            ("job logs 17", 1, "KIND/NUMBER"),
            ("job retry k/9", 1, "does not exist"),
            ("job list --order up", 1, "newest or oldest"),
            ("job list --since soon", 2, "give an age"),
            ("job purge k --state ready", 1, "cancel them first"),
            ("schedule set k", 2, "--every or --cron"),
            ("schedule set k --cron @often", 1, "five fields"),
            ("worker k", 2, "--shell"),
            ("worker k --shell --read /no/such/path", 2, "does not exist"),
            ("worker k -- no-such-program", 1, "no program"),
        ]:
            self.assert_fails(self.run_line(line), status, said)


if __name__ == "__main__":
    unittest.main()
