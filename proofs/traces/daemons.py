"""The events of one daemon's name. A method takes the event of its name (core/lab/model_events.cc)."""

from collections import Counter, defaultdict

from models.daemons import Daemons

from .follower import Follower, RefusedError


class DaemonTrace:
    def __init__(self, taken: Counter[str]) -> None:
        self.taken = taken
        self.model: Follower | None = None
        self.life = 0
        self.new_owner = ""  # until the record of the same revision
        self.instances: dict[int, str] = {}  # by epoch
        self.batches: dict[int, tuple[int, int]] = {}  # the epoch and the last position, by the first

    def ended(self) -> None:
        """It is being deleted, or it keeps no log."""
        self.model = None

    def owned(self, instance: str, epoch: int) -> None:
        self.new_owner = self.instances[epoch] = instance

    def unowned(self) -> None:
        if self.model:
            self.model.take("lose_owner")

    def spawn(self, life: int, owner: str, position: int) -> None:
        self.life, self.batches = life, {}
        flags = {name: defaultdict(bool, {owner: True}) for name in ("loaded", "acquired")}
        positions = dict.fromkeys(("checkpoint", "truncated", "end", "acknowledged"), position)
        start = {"owner": owner, "owned": bool(owner), "position": defaultdict(int, {owner: position})}
        self.model = Follower(Daemons, self.taken, revision=life, **start, **flags, **positions)

    def record(self, life: int, revision: int, migration: int, checkpoint: int) -> None:
        owner, self.new_owner = self.new_owner, ""
        if life == revision:
            self.spawn(life, owner, checkpoint)
        if life == revision or not (model := self.model):
            return
        if owner:
            model.take("acquire", owner, revision)
        elif checkpoint != model["checkpoint"]:
            model.take("save_checkpoint", model["owner"], checkpoint, revision)
        elif migration == model["migration"]:
            model.take("edit_record", revision)
        elif migration:
            model.take("begin_migration", migration, revision)
        else:
            model.take("abandon_migration", revision)
        if (migration, checkpoint) != (model["migration"], model["checkpoint"]):
            raise RefusedError("the record has changed by more than one action")

    def logged(self, epoch: int, first: int, last: int) -> None:
        if self.model and self.batches.get(first) != (epoch, last):  # a write whose outcome was lost is repeated
            self.model.take("append", self.instances[epoch], first, last)
            self.batches[first] = epoch, last

    def erased(self, first: int) -> None:
        if self.model and (last := self.batches[first][1]) > self.model["truncated"]:
            self.model.take("truncate", last)

    def instance(self, life: int, instance: str, action: str, *numbers: int) -> None:
        if self.model and life == self.life:
            self.model.take(action, instance, *numbers)
