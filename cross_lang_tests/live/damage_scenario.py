"""One row of damage: writes, damages a stopped member, and then reads, backs up, overwrites and adds a member.

A wrong or short answer fails the row, and so does intact data that cannot be had.
"""

import bisect
import contextlib
import json
import re
import subprocess
import zlib
from pathlib import Path

import aspen
from damage_rows import Damage, missing_from
from damage_support import DAMAGE_WORDS, PREFIX, WAIT, Member, Model, Site, check_alone, verify, wait_for

# Rounds, keys in each, and the bytes of most values and of every fifth. That is 2.5, 10 and 72 MiB.
SHAPES = {"young": (3, 200, 500, 20_000), "aged": (3, 200, 500, 90_000), "large": (5, 1000, 15_000, 15_000)}
SHAPES["crashed"] = SHAPES["aged"]
TAKE_THE_END = "cut", "missing", "end"
LOG, RECORDS = "events", (b"first", b"second")
BATCH, LARGE_BYTES = 20, 90_000
FULL_TABLE_BYTES, TABLE_MAGIC = 30 << 20, bytes.fromhex("f7cff485b741e288")  # the last bytes of a finished table
KEYS_NEAR_BLOCK_MAX = 40  # a zeroed block of the disk spoils two blocks of a table
SERVING_WAIT, BRIEF_WAIT = 15, 3  # for a damaged store that has to answer, and for one that may not


def key(number: int) -> bytes:
    return PREFIX + b"%04d" % number


class Scenario:
    def __init__(self, site: Site, damage: Damage) -> None:
        self.site, self.damage = site, damage
        self.model = Model(damage.store, str(damage))
        self.members = site.found(damage.members, damage.store)
        self.victim = self.members[0]
        self.lost: set[bytes] = set()  # the keys whose values the damage has destroyed in the victim's state
        self.is_harmful = True
        self.revision = 0  # of the last write
        self.backups = 0

    def run(self) -> None:
        self.fill()
        self.victim.kill() if self.damage.age == "crashed" else self.victim.stop()
        self.inflict()
        if self.damage.is_mended:
            self.expect_mending()
        elif self.damage.members == 2:
            self.expect_survivor()
        else:
            self.expect_partial_loss()

    def connect(self) -> aspen.Node:
        return aspen.connect(self.site.ticket, timeout=WAIT)

    def fill(self) -> None:
        """Writes keys in order. The last writes replace earlier ones, so that an older state is a wrong one."""
        rounds, count, small_bytes, large_bytes = SHAPES[self.damage.age]
        for first in range(0, rounds * count, count):
            with self.connect() as node:
                for start in range(first, first + count, BATCH):
                    sizes = {key(n): small_bytes if n % 5 else large_bytes for n in range(start, start + BATCH)}
                    self.model.write(node, sizes)
            if self.damage.file == "table":  # each stop writes tables, which the store merges
                self.site.wait_until_healthy()
                self.victim.stop()
                self.victim.start()
        with self.connect() as node:
            for record in RECORDS if self.damage.members == 1 else ():
                node.event_log(LOG).append(record, timeout=WAIT)
            for number, size in (5, large_bytes), (6, small_bytes), (10, None), (11, None):
                self.revision = self.model.write(node, {key(number): size})
        self.site.wait_until_healthy()
        if self.damage.age == "large":
            wait_for("a merge that writes two tables", self.first_key_of_second_table)

    def first_key_of_second_table(self) -> bytes | None:
        """Some versions of RocksDB lose an error when a range passes from one table of a level to the next."""
        values = list(self.model.values().items())[BATCH:]  # the first keys were written again
        with contextlib.suppress(FileNotFoundError):
            for path in self.victim.directory.glob("state/*.sst"):
                content = path.read_bytes()
                if len(content) > FULL_TABLE_BYTES and content.endswith(TABLE_MAGIC) and values[0][1] in content:
                    return values[bisect.bisect(values, False, key=lambda item: item[1] not in content)][0]
        return None

    def inflict(self) -> None:
        values, is_large = self.model.values(), self.damage.age == "large"
        target = key({"table": 301, "journal": 5}.get(self.damage.file, 300))
        if is_large:
            target = self.first_key_of_second_table() or target
        path = self.damage.apply(self.victim.directory, values[target])
        if self.damage.file in ("table", "values") and not self.damage.is_mended and not is_large:
            self.lost = missing_from(path.parent, values)
        if self.damage.age == "crashed":
            self.lost = self.lost_after_crash()
        self.is_harmful = bool(self.victim.problems())
        assert self.is_harmful or self.damage.file == "mark", f"aspen verify misses the damage to {path}"

    def lost_after_crash(self) -> set[bytes]:
        """The journal has the last writes. A damaged frame costs its batch, and a lost end also the deletions."""
        segments = [path.read_bytes() for path in self.victim.directory.glob("journal/*.journal")]
        if self.damage.file == "table":
            return self.lost - {key(5), key(6)}
        folder = next(self.victim.directory.glob("stores/*/" if self.damage.store else "state/"))
        values = self.model.values()
        lost = {one for one in missing_from(folder, values) if not any(values[one] in bytes_ for bytes_ in segments)}
        return lost | ({key(10), key(11)} if self.damage.way in TAKE_THE_END else set())

    def expect_mending(self) -> None:
        repairs = self.damage.file == "journal" or (self.damage.members > 1 and not self.damage.defaults)
        if self.damage.file == "journal":
            self.expect_refusal()
        self.victim.start(*(["--repair", "--join", self.site.ticket] if repairs else []))
        if self.damage.needs_recovery:
            wait_for("the recovery", lambda: self.site.run("store", "recover", self.damage.store)[0] == 0)
        if self.damage.members > 1 and self.draws("lead", 2):
            self.offer_leadership()
        self.probe(SERVING_WAIT)
        newcomer = self.invite()
        if self.is_harmful:
            wait_for("the log to name the damage", lambda: re.search(DAMAGE_WORDS, self.victim.said()))
        assert newcomer.becomes_ready(), "the new member does not join"
        self.site.wait_until_healthy()
        with self.connect() as node:
            assert not (errors := self.model.get_all(node, timeout=WAIT)), f"after the mending: {summary(errors)}"
            self.model.write(node, {key(300): LARGE_BYTES, key(301): None, key(305): None})
        self.expect_whole(newcomer)

    def expect_survivor(self) -> None:
        """One of two members cannot be repaired, because the other has no quorum. That one still has everything."""
        self.expect_refusal()
        status, output = self.site.run("salvage", self.victim.directory)
        assert status != 0 and "sole" in output, f"a member of two is salvaged: {output}"
        with self.connect() as node:
            self.model.check_range(node, timeout=1)
            self.model.check_whole(node, stale=True)
        assert self.finish_backup(*self.begin_backup("--stale")) == set(), "the survivor's backup is not complete"

    def expect_partial_loss(self) -> None:
        if self.damage.file == "journal" or self.damage.prevents_opening:
            if self.damage.store and self.damage.file == "table":  # the member runs without that store
                self.victim.start().stop()
            else:
                self.expect_refusal()
            self.expect_salvage()
            return
        self.victim.start()
        errors, lists_keys, omitted = self.probe(SERVING_WAIT)
        assert self.victim.running(), "the member has stopped"
        assert omitted is not None, "a stale backup fails"
        if self.damage.file == "table":  # a block has one checksum, so all its keys are lost
            assert 0 < len(errors) <= KEYS_NEAR_BLOCK_MAX, summary(errors)
            assert omitted <= errors.keys(), f"the backup omits the readable keys {sorted(omitted - errors.keys())}"
            self.expect_no_spread()
            self.victim.stop()
            self.expect_salvage()
            return
        newcomer = self.invite()
        assert lists_keys and errors.keys() <= self.lost, f"{len(self.lost)} values are lost, but {summary(errors)}"
        assert omitted <= self.lost, f"the backup omits the intact keys {omitted - self.lost}"
        if self.damage.age != "young":  # the journal may have given the values back
            assert errors.keys() == self.lost == omitted, f"{self.lost} are lost, but {summary(errors)}"
            self.expect_report(errors)
        with self.connect() as node:
            for index, one in enumerate(sorted(self.lost)):
                self.model.write(node, {one: None if (index + self.draws("delete", 2)) % 2 else LARGE_BYTES})
        assert newcomer.becomes_ready(), "the new member does not join after the lost keys were replaced"
        self.expect_whole(newcomer)

    def expect_salvage(self) -> None:
        """Every key is right or named, and only the keys that the damage has hit are not right."""
        status, output = self.site.run("salvage", self.victim.directory, "-o", "json")
        if status != 0 and "--sole" in output:
            status, output = self.site.run("salvage", self.victim.directory, "--sole", "-o", "json")
        assert status == 0, output
        self.site.notes.append(output)
        omissions = json.loads(output.splitlines()[-1])["omitted"]
        assert not (problems := self.victim.problems()), f"the salvaged member is not whole: {problems}"
        assert '"set_aside":null' in self.site.run("salvage", self.victim.directory, "-o", "json")[1]

        self.victim.start()
        named = self.keys_named([one["name"] for one in omissions if one["kind"] == "key"])
        lacks_writes = any(one["kind"] == "writes" for one in omissions)
        with self.connect() as node:
            found = {entry.key: entry.value for entry in self.model.kv(node).range(PREFIX, timeout=WAIT)}
            wrong = {one for one, allowed in self.model.allowed.items() if found.get(one) not in allowed}
            assert lacks_writes or wrong <= named, f"the salvage does not name {sorted(wrong - named)}"
            near = KEYS_NEAR_BLOCK_MAX if self.damage.file == "table" and self.damage.way != "missing" else 0
            assert len(wrong - self.lost) <= near, f"intact keys are unreachable: {sorted(wrong - self.lost)}"
            records = [record.data for record in node.event_log(LOG).read(timeout=WAIT)]
            assert records == list(RECORDS[: len(records) if lacks_writes else None]), "the event log has changed"
            node.event_log(LOG).append(b"after the salvage", timeout=WAIT)
            node.kv.put("expiring", "it may have been lost", timeout=WAIT)
            revision = self.model.write(node, dict.fromkeys([key(0), *wrong], 100))
            assert revision > self.revision + 1000, "revisions that may have been lost are issued again"
        self.expect_whole(self.site.member("last").start("--join", self.site.ticket))

    def expect_refusal(self) -> None:
        if self.victim.spawn().becomes_ready():
            self.victim.process.wait(WAIT)
        assert self.victim.process.returncode == 1 and "CORRUPT" in self.victim.said(), "it does not stop with CORRUPT"

    def expect_report(self, errors: dict[bytes, aspen.AspenError]) -> None:
        for one, error in errors.items():
            assert isinstance(error, aspen.Corrupt) and one.decode() in str(error), f"a get of {one!r}: {error}"
        wait_for("`unhealthy`", lambda: self.site.run("health")[1].startswith("unhealthy"))
        wait_for("the log to name a lost key", lambda: any(one.decode() in self.victim.said() for one in errors))

    def expect_no_spread(self) -> None:
        """A member that joins a damaged one gets everything or nothing. It is removed again."""
        newcomer = self.invite()
        if newcomer.becomes_ready(BRIEF_WAIT):
            self.offer_leadership(newcomer)
            with self.connect() as node:
                self.model.check_range(node, timeout=BRIEF_WAIT)
            self.offer_leadership()
            wait_for("the removal", lambda: self.site.run("member", "remove", newcomer.id, "--force")[0] == 0)
        newcomer.kill()

    def expect_whole(self, newcomer: Member) -> None:
        if self.damage.store:
            self.site.wait_until_healthy()
            with self.connect() as node:
                node.set_store_replicas(self.damage.store, self.damage.members + 1, timeout=WAIT)
            wait_for("the new replica", lambda: newcomer.id in self.placement().get("nodes", ()))
        self.site.wait_until_healthy()
        assert self.finish_backup(*self.begin_backup()) == set(), "the backup of a healthy cluster fails"
        newcomer.stop()
        self.victim.stop()
        for member in self.members[1:]:
            member.kill()
        for member in self.victim, newcomer:
            check_alone(member, self.model)

    def draws(self, what: str, one_in: int) -> bool:
        """A choice that is fixed for each row."""
        return zlib.crc32(f"{self.damage} {what}".encode()) // 7 % one_in == 0

    def placement(self) -> dict[str, list[str]]:
        status, output = self.site.run("store", "list", "-o", "json")
        return dict(json.loads(output)["stores"][0]) if status == 0 else {}

    def offer_leadership(self, member: Member | None = None) -> None:
        """Reads go to the leader, so they may then meet the damage before the scrubber does. It may be refused."""
        node_id, store = (member or self.victim).id, self.damage.store
        command = ["store", "move", store, "--leader", node_id] if store else ["member", "lead", node_id]
        self.site.run(*command, "--timeout", "2s")

    def invite(self) -> Member:
        """Starts a new member, and does not wait for it."""
        newcomer = self.site.member("newcomer").spawn("--join", self.site.ticket, "--timeout", f"{5 * WAIT}s")
        if self.damage.store and self.draws("early", 2):
            self.site.run("store", "set", self.damage.store, "--replicas", self.damage.members + 1, "--timeout", "2s")
        return newcomer

    def probe(self, timeout: float) -> tuple[dict[bytes, aspen.AspenError], bool, set[bytes] | None]:
        """Reads and backs up in every way.

        Returns the errors of the gets, whether the keys can be listed, and what a stale backup omits.
        """
        plain, stale = self.begin_backup(), self.begin_backup("--stale")
        with self.connect() as node:
            self.model.check_range(node, timeout=timeout)
            lists_keys = self.model.check_range(node, keys_only=True, timeout=timeout) is None
            errors = self.model.get_all(node, timeout=timeout)
            if lists_keys or len(errors) < len(self.model.allowed):
                self.model.check_range(node, reverse=True, timeout=timeout)
        assert not self.finish_backup(*plain), "a plain backup omits keys"
        omitted = self.finish_backup(*stale)
        if omitted is None and 0 < len(errors) < len(
            self.model.allowed
        ):  # it began before the member knew of the damage
            omitted = self.finish_backup(*self.begin_backup("--stale"))
        return errors, lists_keys, omitted

    def begin_backup(self, *flags: str) -> tuple[subprocess.Popen[str], Path]:
        self.backups += 1
        folder = self.site.folder / f"backup{self.backups}{''.join(flags)}"
        return self.site.begin("backup", folder, *flags, "-o", "json"), folder

    def finish_backup(self, command: subprocess.Popen[str], folder: Path) -> set[bytes] | None:
        """Checks the backup. Returns the keys that it omits, or None if it fails or omits the whole store."""
        output = command.communicate(timeout=WAIT)[0]
        if command.returncode != 0:
            assert command.returncode == 1 and not (folder / "manifest.json").exists(), output
            self.site.notes.append(f"{folder.name} has failed: {output.strip()}")
            return None
        assert not (problems := verify(folder)), f"{folder.name} is damaged: {problems}"
        omissions = json.loads((folder / "manifest.json").read_text()).get("omitted", [])
        self.site.notes.append(f"{folder.name} omits {omissions}")
        assert "stale" in folder.name or not omissions, f"a plain backup omits {omissions}"
        if any(one["name"] == self.damage.store for one in omissions):
            return None
        omitted = self.keys_named([one["name"] for one in omissions])
        report = json.loads(next(line for line in output.splitlines() if line.startswith("{")))
        saved = sum(one["keys"] for one in report["stores"]) if self.damage.store else report["keys"] - 1  # "expiring"
        if omissions or self.draws(folder.name, 6):
            restored = self.site.member(f"restored-{folder.name}").start("--restore-from", folder)
            with aspen.connect(restored.ticket, timeout=WAIT) as node:
                self.model.check_whole(node, omitted)
            restored.kill()
        expected = len(self.model.values().keys() - omitted)
        assert saved == expected, f"{folder.name} has {saved} keys; omitted: {omissions}"
        return omitted

    def keys_named(self, names: list[str]) -> set[bytes]:
        """A name is a key, a range without its end, or in brackets something that is none of the model's keys."""
        keys = {name.encode() for name in names if not name.startswith("(")}
        for start, end in re.findall(r"\(keys from '(.*)' to (?:'(.*)'|the end)\)", "\n".join(names)):
            keys |= {one for one in self.model.allowed if start.encode() <= one < (end.encode() or b"\xff")}
        return keys


def summary(errors: dict[bytes, aspen.AspenError]) -> str:
    return f"{len(errors)} gets fail" + "".join(f", first of {one!r}: {errors[one]}" for one in list(errors)[:1])


def check_damage(folder: Path, damage: Damage) -> None:
    with Site(folder, damage.defaults) as site:
        Scenario(site, damage).run()
