"""A vault with a keeper, for the tests of this layer."""

import json
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any

from layer_case import SECONDS_MAX, Background, Cluster, in_store

MARKER = b"marker-7f3a9c-correct-horse-battery"


def patient(words: tuple[object, ...]) -> tuple[object, ...]:
    """The arguments of `aspen`, with a timeout that a loaded machine meets."""
    return ("secret", *(() if "--timeout" in words else ("--timeout", "1m")), *words)


class Vault:
    def __init__(self, cluster: Cluster, name: str, key: Path | None = None) -> None:
        """Creates the vault, unless a `key` is given, and starts a keeper."""
        self.cluster, self.name = cluster, name
        self.folder = Path(tempfile.mkdtemp(dir=cluster.folder))
        self.key, self.recovery = key or self.folder / "keeper.key", self.folder / "recovery.key"
        if not key:
            self.recovery.write_text(self.ok("init", name, "--key-file", self.key))
        self.keeper = self.serve()

    def serve(self, key: Path | None = None, ticket: str | None = None) -> Background:
        arguments = "secret", "serve", self.name, "--key-file", key or self.key, "--log", "debug"
        keeper = self.cluster.start(*arguments, ticket=ticket)
        assert keeper.line() == f"serving the vault {self.name}"
        return keeper

    def ok(self, *words: object, **options: Any) -> str:
        return self.cluster.ok(*patient(words), **options)

    def json(self, *words: object, **options: Any) -> Any:
        return self.cluster.json(*patient(words), **options)

    def fails(self, expected: str, *words: object, **options: Any) -> subprocess.CompletedProcess[bytes]:
        done = self.cluster.run(*patient(words), **options)
        assert done.returncode != 0 and expected in done.stderr.decode(), (words, done.stdout, done.stderr)
        assert MARKER not in done.stderr
        return done

    def ticket(self, *rights: str) -> str:
        return self.ok("ticket", self.name, *rights).strip()

    def accesses(self) -> list[dict[str, Any]]:
        lines = self.cluster.ok("log", "read", in_store(f"secrets/{self.name}/access")).splitlines()
        return [json.loads(line) for line in lines]

    def tool(self, *words: object, stdin: bytes = b"", ticket: str | None = None, **variables: str) -> Any:
        """Runs another program in the vault's folder, with the ticket."""
        environment = self.cluster.environment(ticket) | variables
        command = [str(word) for word in words]
        return subprocess.run(
            command, input=stdin, capture_output=True, cwd=self.folder, env=environment, timeout=SECONDS_MAX
        )

    def tool_ok(self, *words: object, **options: Any) -> bytes:
        done = self.tool(*words, **options)
        assert done.returncode == 0, (words, done.stdout, done.stderr)
        return bytes(done.stdout)


class VaultCase(unittest.TestCase):
    """Its tests share one member, and the vault `v`."""

    cluster: Cluster
    vault: Vault

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(1))
        cls.vault = Vault(cls.cluster, "v")
