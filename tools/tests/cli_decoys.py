"""Decoys in the default store, with the names that a file of tests uses in its named store."""

import json
import re
import signal
import subprocess

NAME = r"(\w[\w/.-]{0,40})"
BETWEEN = r"""(?:", "| )"""  # tests write commands as lines or as lists of words
LISTINGS = "kv list", "object list", "job list", "daemon list", "actor list", "schedule list", "hook list"
LISTINGS += "lease list", "index list", "quota list", "queue list"
# Of a listing's members, these stay the same for as long as nothing is touched.
STEADY = {"key", "mod_revision", "kind", "name", "id", "state", "prefix", "ready", "delayed", "put"}


class Ended(Exception):
    """The test has ended the network or its quorum."""


class Decoys:
    def __init__(self, program, ticket, source):
        self._command = [program, "--ticket", ticket, "--store", ""]
        self._workers = []

        def names(*commands):
            before = "|".join(command.replace(" ", BETWEEN) for command in commands)
            return sorted(set(re.findall(rf"\b(?:{before}){BETWEEN}{NAME}", source)))

        for key in names("kv put", "kv get"):
            self._run("kv", "put", key, "decoy")
        for queue in names("queue put"):
            self._run("queue", "put", queue, "decoy")
        for kind in names("job submit"):
            self._run("job", "submit", kind, "--delay", "24h")
            command = [*self._command, "worker", kind, "--", "false"]
            self._workers.append(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
            self._workers[-1].stdout.readline()
        self._before = self._contents()

    def changes(self):
        """Since the last call. Work that a decoy worker got is among them, as a failed job."""
        before, self._before = self._before, self._contents()
        return sorted(before ^ self._before)

    def close(self):
        for worker in self._workers:
            worker.send_signal(signal.SIGKILL)
            worker.communicate()

    def _run(self, *words):
        result = subprocess.run([*self._command, "--timeout", "5s", *words], capture_output=True, text=True)
        if re.search("UNAVAILABLE|DEADLINE_EXCEEDED|PERMISSION_DENIED|GRANT_EXPIRED", result.stderr):
            raise Ended(result.stderr)
        assert result.returncode == 0, (words, result.stderr)
        return result.stdout

    def _contents(self):
        found = set()
        for listing in LISTINGS:

            def note(row, listing=listing):
                found.add(f"{listing}: { {name: value for name, value in row.items() if name in STEADY} }")

            documents = self._run(*listing.split(), "-o", "json").replace("}\n{", "},{")  # `job list` prints several
            json.loads(f"[{documents}]", object_hook=note)
        return found
