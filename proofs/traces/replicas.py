"""The events of one Raft group. A method takes the event of its name (core/lab/workloads/replica_observer.cc).

The model lets the catalog list any members at any time, so it lists those that the leader's next step needs.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable

from models.replicas import Replicas

from .follower import Follower, RefusedError


class Configuration:
    def __init__(self, words: Iterable[str] = ()) -> None:
        fields = [word.split(":") for word in words]
        self.peers = {member: int(peer) for member, peer, _ in fields}  # a member with new files is a new peer
        self.voters = {member for member, _, role in fields if role == "voter"}


def only(members: Iterable[str]) -> defaultdict[str, bool]:
    return defaultdict(bool, dict.fromkeys(members, True))


class ReplicaTrace:
    model: Follower

    def __init__(self, taken: Counter[str]) -> None:
        self.taken = taken
        self.has_begun = False
        self.current = Configuration()
        self.holders: set[int] = set()
        self.resigning: set[str] = set()

    def those(self, variable: str) -> set[str]:
        return set(filter(self.model[variable], self.model.nodes.nodes))

    def list_only(self, members: set[str]) -> None:
        for member in sorted(self.those("listed") ^ members):
            self.model.take("list_or_unlist", member)

    def copy(self) -> None:
        """A learner may get the write before the change that adds it commits."""
        for member in sorted((self.those("joined") & self.those("files")) - self.those("has")):
            if self.current.peers[member] in self.holders:
                self.model.take("copy", member)

    def acknowledged(self, _writer: str) -> None:
        start = {name: only(self.current.voters) for name in ("listed", "files", "joined", "voter", "next")}
        has = only(member for member, peer in self.current.peers.items() if peer in self.holders)
        self.model = Follower(Replicas, self.taken, member=defaultdict(lambda: True), has=has, **start)
        self.has_begun = True

    def holds(self, peer: int) -> None:
        self.holders.add(peer)
        if self.has_begun:
            self.copy()

    # The group's configuration.

    def proposed(self, *words: str) -> None:
        wanted = Configuration(words)
        if not self.has_begun or wanted.voters == self.those("next"):
            return
        if self.those("next") != self.current.voters:
            self.model.take("lose_the_change")
        if wanted.voters != self.current.voters:
            self.change_voters(wanted)
        if wanted.voters != self.those("next"):
            raise RefusedError(f"the model cannot propose the voters {sorted(wanted.voters)}")

    def change_voters(self, wanted: Configuration) -> None:
        added, dropped = wanted.voters - self.current.voters, self.current.voters - wanted.voters
        if not added and len(dropped) == 1 and dropped <= wanted.peers.keys():
            self.model.take("propose_to_rejoin", *dropped)
        elif not added and len(dropped) == 1 and dropped <= self.resigning:
            self.model.take("propose_to_resign", *dropped)
        else:
            self.list_only(wanted.voters)
            replace = "propose_to_swap" if added else "propose_to_drop"
            self.model.take(replace if dropped else "propose_to_promote")

    def committed(self, *words: str) -> None:
        after = Configuration(words)
        if self.has_begun and after.voters != self.current.voters:
            self.proposed(*words)
            self.model.take("commit_the_change")
        before, self.current = self.current, after
        if not self.has_begun:
            return
        for member, _ in sorted(before.peers.items() - after.peers.items()):
            self.model.take("dismiss", member)
        for member, _ in sorted(after.peers.items() - before.peers.items()):
            self.resigning.discard(member)
            self.list_only(set(after.peers))
            self.model.take("join", member)
        self.copy()

    # A replica's files.

    def resign(self, member: str) -> None:
        if member in self.those("rotten") or member not in self.those("files"):
            self.resigning.add(member)

    def erase(self, member: str) -> None:
        if member in self.those("files"):
            self.model.take("discard", member)

    def rot(self, member: str) -> None:
        self.model.take("rot", member)

    def rewritten(self, member: str) -> None:
        """The damaged file is gone. A replica that has found the damage stays damaged."""
        if member in self.those("joined") - self.resigning:
            self.model.take("copy", member)

    def wiped(self, member: str) -> None:
        self.model.take("lose_files", member)

    # The cluster's members. In the model, one that is destroyed needs no removal.

    def destroyed(self, member: str) -> None:
        self.model.take("destroy", member)

    def leaving(self, member: str) -> None:
        if self.model["member"](member) and not self.model["leaving"](member):
            self.model.take("begin_to_remove", member)

    def staying(self, member: str) -> None:
        if member in self.those("leaving") - self.those("cleared"):
            self.model.take("give_up_removing", member)

    def clear(self, member: str) -> None:
        """From here on no leader may count on the member, whether it has heard of the removal or not."""
        self.leaving(member)
        if self.model["member"](member):
            self.model.take("clear", member)

    def removed(self, member: str) -> None:
        if self.model["member"](member):
            self.model.take("remove", member)
