"""The values that calls take and give."""

from __future__ import annotations

import enum
from dataclasses import dataclass, field
from typing import Literal, NamedTuple, Self, TypeAlias

#: Keys and values: bytes as they are, `str` as UTF-8. They always come back as `bytes`.
Bytes: TypeAlias = bytes | bytearray | memoryview | str


class Entry(NamedTuple):
    """One key of the store, as of one revision."""

    key: bytes
    value: bytes
    """Empty in a range with `keys_only`."""
    create_revision: int
    """Of the write that created the key."""
    mod_revision: int
    """Of the last write; `cas(..., expect=Revision(entry.mod_revision))` compares with it."""
    version: int
    """1 at creation, one more per write; starts again after a delete."""
    lease: int = 0
    """The lease that the key goes with; 0: none."""


class Expect(enum.Enum):
    """What a compare can ask of a key besides a value or a revision: `aspen.ABSENT`, `aspen.PRESENT`."""

    ABSENT = "absent"
    PRESENT = "present"


ABSENT = Expect.ABSENT
PRESENT = Expect.PRESENT


class Revision(int):
    """A `mod_revision` to compare with."""


#: `ABSENT`, `PRESENT`, a value (bytes or `str`) or a revision (`Revision`, or a plain `int`).
Expectation: TypeAlias = Expect | int | Bytes


class PutResult(Revision):
    """Of a put: the write's revision, an `int`."""

    previous: Entry | None
    """When it was asked for: the entry that was there; None when there was none."""

    def __new__(cls, revision: int, previous: Entry | None = None) -> Self:
        made = super().__new__(cls, revision)
        made.previous = previous
        return made


class DeleteResult(NamedTuple):
    """Of a delete. True when there was something to delete."""

    existed: bool
    revision: int
    previous: Entry | None = None
    """When it was asked for: the entry that was there; None when there was none."""

    def __bool__(self) -> bool:
        return self.existed


class CasResult(NamedTuple):
    """Of a compare-and-swap. True when it succeeded."""

    succeeded: bool
    revision: int
    """Of the write when it succeeded, else the newest revision the comparison saw."""
    current: Entry | None
    """When it failed: what the key has instead; None when it is absent."""

    def __bool__(self) -> bool:
        return self.succeeded


class Change(NamedTuple):
    """What one put, delete or attach of a batch met."""

    existed: bool
    previous_revision: int
    """The key's `mod_revision` before; 0 when it did not exist."""
    previous: Entry | None = None
    """When it was asked for: the entry that was there; None when there was none."""


class RangeResult(NamedTuple):
    """What one range of a batch read."""

    entries: tuple[Entry, ...]
    more: bool
    """Whether the range has more entries than these."""


class DeleteRangeResult(NamedTuple):
    """What one delete_range of a batch did."""

    deleted: int
    """How many keys."""
    entries: tuple[Entry, ...]
    """When they were asked for: what was there."""


class NestedResult(NamedTuple):
    """Of a transaction within a batch. True when all its checks held."""

    succeeded: bool
    results: tuple[OperationResult, ...]
    """One per operation of the branch that ran, in order."""

    def __bool__(self) -> bool:
        return self.succeeded


#: What one operation of a batch came to: of a put, delete or attach, of a get (None: the key is absent), of a range, a
#: delete_range, a transaction.
OperationResult: TypeAlias = "Change | Entry | None | RangeResult | DeleteRangeResult | NestedResult"


class BatchResult(NamedTuple):
    """Of a batch. True when all its checks held, else what it has `otherwise` happened."""

    succeeded: bool
    revision: int
    changes: tuple[Change, ...]
    """One per put, delete and attach of the branch that ran, in order, without those of transactions within it."""
    failed_check: int | None
    """When a check did not hold: the index of the first such."""
    current: Entry | None
    """When a check did not hold: what its key has, or the first key of its range that it is not true of; None when
    that is absent."""
    results: tuple[OperationResult, ...]
    """One per operation of the branch that ran, in order."""

    def __bool__(self) -> bool:
        return self.succeeded


@dataclass(frozen=True, slots=True)
class Member:
    """A member of the network."""

    node_id: str
    address: str
    """host:port"""
    role: str
    """voter or learner"""
    leader: bool
    reachable: bool
    """Whether it answers the leader."""
    lag: int | None
    """How many committed entries of the log it is not known to have; None when the leader was not asked."""
    trouble: str
    """Why it had better not lead, as far as the one that was asked knows; "" when all is well."""
    version: int | None = None
    """The highest cluster version that it supports; None if unknown."""


@dataclass(frozen=True, slots=True)
class GroupStatus:
    """A consensus group beside the store's that a node has a part in."""

    id: int
    role: str
    """leader, follower, learner, candidate, removed, or failed"""
    leader: str
    """The leader's node id; empty when none is known."""
    term: int
    commit: int
    applied: int
    voters: tuple[str, ...]
    """By their node ids."""
    learners: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Status:
    """How a node sees itself and its network; of a client: how the leader does."""

    node_id: str
    network_id: str
    mode: str
    """embedded, member or client"""
    role: str
    """leader, follower, learner, candidate, client, removed, or failed: its disk has, or its data are damaged"""
    trouble: str
    """Why it has failed, or had better not lead (its disk is nearly full or does not answer); empty: all is well."""
    address: str
    """host:port; empty without a network"""
    leader: str
    """The leader's node id; empty when none is known."""
    term: int
    commit: int
    """The newest revision known to be durable on a majority."""
    applied: int
    """The newest revision that this node's reads can see."""
    members: tuple[Member, ...]
    groups: tuple[GroupStatus, ...]
    cluster_version: int = 1
    """Decides which commands the store accepts. It rises only when every member supports the new version."""
    modules: dict[str, dict[str, int]] = field(default_factory=dict, compare=False)
    """Counters of the mesh, channels, RPC and daemons, by module."""


#: What a ticket lets its holder become: a client uses the store, a member holds its data, votes, and changes who the
#: members are.
Role: TypeAlias = Literal["client", "member"]


@dataclass(frozen=True, slots=True)
class Peer:
    """A node that a ticket names."""

    node_id: str
    address: str


@dataclass(frozen=True, slots=True)
class TicketInfo:
    """What a ticket says."""

    network_id: str
    peers: tuple[Peer, ...]
    roles: tuple[Role, ...]
    """What its holder may become: client, member."""
    prefix: bytes
    """What all keys that it is for begin with."""
    not_after: float | None
    """Unix time in seconds after which it admits nobody; None: no limit."""
    allow: tuple[str, ...] = ()
    """All its permissions, such as "kv-read:app/"."""
    id: str = ""
    """Names the ticket to `Node.revoke`; not a secret."""
    tags: tuple[str, ...] | None = None
    """The rules for the tags that its holders may claim; None: any."""
