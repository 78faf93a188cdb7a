"""A seeded random history of rotations, encryptions, backups and restores."""

import contextlib
import random
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from layer_case import Cluster
from vault_case import Vault

KEYS = "v/a", "v/b"


@dataclass
class Sealed:
    key: str
    plaintext: str
    ciphertext: str
    rotations: frozenset[int]


class KeyHistory(contextlib.ExitStack):
    """Checks that a backup opens all that depends on no later rotation, and that a version has one key."""

    def __init__(self, seed: int) -> None:
        super().__init__()
        self.chance = random.Random(seed)
        self.step = 0
        self.rotations: frozenset[int] = frozenset()  # the steps whose rotations the running cluster has
        self.backups: list[tuple[Path, frozenset[int]]] = []
        self.sealed: list[Sealed] = []
        self.codes: dict[tuple[str, str], str] = {}  # an HMAC for each key and version
        self.counts: Counter[str] = Counter()

    def run(self, steps: int, opening: str = "") -> None:
        self.vault = Vault(self.enter_context(Cluster(1)), "v")
        for key in KEYS:
            self.vault.ok("key", "create", key)
        kinds = "rotate_vault", "rotate_key", "encrypt", "back_up", "restore"
        for kind in "back_up", *opening.split(), *self.chance.choices(kinds, (2, 2, 4, 2, 1), k=steps), "restore":
            self.step += 1
            getattr(self, kind)()

    def rotate_vault(self) -> None:
        self.vault.ok("rotate", "v", "--key-file", self.vault.key)
        self.rotations |= {self.step}

    def rotate_key(self) -> None:
        for key in self.chance.sample(KEYS, self.chance.randint(1, 2)):
            self.vault.ok("key", "rotate", key)
        self.rotations |= {self.step}

    def encrypt(self) -> None:
        for key in KEYS:
            ciphertext = self.vault.ok("encrypt", key, self.step).strip()
            self.sealed.append(Sealed(key, str(self.step), ciphertext, self.rotations))
            version = ciphertext.split(":")[1].removeprefix("v")
            code = self.vault.ok("hmac", key, "same", "--version", version)
            assert self.codes.setdefault((key, version), code) == code, f"version {version} of {key} has two keys"

    def back_up(self) -> None:
        path = self.vault.folder / f"backup-{self.step}"
        self.vault.cluster.ok("backup", path)
        self.backups.append((path, self.rotations))

    def restore(self) -> None:
        self.backups.append(self.chance.choice(self.backups))
        self.restore_latest()

    def restore_latest(self) -> None:
        path, self.rotations = self.backups[-1]
        self.vault.keeper.kill()
        self.vault.cluster.members[0].kill()
        self.vault = Vault(self.enter_context(Cluster(1, restore_from=path)), "v", key=self.vault.key)
        for each in self.sealed:
            done = self.vault.cluster.run("secret", "decrypt", each.key, each.ciphertext, "--timeout", "1m")
            if each.rotations <= self.rotations or done.returncode == 0:
                assert done.stdout.decode() == each.plaintext, (each, done.stderr)
            else:
                assert b"only a later backup has it" in done.stderr, (each, done.stderr)
            self.counts["refused" if done.returncode else "opened"] += 1
