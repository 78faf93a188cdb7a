"""A seeded random history of creations, removals, rotations, encryptions, backups and restores."""

import contextlib
import random
import re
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
    past: frozenset[int]
    step: int


class KeyHistory(contextlib.ExitStack):
    """Checks that a backup opens all that depends on no later rotation, and that a version has one key."""

    def __init__(self, seed: int) -> None:
        super().__init__()
        self.chance = random.Random(seed)
        self.step = 0
        self.past: frozenset[int] = frozenset()  # the steps that led to the running cluster's state
        self.rotations: set[int] = set()
        self.removals: dict[int, str] = {}
        self.backups: list[tuple[Path, frozenset[int]]] = []
        self.sealed: list[Sealed] = []
        self.codes: dict[tuple[str, str], str] = {}  # an HMAC for each key and version
        self.counts: Counter[str] = Counter()

    def run(self, steps: int, opening: str = "") -> None:
        self.vault = Vault(self.enter_context(Cluster(1)), "v")
        self.vault.ok("key", "create", KEYS[0])  # the other is created by its first use
        kinds = "rotate_vault", "rotate_key", "remove_key", "encrypt", "back_up", "restore"
        for kind in "back_up", *opening.split(), *self.chance.choices(kinds, (1, 1, 1, 4, 2, 1), k=steps), "restore":
            self.step += 1
            self.past |= {self.step}
            getattr(self, kind)()

    def rotate_vault(self) -> None:
        self.vault.ok("rotate", "v", "--key-file", self.vault.key)
        self.rotations |= {self.step}

    def rotate_key(self) -> None:
        for key in self.existing(self.chance.randint(1, 2)):
            self.vault.ok("key", "rotate", key)
            self.rotations |= {self.step}

    def remove_key(self) -> None:
        for key in self.existing(1):
            self.vault.ok("key", "remove", key, "--yes")
            self.removals[self.step] = key

    def existing(self, count_max: int) -> list[str]:
        keys = self.vault.ok("key", "list", "v").split()
        return self.chance.sample(keys, min(count_max, len(keys)))

    def encrypt(self) -> None:
        for key in KEYS:
            ciphertext = self.vault.ok("encrypt", key, self.step).strip()
            self.sealed.append(Sealed(key, str(self.step), ciphertext, self.past, self.step))
            version = ciphertext.split(":")[1].removeprefix("v")
            code = self.vault.ok("hmac", key, "same", "--version", version)
            assert self.codes.setdefault((key, version), code) == code, f"version {version} of {key} has two keys"

    def back_up(self) -> None:
        path = self.vault.folder / f"backup-{self.step}"
        self.vault.cluster.ok("backup", path)
        self.backups.append((path, self.past))

    def restore(self) -> None:
        self.backups.append(self.chance.choice(self.backups))
        self.restore_latest()

    def restore_latest(self) -> None:
        path, self.past = self.backups[-1]
        self.vault.keeper.kill()
        self.vault.cluster.members[0].kill()
        self.vault = Vault(self.enter_context(Cluster(1, restore_from=path)), "v", key=self.vault.key)
        self.decrypt()

    def decrypt(self) -> None:
        for each in self.sealed:
            done = self.vault.cluster.run("secret", "decrypt", each.key, each.ciphertext, "--timeout", "1m")
            # Another cluster from the same backup may have gone on after this one's rotation or removal.
            changes = self.past & (self.rotations | set(self.removals))
            diverged = any(step < each.step and step not in each.past for step in changes)
            if any(step > each.step and self.removals.get(step) == each.key for step in self.past):
                assert b"NOT_FOUND" in done.stderr, (each, done)
            elif (each.past & self.rotations <= self.past and not diverged) or done.returncode == 0:
                assert done.stdout.decode() == each.plaintext, (each, done.stderr)
            else:
                assert re.search(b"only a later backup has it|does not exist|was removed", done.stderr), (each, done)
            self.counts["refused" if done.returncode else "opened"] += 1
