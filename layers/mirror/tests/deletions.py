"""Seeded edits and deletions of documents in two clusters that mirror each other."""

import json
import random

from layer_case import until
from sites import Site


class Deletions:
    def __init__(self, seed: int, a: Site, b: Site) -> None:
        self.random, self.sites = random.Random(seed), (a, b)
        self.model: dict[str, set[str]] = {}  # each document's fields
        for site, other in (a, b), (b, a):
            site.runner("--no-pull")
            site.mirror("d", other, "--docs", "t/")
        self.pullers = {site: site.runner("--no-serve") for site in self.sites}
        self.settle()

    @staticmethod
    def fields(site: Site, name: str) -> set[str]:
        done = site.run("doc", "get", f"t/{name}", "--json")
        return set(json.loads(done.stdout)) if done.returncode == 0 else set()

    def settle(self) -> None:
        a, b = self.sites
        for site in a, b:
            site.synced("d")
        until(lambda: a.documents("t/") == b.documents("t/"), 30)

    def edit(self, site: Site, name: str) -> str:
        field = self.random.randbytes(4).hex()
        site.ok("doc", "set", f"t/{name}", f"/{field}", "1")
        return field

    def round(self, stopped: tuple[Site, ...], documents: int) -> None:
        """The `stopped` clusters pull nothing meanwhile."""
        for site in stopped:
            self.pullers[site].end()
        stories = {name: self.story(name, stopped) for name in map(str, range(documents))}
        for site in stopped:
            self.pullers[site] = site.runner("--no-serve")
        self.settle()
        for name, (story, fields) in stories.items():
            assert (found := self.fields(self.sites[0], name)) == fields, (name, story, len(stopped), found, fields)
            self.model[name] = fields
        assert self.sites[0].documents("t/").keys() == {name for name, fields in self.model.items() if fields}

    def story(self, name: str, stopped: tuple[Site, ...]) -> tuple[list[str], set[str]]:
        """Returns the steps, and the fields that the document must end with."""
        site, other = self.random.sample(self.sites, 2)
        fields = set(self.model.get(name, ()))
        if len(stopped) == 2 and self.random.random() < 0.5:
            site.run("doc", "remove", f"t/{name}")
            return ["an edit beside a deletion"], fields | {self.edit(other, name)}
        steps = self.random.choices(["edit", "edit", "delete"], k=self.random.randint(1, 3))
        if site not in stopped and self.random.random() < 0.5:
            fields.add(self.edit(other, name))
            until(lambda: self.fields(site, name) == fields)
            steps.insert(0, "receive")
        for step in steps:
            if step == "edit":
                fields.add(self.edit(site, name))
            elif step == "delete":
                site.run("doc", "remove", f"t/{name}")
                fields.clear()
        return steps, fields
