"""One life of a daemon that logs its events: owners, migrations, checkpoints and crashes (docs/internals/proofs.md).

A node is an instance of the daemon on some host. One that crashes or is paused just takes no more steps, or takes
them late. An action with a `revision` writes the daemon's record, which then has that revision.
"""

from __future__ import annotations

from typing import ClassVar

from solver import Formula

from .model import Claims, Flag, Flags, Model, Node, Number, Numbers, Step, action, all_of, any_of, choose, implies, no

OWNER = "only the latest owner writes to the log"
LOG = "no logged event is overwritten"
STORED = "the checkpoint and the log have every acknowledged event"
SERVED = "an owner that serves has every acknowledged event"
MIGRATION = "an abandoned migration does not cut over"


class Daemons(Model):
    # In the store.
    revision: Number  # of the record
    owner: Node  # the latest
    owned: Flag  # its row exists
    migration: Number  # 0: none
    checkpoint: Number  # the position of the last event that it includes
    truncated: Number  # the log has the events after this position,
    end: Number  # up to this one
    # Of each instance.
    loaded: Flags
    position: Numbers  # of the last event that it has
    read: Numbers  # the revision from which it wants to take over; 0: it does not yet
    follows: Numbers  # the migration whose target it is; 0: none
    acquired: Flags
    serving: Flags
    # What has happened.
    acknowledged: Number
    stale_write: Flag
    overwritten: Flag
    stale_cutover: Flag

    BUGS: ClassVar[dict[str, str]] = {
        "appends unfenced": OWNER,
        "serves before the end of the log": LOG,
        "acquires without comparing the revision": MIGRATION,
        "cuts over without looking at the record": MIGRATION,
        "continues behind the checkpoint": SERVED,
        "acknowledges before the write": STORED,
        "truncates beyond the checkpoint": STORED,
        "checkpoints unfenced": STORED,
    }

    def owns(self, i: Node) -> Formula:
        return all_of(self.owned, self.owner == i)

    def write_record(self, revision: Number, guard: Formula, **changes: Formula) -> Step:
        return all_of(revision > self.revision, guard), {"revision": revision, **changes}

    @action
    def restore(self, i: Node, position: Number) -> Step:
        """A copy may load an old checkpoint. A restart loads the one in the record that it has written."""
        is_current = implies(self.owner == i, position == self.checkpoint)
        guard = all_of(no(self.loaded(i)), any_of(self.read(i) == 0, self.acquired(i)), position <= self.checkpoint)
        return all_of(guard, is_current), self.at(i, loaded=True, position=position)

    @action
    def replay(self, i: Node, first: Number, last: Number) -> Step:
        is_next = all_of(first == self.position(i) + 1, first <= last, last <= self.end)
        return all_of(self.loaded(i), no(self.serving(i)), is_next), self.at(i, position=last)

    @action
    def decide(self, i: Node, read: Number, migration: Number) -> Step:
        """It has read the record at some revision, and found that it may take over. Nothing is known of old ones."""
        goes_on = self.rule("cuts over without looking at the record", self.goes_on(migration))
        reaches = self.rule("continues behind the checkpoint", self.reaches_the_log(i))
        seen = all_of(read > 0, read <= self.revision, implies(read == self.revision, all_of(goes_on, reaches)))
        return all_of(no(self.acquired(i)), seen), self.at(i, read=read, follows=migration)

    def goes_on(self, migration: Number) -> Formula:
        return any_of(migration == 0, migration == self.migration)

    def reaches_the_log(self, i: Node) -> Formula:
        return implies(self.loaded(i), self.position(i) >= self.checkpoint)

    @action
    def acquire(self, i: Node, revision: Number) -> Step:
        """Also while the previous owner runs."""
        unchanged = self.rule("acquires without comparing the revision", self.read(i) == self.revision)
        changes = self.at(i, acquired=True) | {"stale_cutover": no(self.goes_on(self.follows(i)))}
        guard = all_of(self.read(i) > 0, no(self.acquired(i)), unchanged)
        return self.write_record(revision, guard, owner=i, owned=True, migration=0, **changes)

    @action
    def serve(self, i: Node) -> Step:
        """Since it has acquired the daemon, a read has found no later event."""
        nothing_follows = implies(self.owner == i, any_of(self.position(i) >= self.end, self.truncated >= self.end))
        at_end = self.rule("serves before the end of the log", nothing_follows)
        return all_of(self.acquired(i), self.loaded(i), at_end), self.at(i, serving=True)

    @action
    def append(self, i: Node, first: Number, last: Number) -> Step:
        is_next = all_of(first == self.position(i) + 1, first <= last)
        changes = {"end": last, "stale_write": self.owner != i, "overwritten": first <= self.end}
        fenced = self.rule("appends unfenced", self.owns(i))
        return all_of(self.serving(i), is_next, fenced), changes | self.at(i, position=last)

    @action
    def acknowledge(self, i: Node, position: Number) -> Step:
        written = self.rule("acknowledges before the write", position <= self.position(i))
        highest = choose(position > self.acknowledged, position, self.acknowledged)
        return all_of(self.serving(i), written), {"acknowledged": highest}

    @action
    def save_checkpoint(self, i: Node, position: Number, revision: Number) -> Step:
        """An owner's checkpoints follow each other, from the one that it found."""
        ascends = implies(self.owner == i, position >= self.checkpoint)
        guard = all_of(self.acquired(i), self.loaded(i), position <= self.position(i), ascends)
        fenced = self.rule("checkpoints unfenced", self.owns(i))
        return self.write_record(revision, all_of(guard, fenced), checkpoint=position)

    @action
    def truncate(self, position: Number) -> Step:
        included = self.rule("truncates beyond the checkpoint", position <= self.checkpoint)
        return all_of(position > self.truncated, included), {"truncated": position}

    @action
    def begin_migration(self, migration: Number, revision: Number) -> Step:
        return self.write_record(revision, all_of(self.owned, migration != 0), migration=migration)

    @action
    def abandon_migration(self, revision: Number) -> Step:
        return self.write_record(revision, self.migration != 0, migration=0)

    @action
    def edit_record(self, revision: Number) -> Step:
        return self.write_record(revision, True)

    @action
    def lose_owner(self) -> Step:
        """Its lease ends, or it is released."""
        return self.owned, {"owned": False}

    def initial(self) -> Formula:
        """It has just been spawned, perhaps from another daemon's checkpoint."""

        def is_new(i: Node) -> Formula:
            spawned = all_of(self.loaded(i) == (i == self.owner), self.acquired(i) == (i == self.owner))
            return all_of(spawned, no(self.serving(i)), self.read(i) == 0)

        positions = (self.checkpoint, self.truncated, self.acknowledged, self.position(self.owner))
        return all_of(
            self.every(is_new),
            *(position == self.end for position in positions),
            self.revision > 0,
            self.migration == 0,
            no(any_of(self.stale_write, self.overwritten, self.stale_cutover)),
        )

    def theorems(self) -> Claims:
        return {
            OWNER: no(self.stale_write),
            LOG: no(self.overwritten),
            STORED: all_of(self.truncated <= self.checkpoint, self.acknowledged <= self.end),
            SERVED: implies(self.serving(self.owner), self.position(self.owner) >= self.acknowledged),
            MIGRATION: no(self.stale_cutover),
        }

    def lemmas(self) -> Claims:
        def consistent(i: Node) -> Formula:
            may_acquire = all_of(self.read(i) == self.revision, no(self.acquired(i)))
            return all_of(
                implies(self.loaded(i), self.position(i) <= self.end),
                implies(self.serving(i), all_of(self.loaded(i), self.acquired(i))),
                self.read(i) <= self.revision,
                implies(may_acquire, all_of(self.goes_on(self.follows(i)), self.reaches_the_log(i))),
            )

        owner = self.owner
        return {
            "each instance agrees with the store": all_of(self.every(consistent), self.revision > 0),
            "the checkpoint is of logged events": self.checkpoint <= self.end,
            "the owner can replay the log": all_of(self.acquired(owner), self.reaches_the_log(owner)),
            "it serves at the log's end": implies(self.serving(owner), self.position(owner) == self.end),
        }
