"""A document that is edited and at once deleted stays deleted, wherever the runners of mutual mirrors are held up."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from deletions import Deletions
from layer_case import until
from sites import Site

HERE = Path(__file__).resolve().parent


class Runner:
    """A runner with gates.c. Gates have names such as before-docs.apply."""

    def __init__(self, site: Site, library: Path, option: str) -> None:
        self.site, self.option = site, option
        self.gates = Path(tempfile.mkdtemp(dir=site.folder))
        sanitizer = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        self.wrapper = "env", f"GATES={self.gates}", f"LD_PRELOAD={library}", f"ASAN_OPTIONS={sanitizer}"
        self.start()

    def start(self) -> None:
        self.program = self.site.start("mirror", "run", self.option, wrapper=self.wrapper)
        self.program.line()

    def close(self, gate: str) -> None:
        (self.gates / gate).touch()

    def await_at(self, gate: str) -> None:
        until((self.gates / f"{gate}.reached").exists)

    def open(self, gate: str = "") -> None:
        for path in self.gates.glob(f"{gate}*"):
            path.unlink()


class Delays(unittest.TestCase):
    a: Site
    b: Site
    feed: dict[Site, Runner]
    pull: dict[Site, Runner]

    @classmethod
    def setUpClass(cls) -> None:
        a, b = cls.a, cls.b = cls.enterClassContext(Site()), cls.enterClassContext(Site())
        library = a.folder / "gates.so"
        subprocess.run(["cc", "-shared", "-fPIC", f"-I{HERE.parents[2]}", HERE / "gates.c", "-o", library], check=True)
        cls.feed = {site: Runner(site, library, "--no-pull") for site in (a, b)}
        for site, other in (a, b), (b, a):
            site.mirror("d", other, "--docs", "t/")
        cls.pull = {site: Runner(site, library, "--no-serve") for site in (a, b)}

    def setUp(self) -> None:
        self.name = self._testMethodName
        self.addCleanup(self.open_gates)
        self.settle()

    def open_gates(self) -> None:
        for runner in *self.feed.values(), *self.pull.values():
            runner.open()

    def settle(self) -> None:
        for site in self.a, self.b:
            site.synced("d")

    def edit(self, site: Site, field: str) -> None:
        site.ok("doc", "set", f"t/{self.name}", f"/{field}", "1")

    def await_field(self, site: Site, field: str) -> None:
        until(lambda: field in Deletions.fields(site, self.name))

    def delete(self) -> None:
        self.a.ok("doc", "remove", f"t/{self.name}")

    def assert_stays_deleted(self) -> None:
        self.a.synced("d")
        self.assertNotIn(self.name, self.a.documents("t/"))
        self.assert_ends_deleted()

    def assert_ends_deleted(self) -> None:
        self.open_gates()
        self.settle()
        until(lambda: not any(self.name in site.documents("t/") for site in (self.a, self.b)), 30)

    def test_deleted_while_its_echo_is_merged(self) -> None:
        self.pull[self.a].close("before-docs.apply")
        self.edit(self.a, "one")
        self.pull[self.a].await_at("before-docs.apply")
        self.pull[self.b].close("before-docs.info")
        self.delete()
        self.pull[self.a].open()
        self.assert_stays_deleted()

    def overtake_the_echo(self) -> None:
        """Holds the echo of a first edit until a second has been merged. Then b hears no more."""
        self.feed[self.b].close("after-docs.changes")
        self.edit(self.a, "one")
        self.feed[self.b].await_at("after-docs.changes")
        self.edit(self.a, "two")
        self.await_field(self.b, "two")
        self.b.synced("d")
        self.pull[self.b].close("before-docs.info")
        self.delete()

    def test_the_echo_is_older_than_what_was_merged(self) -> None:
        self.overtake_the_echo()
        self.feed[self.b].open()
        self.assert_stays_deleted()

    def test_an_edit_beside_such_an_echo_brings_it_back(self) -> None:
        self.overtake_the_echo()
        self.edit(self.b, "theirs")
        self.open_gates()
        until(lambda: all(Deletions.fields(site, self.name) == {"one", "two", "theirs"} for site in (self.a, self.b)))

    def test_deleted_before_a_merge_is_recorded(self) -> None:
        a, b = self.a, self.b
        self.edit(a, "first")
        self.await_field(b, "first")
        self.settle()
        self.pull[a].close("before-docs.apply")
        self.edit(b, "theirs")
        self.pull[a].await_at("before-docs.apply")
        self.feed[b].close("before-docs.changes")
        self.edit(a, "ours")
        self.await_field(b, "ours")
        self.feed[a].close("before-docs.changes")
        self.pull[a].close("after-docs.apply")
        self.pull[a].open("before-docs.apply")
        self.pull[a].await_at("after-docs.apply")
        self.delete()
        self.feed[a].open()
        b.synced("d")
        self.pull[a].open()
        self.assert_ends_deleted()

    def test_the_runner_dies_before_it_records_the_edit(self) -> None:
        puller = self.pull[self.b]
        self.edit(self.a, "first")
        self.await_field(self.b, "first")
        self.settle()
        self.feed[self.b].close("before-docs.changes")
        puller.close("after-docs.apply")
        self.edit(self.a, "last")
        puller.await_at("after-docs.apply")
        puller.program.kill()
        puller.open()
        self.delete()
        puller.start()
        self.b.synced("d")
        self.assert_ends_deleted()


if __name__ == "__main__":
    unittest.main()
