#!/usr/bin/env python3
"""Every operator's tool covers all stores, and a store without a quorum hides no other.

usage: tools/tests/all_stores_cli_test.py PATH-OF-ASPEN PATH-OF-STORE-HOST [unittest arguments]
"""

import json
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from cli_case import SECONDS_MAX, Case, Server, aspen

STORE_HOST = sys.argv.pop(1)
STORES = ("", "t/east", "t/west")  # the last is on a member of its own


class Tool(NamedTuple):
    """A command, and patterns of what it prints. {S} stands for each named store that has a quorum."""

    line: str
    of_default: str = ""
    of_named: str = ""
    status: int = 0
    of_lost: str = ""  # when t/west has no quorum
    status_lost: int | None = None


HINT = "this is the default store; --store NAME shows a named one: t/east, t/west"
TOP = "top --once --interval 100ms"
TOOLS = (
    Tool("health", of_lost="^unhealthy\n  store t/west has 0 of 1 replicas, and no quorum", status_lost=1),
    Tool("doctor", "jobs +job kind t/resize", 'in store "{S}", job kind t/resize',
         of_lost="failure +copies +store t/west .* no quorum", status_lost=1),
    Tool("doctor", 'quota of "t/" has 9. of 100 keys', 'quota of "t/" in store "{S}" has 9. of 100 keys',
         of_lost='store "t/west" was not checked', status_lost=1),
    Tool(TOP, "^  mail +1 ", "^  mail@store={S} +1 ", of_lost="NO QUORUM: 1(?s:.*)store t/west +no quorum"),
    Tool(TOP, "^  t/resize +0 +1 ", "^  t/resize@store={S} +0 +1 "),
    Tool(TOP, "^  echo +1 +1 ", "^  echo@store={S} +1 +1 "),
    Tool(TOP, "^  orphan +", "^  orphan@store={S} +"),
    Tool(TOP + " --store t/east", r"QUEUES.*\n  mail .*\n6 DAEMONS.*\n  echo .*\n7 MIGRATIONS"),
    Tool(TOP + " --store absent", 'no store "absent"', status=1),
    Tool("metrics", "^aspen_daemon_unhosted{.*} 1", '^aspen_stores_daemon_unhosted{.*store="{S}"} 1',
         of_lost='^aspen_copies_unavailable_object{.*"store t/west"} 1'),
    Tool("metrics", '^aspen_daemon_running{.*"echo"} 1', '^aspen_daemon_running{.*"echo@store={S}"} 1'),
    Tool("metrics", "^aspen_actors_kinds{.*} 3", '^aspen_stores_queues_ready{.*"{S}/mail"} 1'),
    Tool("ticket belongings {team}", "t/tick default +stopped", 'tick default in store "{S}"',
         of_lost="^store +t/west +not listed"),
    Tool("hosts", HINT),
    Tool("object list", HINT),
    Tool("quota list", HINT),
    Tool("audit", HINT),
    Tool("force freeze --dry-run", "also in the named stores: t/east, t/west"),
)  # fmt: skip


class Cluster(Case):
    def setUp(self):
        self.dir = Path(
            self.enterContext(tempfile.TemporaryDirectory(prefix="aspen-cli-test-"))
        )
        self.servers, self.ready, self.hosts = {}, {}, []
        self.ticket = self.start("a", "--bootstrap", "--metrics-listen", "127.0.0.1:0")[
            "ticket"
        ]

    def start(self, name, *how):
        listen = self.ready[name]["listen"] if name in self.ready else "127.0.0.1:0"
        server = self.servers[name] = self.enterContext(
            Server("node", "--dir", self.dir / name, "--listen", listen, *how)
        )
        self.assertTrue(server.ready, server.ready or server.end())
        self.ready[name] = json.loads(server.ready)
        return self.ready[name]

    def host(self, kind, *stores):
        command = [STORE_HOST, self.ticket, kind, *stores]
        process = self.enterContext(
            subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        )
        self.hosts.append(process)
        self.addCleanup(process.kill)
        return process.stdout.readline().decode().strip()

    def run_line(self, line, *more, ticket=None, stdin=b""):
        """The exit status, and all that it printed."""
        result = aspen(*line.split(), *more, ticket=ticket or self.ticket, stdin=stdin)
        return result.returncode, (result.stdout + result.stderr).decode()

    def expect(self, line, status=0, *patterns, **options):
        got, text = self.run_line(line, **options)
        self.assertEqual(got, status, text)
        for pattern in patterns:
            self.assertRegex(text, re.compile(pattern, re.MULTILINE))
        return text

    def until(self, line, pattern):
        deadline = time.monotonic() + SECONDS_MAX
        while not re.search(pattern, text := self.run_line(line)[1]):
            self.assertLess(time.monotonic(), deadline, text)
            time.sleep(0.2)

    def at_once(self, function, items):
        with ThreadPoolExecutor(4) as pool:
            return list(pool.map(function, items))


class ThreeStores(Cluster):
    def setUp(self):
        super().setUp()
        self.expect("store create t/east --replicas 1")
        self.expect("store create t/west --replicas 1")
        self.start("d", "--join", self.ticket, "--data-only")
        for store, member in ("t/east", "a"), ("t/west", "d"):
            node = self.ready[member]["node_id"]
            self.expect(f"store move {store} --to {node}")
            self.until("store list", rf"{store} +1 +{node[:8]} +{node[:8]} +- ")
        # A move has ended once the old replica is discarded.
        deadline = time.monotonic() + SECONDS_MAX
        while len(found := list(self.dir.glob("*/stores/[0-9]*"))) != 2:
            self.assertLess(time.monotonic(), deadline, found)
            time.sleep(0.1)
        self.team = self.expect("ticket create --prefix t/").split()[0]
        self.first = self.host("echo", *STORES)
        self.host("gone", *STORES)
        self.at_once(self.fill, STORES)
        self.hosts[-1].communicate()

    def fill(self, store):
        option = f"--store={store} " if store else ""
        puts = json.dumps(
            {"then": [{"put": f"t/{number}", "value": "v"} for number in range(95)]}
        )
        self.expect(option + "kv txn -", stdin=puts.encode())
        for line in (
            "quota set t/ --keys 100 --bytes 1MB --covers all",
            "queue put mail x",
            "job submit t/resize",
            "daemon spawn echo visits",
            "daemon spawn gone orphan",
        ):
            self.expect(option + line)
        self.expect(option + "schedule set t/tick --every 1h", ticket=self.team)

    def check_tools(self, lost):
        named = STORES[1:-1] if lost else STORES[1:]
        for store in named:
            self.until("metrics", f'stores_daemon_unhosted.*"{store}"}} 1')
            # Leaders sample these from time to time.
            self.until("metrics", f'stores_queues_ready.*"{store}/mail"}} 1')
            self.until("metrics", f'stores_jobs_.*"{store}/t/resize"}} 1')
        self.until("metrics", 'aspen_queues_ready.*"mail"} 1')
        self.until("metrics", 'aspen_jobs_.*"t/resize"} 1')
        lines = list({tool.line for tool in TOOLS})
        results = dict(self.at_once(lambda line: (line, self.run_line(line.format(team=self.team))), lines))
        for tool in TOOLS:
            status, text = results[tool.line]
            with self.subTest(tool=tool):
                self.assertEqual(
                    status,
                    tool.status_lost if lost and tool.status_lost else tool.status,
                    text,
                )
                patterns = [
                    tool.of_default,
                    *(tool.of_named.replace("{S}", store) for store in named),
                ]
                for pattern in filter(None, [*patterns, tool.of_lost if lost else ""]):
                    self.assertRegex(text, re.compile(pattern, re.MULTILINE))


class WithQuorum(ThreeStores):
    def test_every_tool(self):
        self.check_tools(lost=False)
        for check in (
            self.check_quota_gaps,
            self.check_freeze,
            self.check_drain,
            self.check_backup,
            self.check_verify,
        ):
            with self.subTest(check.__name__):
                check()

    def check_quota_gaps(self):
        self.assertNotIn("leaves out", self.expect("doctor"))
        self.expect("quota set t/ --store t/west")
        self.expect(
            "quota set u/ --bytes 1MB --covers all --store t/east",
            0,
            "leaves out blobs and logs",
        )
        self.expect(
            "doctor",
            0,
            'quota of "t/" leaves out store "t/west".*\n.*quota set "t/" --bytes SIZE --covers all --store "t/west"`',
            'quota of "u/" in store "t/east" leaves out blobs and logs.*\n.*quota set "u/" --bytes SIZE --covers all`',
        )

    def check_freeze(self):
        self.expect("force freeze", 0, "also in the named stores: t/east, t/west")
        self.expect("daemon spawn echo late --store t/west", 1, "frozen")
        self.expect("force thaw")
        key, request, signature = (
            self.dir / name for name in ("key", "request", "signature")
        )
        self.expect(f"operator require 1 {self.expect(f'operator keygen {key}')}")
        for action, status in ("freeze", 1), ("thaw", 0):
            request.write_bytes(
                aspen("force", action, "--request", ticket=self.ticket).stdout
            )
            signature.write_bytes(aspen("operator", "sign", key, request).stdout)
            self.expect(
                f"force submit {request} {signature}",
                0,
                "also in the named stores: t/east, t/west",
            )
            self.expect("daemon spawn echo late --store t/west", status)
        self.expect("daemon stop late --store t/west")

    def check_drain(self):
        self.host("echo", "", "t/east")
        self.expect(
            f"drain {self.first}",
            1,
            'with 1 left: in store "t/west", no other running node',
        )
        self.expect("hosts", 0, f"{self.first} +draining +1 ")
        self.host("echo", "t/west")
        self.expect(f"drain {self.first}", 0, "is drained")
        for store in STORES:
            self.assertNotIn(
                self.first[:8],
                self.expect(
                    f"daemon info visits --store={store}"
                    if store
                    else "daemon info visits"
                ),
            )

    def check_backup(self):
        self.expect("blob put - --pin kept --replicas 2", stdin=bytes(100_000))
        self.expect("log create events")
        self.expect("log append events one")
        rows = (
            r"^t/east +95 +\d+ +\d+$",
            r"^t/west +95 ",
            "total_keys +285$",
            r"blob_bytes +100\d{3}$",
            "log_bytes +[1-9]",
        )
        self.expect(f"backup {self.dir}/copy", 0, "^keys +95$", *rows)
        self.expect(f"verify {self.dir}/copy", 0, *rows)

    def check_verify(self):
        for member, store in ("d", r"\(id 2\)"), ("a", "t/east"):
            self.assertNotIn("ERROR", self.servers[member].end()[1])
            self.expect(
                f"verify {self.dir / member}",
                0,
                f"^{store} +95 ",
                "^blob_bytes +100000$",
                "^ok$",
            )
            for folder in "stores", "blobs":
                shutil.rmtree(self.dir / member / folder)
                self.expect(
                    f"verify {self.dir / member}",
                    1,
                    f"{folder}.* is missing",
                    "^damaged$",
                )


class WithoutQuorum(ThreeStores):
    def test_every_tool(self):
        self.servers["d"].end(signal.SIGKILL)
        self.until("metrics", "copies_unavailable_object")
        self.check_tools(lost=True)
        with urllib.request.urlopen(
            f"http://{self.ready['a']['metrics_listen']}/readyz"
        ) as page:
            self.assertEqual(page.status, 200)
        self.expect("health", 1, "store t/west", ticket=self.team)
        self.expect(
            "force freeze",
            1,
            "also in the named stores: t/east$",
            "did not reach the named stores t/west",
        )
        self.expect("force thaw", 1, "also in the named stores: t/east$")
        self.host("echo", "", "t/east")
        self.expect(f"drain {self.first}", 1, 'in store "t/west", nothing can move')
        self.assertNotIn(
            self.first[:8], self.expect("daemon info visits --store t/east")
        )
        text = self.expect(
            f"ticket revoke {self.team}",
            0,
            'in store "t/east"',
            "do not answer: t/west",
        )
        self.assertNotIn("earlier release", text)
        self.expect(f"backup {self.dir}/full", 1, "store t/west.*stale backup")
        self.expect(
            f"backup --stale {self.dir}/stale", 0, "^t/east +95 ", "lacks store t/west"
        )


class CrashedSurvivor(Cluster):
    def test_a_stale_backup_has_a_new_store(self):
        for name in "b", "c":
            self.start(name, "--join", self.ticket)
        self.until("health", "^healthy")
        self.expect("store create new")
        self.expect("kv put k v --store new")
        self.until("health", "^healthy")
        for server in self.servers.values():
            server.process.kill()
            server.end()
        self.start("a")
        self.assertNotIn(
            "lacks store",
            self.expect(f"backup --stale {self.dir}/stale", 0, "^new +1 "),
        )
        restored = self.enterContext(
            Server(
                "up", "--nodes", "1", "--restore-from", self.dir / "stale", "-o", "json"
            )
        )
        self.expect(
            "kv get k --store new", 0, "^v", ticket=json.loads(restored.ready)["ticket"]
        )


class ManyStores(Cluster):
    def test_the_tools_stay_usable(self):
        def create(store):
            self.expect(f"store create {store} --replicas 1 --timeout 30s")
            self.expect(f"queue put mail x --store {store} --timeout 30s")
            self.expect(f"quota set t/ --bytes 1MB --covers all --store {store}")

        self.at_once(create, [f"s{number:03}" for number in range(256)])
        for line, lines_max, *patterns in (
            ("health", 1, "^healthy"),
            ("doctor", 30, "256 checked", '"s002" and 253 more leaves out blobs'),
            (TOP, 80, r"\(all others\)@store=\* +192 "),
            (TOP + " --store s255", 12, "^  mail +1 "),
            ("force freeze", 2, "and 251 more"),
            ("hosts", 2, "and 251 more"),
            (f"ticket belongings {self.ticket}", 1),
            (f"backup {self.dir}/copy", 280, "^s255 "),
        ):
            with self.subTest(line.split()[0]):
                text = self.expect(line, 0, *patterns)
                self.assertLessEqual(len(text.splitlines()), lines_max, text)


if __name__ == "__main__":
    unittest.main()
