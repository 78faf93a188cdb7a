#!/usr/bin/env python3
"""Jobs of `aspen worker` that are submitted with permissions, secrets and paths.

usage: tools/tests/job_rights_cli_test.py PATH-OF-ASPEN [unittest arguments]
"""

import json
import os
import signal
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from cli_case import ASPEN, SECONDS_MAX, STORE, Case, Server, aspen

Done = subprocess.CompletedProcess[bytes]
PROGRAM = [f"--read={Path(ASPEN).resolve().parents[1]}"]  # with its libraries
USE_PROGRAM = f"--path={Path(ASPEN).resolve().parents[1]}"
ASPEN_INSIDE = Path(ASPEN).resolve()


class JobRights(Case):
    ticket: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.ticket = json.loads(
            cls.enterClassContext(Server("up", "--nodes", "1", "-o", "json")).ready
        )["ticket"]

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def do(self, *words: str) -> str:
        done = aspen(*words, ticket=self.ticket)
        self.assertEqual(done.returncode, 0, done.stderr)
        return str(done.stdout.decode().strip())

    def narrow(self, *allowed: str) -> str:
        return self.do(
            "ticket",
            "create",
            *(word for entry in allowed for word in ("--allow", entry)),
        )

    def worker(self, kind: str, *words: str, ticket: str = "") -> Server:
        worker = self.enterContext(
            Server("worker", kind, "--shell", "--ticket", ticket or self.ticket, *words)
        )
        self.assertTrue(worker.ready, worker.ready or worker.end())
        return worker

    def shell(self, kind: str, script: str, *words: str, ticket: str = "") -> Done:
        line = [
            "job",
            "submit",
            kind,
            "--wait",
            "--attempts-max=1",
            *words,
            json.dumps(script),
        ]
        return aspen(*line, ticket=ticket or self.ticket)

    def wait_for(self, path: Path) -> None:
        end = time.monotonic() + SECONDS_MAX
        while not path.exists():
            self.assertLess(time.monotonic(), end, f"no job has made {path}")
            time.sleep(0.02)

    def test_a_job_has_its_permissions_until_its_attempt_ends(self) -> None:
        self.do("kv", "put", "ci/a", "tea")
        self.worker(
            "keys",
            "--network",
            "--allow=kv-read:ci/",
            *PROGRAM,
            ticket=self.narrow("job", "kv-read", "invite"),
        )
        rights = ["--allow=kv-read:ci/a", USE_PROGRAM]
        done = self.shell(
            "keys",
            f"{ASPEN_INSIDE} kv get ci/a && echo && cat /run/aspen/ticket",
            *rights,
        )
        self.assertEqual(done.stdout.split()[:1], [b"tea"], done.stderr)
        self.assert_fails(
            aspen("kv", "get", "ci/a", ticket=done.stdout.split()[1].decode()),
            1,
            "attempt of a job",
        )
        self.assert_fails(
            self.shell(
                "keys",
                f"{ASPEN_INSIDE} kv get ci/b 2>&1 | head -n1 >&2; false",
                *rights,
            ),
            1,
            "ci/a",
        )
        self.assert_fails(
            self.shell("keys", "true", "--allow=kv-read:other/"),
            1,
            "kv-read:other/",
            "worker's `allow`",
        )
        self.assert_fails(
            self.shell("keys", "true", *rights, ticket=self.narrow("job")),
            1,
            "kv-read:ci/a",
            "submitter",
        )
        self.assert_fails(
            self.shell("keys", "true", *rights, "--header=sandbox-network=off"),
            1,
            "--network",
        )

    def test_the_ticket_ends_when_the_worker_is_killed(self) -> None:
        worker = self.worker(
            "killed",
            "--network",
            "--allow=kv-read",
            "--lease=2s",
            f"--write={self.folder}",
        )
        script = f"cd {self.folder}; grep -o 'aspen-job-[^ /]*' /proc/self/mountinfo >place; "
        script += "cp /run/aspen/ticket a; mv a b; sleep 600"
        self.do(
            "job",
            "submit",
            "killed",
            "--allow=kv-read:ci/",
            f"--path={self.folder}:rw",
            json.dumps(script),
        )
        self.wait_for(self.folder / "b")
        ticket = (self.folder / "b").read_text().strip()
        self.assertNotIn(
            b"attempt of a job", aspen("kv", "get", "ci/a", ticket=ticket).stderr
        )
        worker.end(signal.SIGKILL)
        left = Path("/dev/shm", (self.folder / "place").read_text().strip())
        os.utime(left, (0, 0))
        self.worker("next", "--allow=kv-read")
        self.assertFalse(left.exists())
        end = time.monotonic() + SECONDS_MAX
        while (
            b"attempt of a job" not in aspen("kv", "get", "ci/a", ticket=ticket).stderr
        ):
            self.assertLess(time.monotonic(), end, "the ticket still works")
            time.sleep(0.2)

    def test_a_job_has_only_its_paths_and_never_the_workers_ticket(self) -> None:
        for name in ("src", "out/kept", "out/own", "keys"):
            (self.folder / name).mkdir(parents=True)
        source, out, keys = (self.folder / name for name in ("src", "out", "keys"))
        (keys / "ticket").write_text(self.ticket)
        (out / "link").symlink_to(keys)
        grants = [
            f"--read={source}",
            f"--read={keys}",
            f"--write={out}",
            f"--read={out}/kept",
        ]
        self.worker(
            "paths",
            *grants,
            f"--env=ASPEN_TICKET={self.ticket}",
            ticket=f"@{keys}/ticket",
        )
        look = f"cat /proc/*/environ /proc/*/cmdline {keys}/ticket 2>/dev/null | grep -ac aspen[1]; ls {self.folder}"
        self.assertEqual(
            self.shell("paths", look, f"--path={source}").stdout, b"0\nsrc\n"
        )
        self.assertEqual(
            self.shell("paths", f"test ! -e {self.folder}", "--confined").returncode, 0
        )
        self.assertEqual(
            self.shell("paths", f'test "$ASPEN_TICKET" && ls {keys}').stdout,
            b"ticket\n",
        )
        self.assertEqual(
            self.shell(
                "paths", f"touch {out}/own/a", f"--path={out}/own/:rw"
            ).returncode,
            0,
        )
        for script, path, said in [
            (f"touch {out}/b", f"{out}", "Read-only"),
            (f"touch {out}/kept/b", f"{out}:rw", "Read-only"),
            ("true", f"{out}/kept:rw", "--write does not allow"),
            ("true", f"{source}/..", "--read does not allow"),
            ("true", f"{source}2", "--read does not allow"),
            ("true", f"{out}/link", "symbolic link"),
            ("true", f"{out}/none", "No such file"),
            ("true", f"{keys}", "the worker's ticket"),
        ]:
            self.assert_fails(self.shell("paths", script, f"--path={path}"), 1, said)
        self.assert_fails(
            aspen(
                "worker",
                "k",
                "--shell",
                "--allow=call",
                "--read=/dev",
                ticket=self.ticket,
            ),
            2,
            "/dev/shm",
        )

    def test_what_a_job_makes_has_no_more_than_its_paths(self) -> None:
        for team in ("shop", "payroll"):
            (self.folder / team).mkdir()
        shared = ["--network", "--allow=job:=heirs", f"--read={self.folder}", *PROGRAM]
        self.worker("heirs", "--require-rights", "--concurrency=2", *shared)
        self.assert_fails(self.shell("heirs", "true"), 1, "only jobs with rights")
        rights = ["--allow=job:=heirs", USE_PROGRAM, f"--path={self.folder}/shop"]
        submit = f"{ASPEN_INSIDE} job submit heirs --raw 'ls {self.folder}' --wait"
        self.assertEqual(self.shell("heirs", submit, *rights).stdout.split(), [b"shop"])
        child = json.loads(self.do("job", "get", "heirs/3", "-o", "json"))
        self.assertEqual(child["rights"], "inherited")
        self.assertIn(f"{self.folder}/shop", child["paths"])
        schedule = f"{ASPEN_INSIDE} schedule set heirs --every 1h --path {self.folder}"
        schedule += " 2>&1 | head -n1 >&2; false"
        self.assert_fails(self.shell("heirs", schedule, *rights), 1, "the path")

    def test_a_job_gets_the_secrets_that_both_allow(self) -> None:
        if aspen("secret", "--help").returncode != 0:
            self.skipTest("the secrets layer is not built")
        key = f"--key-file={self.folder}/key"
        self.do("secret", "init", "prod", key)
        self.enterContext(
            Server("secret", "serve", "prod", key, "--ticket", self.ticket)
        )
        self.do("secret", "put", "prod/db/password", "hunter 2")
        self.worker("vault", "--allow=kv-read:secrets/prod/secret/db/")
        reader = self.do("secret", "ticket", "prod", "--read=db/", "--allow=job:vault")
        asked = "--secret=PW=prod/db/password"
        self.assertEqual(
            self.shell("vault", 'echo "$PW$ASPEN_TICKET"', asked, ticket=reader).stdout,
            b"hunter 2\n",
        )
        self.assert_fails(
            self.shell("vault", "true", asked, ticket=self.narrow("job")),
            1,
            "prod/db/password",
            "submitter",
        )
        self.assert_fails(
            self.shell("vault", "true", "--secret=PW=prod/web"),
            1,
            "prod/web",
            "worker's `allow`",
        )
        self.assert_fails(
            self.shell("vault", "true", "--secret=PATH=prod/db/password"),
            1,
            "sets that variable",
        )
        self.assertIn(
            b"LD_",
            self.shell("vault", "true", "--secret=LD_PRELOAD=prod/db/password").stderr,
        )

    @unittest.skipIf(STORE, "it names its stores itself")
    def test_a_job_of_a_named_store_reaches_no_other(self) -> None:
        self.do("store", "create", "team")
        self.do("kv", "put", "--store=team", "ci/s", "inside")
        self.do("kv", "put", "ci/s", "outside")
        self.worker("far", "--store=team", "--network", "--allow=kv-read", *PROGRAM)
        rights = ["--store=team", "--allow=kv-read:ci/", USE_PROGRAM]
        script = f"{ASPEN_INSIDE} kv get ci/s; env -u ASPEN_STORE {ASPEN_INSIDE} kv get ci/s; true"
        done = self.shell(
            "far",
            script,
            *rights,
            ticket=self.narrow("job:far", "kv-read:ci/@store=team"),
        )
        self.assertEqual(done.stdout.strip(), b"inside", done.stderr)
        self.assert_fails(
            self.shell(
                "far", "true", "--store=team", "--allow=kv-read:ci/@store=other"
            ),
            1,
            "@store=other",
        )


if __name__ == "__main__":
    unittest.main()
