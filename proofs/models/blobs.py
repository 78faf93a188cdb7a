"""The whole copies of one blob, while members fetch and drop them (docs/internals/proofs.md).

A member changes its place among the holders by a write that compares the entry's revision. The write may commit at
any time after it was sent, also after its sender has given up. Only the newest of each kind can still succeed.
"""

from __future__ import annotations

from typing import ClassVar

from solver import Formula

from .model import Claims, Flags, Model, Node, Number, Numbers, Step, action, all_of, any_of, implies, no

HOLDER = "a holder remains"
FILE = "every holder has the file"


class Blobs(Model):
    revision: Number  # of the catalog's entry
    listed: Flags  # the entry names it as a holder
    file: Flags
    lists: Numbers  # the revision at which it last asked to be listed
    unlists: Numbers
    dropping: Flags  # it has not asked to be listed since it asked to be unlisted; the file's lock sees to that
    released: Flags  # it may delete its file

    BUGS: ClassVar[dict[str, str]] = {
        "lists before the file is stored": FILE,
        "unlists without another holder": HOLDER,
        "unlists without comparing the revision": HOLDER,
        "lists without the file's lock": FILE,
        "deletes when it is not listed": FILE,
    }

    def has_other_holder(self, m: Node) -> Formula:
        return self.some(lambda n: all_of(self.listed(n), n != m))

    def can_read(self, m: Node, read: Number) -> Formula:
        return all_of(self.lists(m) <= read, self.unlists(m) <= read, read <= self.revision)

    @action
    def store(self, m: Node) -> Step:
        return True, self.at(m, file=True)

    @action
    def ask_to_list(self, m: Node, read: Number) -> Step:
        stored = self.rule("lists before the file is stored", self.file(m))
        stops_dropping = {} if self.bug == "lists without the file's lock" else {"dropping": False, "released": False}
        return all_of(self.can_read(m, read), stored), self.at(m, lists=read, **stops_dropping)

    @action
    def ask_to_unlist(self, m: Node, read: Number) -> Step:
        spare = self.rule("unlists without another holder", implies(read == self.revision, self.has_other_holder(m)))
        return all_of(self.can_read(m, read), spare), self.at(m, unlists=read, dropping=True)

    @action
    def enlist(self, m: Node, revision: Number) -> Step:
        guard = all_of(self.lists(m) == self.revision, revision > self.revision)
        return guard, {"revision": revision} | self.at(m, listed=True)

    @action
    def unlist(self, m: Node, revision: Number) -> Step:
        unchanged = self.rule("unlists without comparing the revision", self.unlists(m) == self.revision)
        guard = all_of(self.unlists(m) > 0, unchanged, revision > self.revision)
        return guard, {"revision": revision} | self.at(m, listed=False, released=self.dropping(m))

    @action
    def edit_entry(self, revision: Number) -> Step:
        return revision > self.revision, {"revision": revision}

    @action
    def delete(self, m: Node) -> Step:
        may = no(self.listed(m)) if self.bug == "deletes when it is not listed" else self.released(m)
        return all_of(self.file(m), may), self.at(m, file=False)

    def initial(self) -> Formula:
        def at_rest(m: Node) -> Formula:
            holds = all_of(implies(self.listed(m), self.file(m)), self.released(m) == no(self.listed(m)))
            return all_of(holds, self.lists(m) == 0, self.unlists(m) == 0)

        return all_of(self.revision > 0, self.some(self.listed), self.every(at_rest))

    def theorems(self) -> Claims:
        return {HOLDER: self.some(self.listed), FILE: self.every(lambda m: implies(self.listed(m), self.file(m)))}

    def lemmas(self) -> Claims:
        def consistent(m: Node) -> Formula:
            may_count = any_of(self.listed(m), self.lists(m) == self.revision)
            return all_of(
                self.can_read(m, self.revision),
                implies(may_count, all_of(self.file(m), no(self.released(m)))),
                implies(self.unlists(m) == self.revision, self.has_other_holder(m)),
            )

        return {"each write that can still commit is safe": self.every(consistent)}
