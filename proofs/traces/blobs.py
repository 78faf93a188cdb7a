"""The events of one digest. A method takes the event of its name (core/lab/model_events.cc)."""

from collections import Counter, defaultdict

from models.blobs import Blobs

from .follower import Follower


class BlobTrace:
    def __init__(self, taken: Counter[str]) -> None:
        self.taken = taken
        self.model: Follower | None = None
        self.files: defaultdict[str, bool] = defaultdict(bool)  # which come before the entry
        self.holders: set[str] = set()
        self.life = 0
        self.last_read = 0

    def take(self, action: str, *arguments: str | int) -> None:
        if self.model:
            self.model.take(action, *arguments)

    def ended(self) -> None:
        """It has been collected, or it no longer depends on whole copies alone."""
        self.model = None

    def lost(self, member: str) -> None:
        """A disk has lost the file. The model has no such failure, so the rest of this life is not checked."""
        self.files[member] = False
        self.ended()

    def store(self, member: str) -> None:
        self.files[member] = True
        self.take("store", member)

    def delete(self, member: str) -> None:
        self.files[member] = False
        self.take("delete", member)

    def read(self, revision: int) -> None:
        """The request that follows at once compares this revision."""
        self.last_read = revision

    def ask_to_list(self, member: str) -> None:
        if self.last_read >= self.life:
            self.take("ask_to_list", member, self.last_read)

    def ask_to_unlist(self, member: str) -> None:
        if self.last_read >= self.life:
            self.take("ask_to_unlist", member, self.last_read)

    def create(self, life: int) -> None:
        self.life, files = life, self.files.copy()
        listed = defaultdict(bool, dict.fromkeys(self.holders, True))
        released = defaultdict(lambda: True, dict.fromkeys(self.holders, False))
        self.model = Follower(Blobs, self.taken, revision=life, file=files, listed=listed, released=released)

    def entry(self, life: int, revision: int, *holders: str) -> None:
        before, self.holders = self.holders, set(holders)
        if life == revision:
            self.create(life)
        if life == revision or not (model := self.model):
            return
        for member in before ^ self.holders:
            model.take("enlist" if member in holders else "unlist", member, revision)
        if before == self.holders:
            # A member that is not listed writes all the same, so that none of its older requests can commit.
            asking = [one for one in self.files if one not in holders and model["unlists"](one) == model["revision"]]
            model.take("unlist" if asking else "edit_entry", *asking[:1], revision)
