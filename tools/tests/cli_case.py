"""What the tests of the real `aspen` command share.

With ASPEN_TEST_STORE=NAME, the commands of this folder's tests work in that named store. The first node of each network
creates it, and plants decoys in the default store. A test fails if it touches one.
"""

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import time
import unittest
from pathlib import Path

sys.path += [str(folder / "scripts") for folder in Path(__file__).resolve().parents if (folder / "cmake").is_dir()][:1]

from running import default_signals  # noqa: E402, F401
from cli_decoys import Decoys, Ended  # noqa: E402

ASPEN = os.path.abspath(sys.argv.pop(1))  # of the program that was started
SECONDS_MAX = 60
TESTS = Path(sys.argv[0]).resolve()
STORE = os.environ.get("ASPEN_TEST_STORE", "") if TESTS.parent == Path(__file__).resolve().parent else ""
# Parts of the ids of tests that are skipped in a named store, by reason.
SKIPPED = {
    "it names its stores itself": ["InStore.", "Placement.", "Damage.", "Balance.", "WithQuorum."],
    "it reads the default store's revision in a backup": ["test_backup_verify_and_restore"],
    "it lists the node's actions, which the default store audits": ["test_every_action_is_listed"],
    "it sets a quota on logs, which is the default store's": ["test_it_restarts_without_a_quorum_and_keeps_quotas"],
    "it is about what a ticket lists": ["test_a_ticket_for_less", "test_a_ticket_with_permissions"],
    "`bench` and `wasm` work in the default store": ["test_bench_of_keys_that_stay", "test_every_long_running_command"],
}

_decoys = {}  # by the Server that planted them
_changes = []

if STORE:
    os.environ["ASPEN_STORE"] = STORE


def aspen(*arguments, ticket=None, stdin=b"", timeout=SECONDS_MAX):
    """Runs one command to its end; bytes in, bytes out."""
    environment = {name: value for name, value in os.environ.items() if name != "ASPEN_TICKET"}
    if ticket:
        environment["ASPEN_TICKET"] = ticket
    if STORE and arguments[:2] == ("ticket", "create") and "--allow" in arguments:
        arguments += ("--allow", f"kv-read:nothing/@store={STORE}")
    return subprocess.run(
        [ASPEN, *arguments], input=stdin, capture_output=True, timeout=timeout, env=environment
    )


class Server:
    """A command that runs until it is told to end; `ready` is its first line of output."""

    def __init__(self, *arguments):
        self.process = subprocess.Popen(
            [ASPEN, *arguments], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE
        )
        self.ready = self.process.stdout.readline()
        if STORE and arguments[0] in ("up", "node") and (ticket := self._ticket(arguments)):
            with contextlib.ExitStack() as on_failure:
                on_failure.push(self)
                self._enter_store(ticket)
                on_failure.pop_all()

    def _ticket(self, arguments):
        if self.ready and "--ticket-file" in arguments:
            return Path(arguments[arguments.index("--ticket-file") + 1]).read_text().strip()
        return b'"ticket":"' in self.ready and json.loads(self.ready)["ticket"]

    def _enter_store(self, ticket):
        if "--join" not in self.process.args and aspen("store", "create", STORE, ticket=ticket).returncode == 0:
            _decoys[self] = Decoys(ASPEN, ticket, TESTS.read_text())
            return
        # A test may end a member as soon as another has joined, so the store has to be on the new one by then.
        end = time.monotonic() + SECONDS_MAX
        while "--join" in self.process.args and _is_moving(ticket) and time.monotonic() < end:
            time.sleep(0.05)

    def _leave_store(self):
        if STORE and self.process.args[1] in ("up", "node"):
            _check_decoys()
        if self in _decoys:
            _decoys.pop(self).close()

    def end(self, how=signal.SIGTERM):
        """Returns (exit status, what it said on stderr)."""
        self._leave_store()
        if self.process.poll() is None:
            self.process.send_signal(how)
        try:
            _, stderr = self.process.communicate(timeout=SECONDS_MAX)
        except subprocess.TimeoutExpired:
            self.process.kill()
            raise
        return self.process.returncode, stderr.decode()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._leave_store()
        # Asked first: an `aspen up` that is killed cannot remove its directory.
        if self.process.poll() is None:
            self.process.terminate()
        try:
            self.process.communicate(timeout=SECONDS_MAX)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.communicate()


def _is_moving(ticket):
    status, stores = (aspen(*line.split(), "-o", "json", ticket=ticket) for line in ("status", "store list"))
    if status.returncode or stores.returncode:
        return False
    wanted = min(3, len(json.loads(status.stdout)["members"]))
    mine = [one for one in json.loads(stores.stdout)["stores"] if one["name"] == STORE]
    return any(len(one["nodes"]) < wanted or one["adding"] for one in mine)


def _check_decoys():
    for server, decoys in list(_decoys.items()):
        try:
            _changes.extend(decoys.changes())
        except Ended:
            _decoys.pop(server).close()


def free_port():
    """A UDP port that was free a moment ago."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


class Case(unittest.TestCase):
    def run(self, result=None):
        if STORE:
            self.addCleanup(self._assert_decoys_untouched)
            for reason, parts in SKIPPED.items():
                if any(part in f"{type(self).__name__}.{self._testMethodName}" for part in parts):
                    self.setUp = lambda reason=reason: self.skipTest(f"in a named store: {reason}")
        return super().run(result)

    def _assert_decoys_untouched(self):
        _check_decoys()
        changes, _changes[:] = _changes[:], []
        self.assertEqual(changes, [], "the default store was used")

    def assert_fails(self, result, status, *words):
        """It exits with `status`, says all of `words` on stderr, and nothing on stdout."""
        said = result.stderr.decode()
        self.assertEqual(result.returncode, status, said)
        self.assertEqual(result.stdout, b"")
        for word in words:
            self.assertIn(word, said)

    def json_of(self, result, status=0):
        self.assertEqual(result.returncode, status, result.stderr)
        return json.loads(result.stdout)
