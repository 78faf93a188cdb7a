"""The rules by which one Raft group's replicas move, and by which a member may go (docs/proofs.md).

One acknowledged write stands for all of them. Each rule has a planted bug that leaves it out.
"""

from collections.abc import Callable

from induction import Action, Formula, Model, State
from z3 import And, AtLeast, BoolVal, Implies, Not, Or  # type: ignore[import-untyped]

MEMBERS = range(5)

# Of each member.
FLAGS = {
    "member": "it is in the cluster",
    "listed": "the catalog wants a replica on it",
    "files": "it has a replica's files",
    "joined": "the group has it, as a learner or a voter",
    "voter": "it votes in the committed configuration",
    "next": "it votes in the proposed one, or in the committed one if none is proposed",
    "has": "its replica has the write",
    "rotten": "its copy of the write is damaged",
    "dismissed": "it has learned that the group committed its removal",
    "leaving": "an operator is removing it, and the group's leader knows that",
    "cleared": "the removal has been decided, and may commit at any time",
}

BUGS = [
    "promotes a leaving member",
    "drops without verifying",
    "drops counting on a leaving member",
    "discards before the removal commits",
    "rejoins with its old files",
    "clears without looking at the proposed change",
    "clears before the leader knows",
    "clears without verifying",
    "clears two members by one majority",
    "health ignores lag",
    "health passes with two voters",
]

Set = Callable[[int], Formula]


class Group:
    """Questions about one state."""

    def __init__(self, state: State, bug: str = "") -> None:
        self.state, self.bug = state, bug

    def flag(self, name: str) -> Set:
        return lambda m: self.state[f"{name}{m}"]

    def holds(self, name: str, m: int) -> Formula:
        return self.state[f"{name}{m}"]

    def rule(self, bug: str, condition: Formula) -> Formula:
        return BoolVal(True) if bug == self.bug else condition

    def present(self, m: int) -> Formula:
        return And(self.holds("member", m), self.holds("files", m))

    def stays(self, m: int) -> Formula:
        return And(self.present(m), Not(self.holds("cleared", m)))

    def intact(self, m: int) -> Formula:
        return And(self.holds("has", m), Not(self.holds("rotten", m)))

    def configurations(self) -> list[Set]:
        return [self.flag("voter"), self.flag("next")]

    def settled(self) -> Formula:
        return every(lambda m: self.holds("voter", m) == self.holds("next", m))

    def keeps_majority(self, who: Set) -> Formula:
        return And(*(majority(voters, who) for voters in self.configurations()))

    def keeps_copy(self, who: Set) -> Formula:
        return And(*(some(both(voters, both(who, self.intact))) for voters in self.configurations()))

    def healthy(self) -> Formula:
        """What strict health asks."""
        voter = self.flag("voter")
        return And(
            self.settled(),
            AtLeast(*map(voter, MEMBERS), 2 if self.bug == "health passes with two voters" else 3),
            every(lambda m: Implies(voter(m), self.stays(m))),
            self.rule("health ignores lag", every(lambda m: Implies(voter(m), self.holds("has", m)))),
        )


def every(who: Set) -> Formula:
    return And([who(m) for m in MEMBERS])


def some(who: Set) -> Formula:
    return Or([who(m) for m in MEMBERS])


def both(one: Set, other: Set) -> Set:
    return lambda m: And(one(m), other(m))


def but(who: Set, left_out: int) -> Set:
    return lambda m: And(who(m), m != left_out)


def majority(voters: Set, who: Set) -> Formula:
    """More of the voters are among `who` than not. Counting without arithmetic keeps the solver fast."""
    in_favour = [And(voters(m), who(m)) for m in MEMBERS]
    not_against = [Implies(voters(m), who(m)) for m in MEMBERS]
    return AtLeast(*in_favour, *not_against, len(MEMBERS) + 1)


def setting(m: int, **flags: bool) -> State:
    return {f"{name}{m}": BoolVal(value) for name, value in flags.items()}


def moves(g: Group, m: int) -> list[Action]:
    """The placement service lists nodes as it likes. The group's leader follows, and Raft commits."""
    listed, voter, leaving = g.flag("listed"), g.flag("voter"), g.flag("leaving")

    def with_it(n: int) -> Formula:
        return Or(voter(n), n == m)

    may_join = And(g.holds("member", m), listed(m), g.rule("rejoins with its old files", Not(g.holds("files", m))))
    may_promote = And(
        g.settled(),
        listed(m),
        g.holds("joined", m),
        Not(voter(m)),
        g.present(m),
        g.rule("promotes a leaving member", Not(leaving(m))),
    )
    is_out = And(Not(g.holds("next", m)), g.rule("discards before the removal commits", Not(voter(m))))
    has_source = some(both(voter, both(g.present, g.intact)))
    return [
        Action(f"list {m}", Not(listed(m)), setting(m, listed=True)),
        Action(f"unlist {m}", listed(m), setting(m, listed=False)),
        Action(f"{m} joins", And(may_join, Not(g.holds("joined", m))), setting(m, files=True, joined=True)),
        Action(f"copy to {m}", And(g.holds("joined", m), g.present(m), has_source), setting(m, has=True, rotten=False)),
        Action(f"propose to promote {m}", And(may_promote, majority(with_it, g.present)), setting(m, next=True)),
        Action(f"dismiss {m}", And(g.holds("joined", m), is_out), setting(m, joined=False, dismissed=True)),
        Action(f"{m} discards", g.holds("dismissed", m), setting(m, files=False, has=False, dismissed=False)),
    ]


def drops(g: Group) -> list[Action]:
    """One change drops all voters that are not listed. In a swap it also promotes the listed learners."""
    listed, voter, leaving = g.flag("listed"), g.flag("voter"), g.flag("leaving")

    def lasts(m: int) -> Formula:
        return And(g.present(m), g.rule("drops counting on a leaving member", Not(leaving(m))))

    def after_swap(m: int) -> Formula:
        return And(listed(m), Or(voter(m), And(g.holds("joined", m), g.present(m), Not(leaving(m)))))

    kept = both(voter, listed)
    verified = g.rule("drops without verifying", some(both(kept, both(lasts, g.intact))))
    return [
        Action(name, And(g.settled(), majority(voters, lasts), verified), {f"next{m}": voters(m) for m in MEMBERS})
        for name, voters in (("propose to drop", kept), ("propose to swap", after_swap))
    ]


def removals(g: Group, m: int) -> list[Action]:
    """A member that answers has its replica moved first. The same question decides about one that is silent."""
    remains = but(g.present if g.bug == "clears two members by one majority" else g.stays, m)
    voters = [g.flag("voter")] if g.bug == "clears without looking at the proposed change" else g.configurations()
    may_clear = And(
        g.holds("member", m),
        g.rule("clears before the leader knows", g.holds("leaving", m)),
        *(majority(each, remains) for each in voters),
        g.rule("clears without verifying", And(*(some(both(each, both(remains, g.intact))) for each in voters))),
    )
    return [
        Action(f"begin to remove {m}", g.holds("member", m), setting(m, leaving=True)),
        Action(f"clear {m}", may_clear, setting(m, cleared=True)),
        Action(f"remove {m}", g.holds("cleared", m), setting(m, member=False)),
        Action(f"give up removing {m}", g.holds("leaving", m), setting(m, leaving=False, cleared=False)),
    ]


def failures(g: Group, m: int) -> list[Action]:
    """No rule can help if a failure takes the last intact copy that stays, so none does."""
    spares_a_copy = g.keeps_copy(but(g.stays, m))
    return [
        Action(f"{m} rots", spares_a_copy, setting(m, rotten=True)),
        Action(f"{m} is destroyed", And(g.healthy(), spares_a_copy), setting(m, member=False)),
    ]


def actions(state: State, bug: str) -> list[Action]:
    g = Group(state, bug)
    # A change follows the write in the log, so a majority of each configuration has both.
    committed = And(Not(g.settled()), g.keeps_majority(both(g.present, g.flag("has"))))
    return [
        Action("the change commits", committed, {f"voter{m}": g.holds("next", m) for m in MEMBERS}),
        Action("the change is lost", Not(g.settled()), {f"next{m}": g.holds("voter", m) for m in MEMBERS}),
        *drops(g),
        *(action for m in MEMBERS for part in (moves, removals, failures) for action in part(g, m)),
    ]


def initial(state: State) -> Formula:
    """Any group at rest, whose write a majority has acknowledged."""
    g = Group(state)
    voter = g.flag("voter")

    def at_rest(m: int) -> Formula:
        return And(
            g.holds("member", m),
            Implies(g.holds("has", m), voter(m)),
            *(g.holds(name, m) == voter(m) for name in ("files", "joined", "next")),
            *(Not(g.holds(name, m)) for name in ("dismissed", "leaving", "cleared")),
        )

    return And(every(at_rest), majority(voter, g.flag("has")), g.keeps_copy(g.present))


def theorems(state: State, bug: str) -> dict[str, Formula]:
    g = Group(state, bug)
    voter, has = g.flag("voter"), g.flag("has")
    return {
        "a majority of the voters remains": g.keeps_majority(g.present),
        "every majority has the write": Not(majority(voter, lambda m: And(g.present(m), Not(has(m))))),
        "an intact copy remains": g.keeps_copy(g.present),
        "while healthy, any member can stop without stopping writes": Implies(
            g.healthy(), every(lambda m: majority(voter, but(both(g.present, has), m)))
        ),
    }


def lemmas(state: State) -> dict[str, Formula]:
    g = Group(state)

    def consistent(m: int) -> Formula:
        return And(
            Implies(Or(g.holds("voter", m), g.holds("next", m)), g.holds("joined", m)),
            Implies(g.holds("joined", m), And(g.holds("files", m), Not(g.holds("dismissed", m)))),
            Implies(g.holds("dismissed", m), g.holds("files", m)),
            Implies(g.holds("cleared", m), g.holds("leaving", m)),
        )

    return {
        "each replica's flags agree": every(consistent),
        "a majority outlasts the decided removals": g.keeps_majority(g.stays),
        "a copy outlasts the decided removals": g.keeps_copy(g.stays),
    }


MODEL = Model("replicas", [f"{name}{m}" for name in FLAGS for m in MEMBERS], initial, actions, theorems, lemmas, BUGS)
