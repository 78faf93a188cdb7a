"""The rules by which one Raft group's replicas move, and by which a member may go (docs/internals/proofs.md).

One acknowledged write stands for all of them. Each rule has a planted bug that leaves it out.
"""

from __future__ import annotations

from typing import ClassVar

from solver import Formula

from .model import Claims, Flags, Model, Node, Step, action, all_of, any_of, implies, no

MAJORITY = "a majority of the voters remains"
WRITE = "every majority has the write"
COPY = "an intact copy remains"
HEALTH = "while healthy, any member can stop without stopping writes"


def both(*sets: Flags) -> Flags:
    return lambda m: all_of(*(one(m) for one in sets))


def but(who: Flags, left_out: Node) -> Flags:
    return lambda m: all_of(who(m), m != left_out)


class Replicas(Model):
    member: Flags  # it is in the cluster
    listed: Flags  # the catalog wants a replica on it
    files: Flags  # it has a replica's files
    joined: Flags  # the group has it, as a learner or a voter
    voter: Flags  # it votes in the committed configuration
    next: Flags  # it votes in the proposed one, or in the committed one if none is proposed
    has: Flags  # its replica has the write
    rotten: Flags  # its copy of the write is damaged
    dismissed: Flags  # it has learned that the group committed its removal
    leaving: Flags  # an operator is removing it, and the group's leader knows that
    cleared: Flags  # the removal has been decided, and may commit at any time
    anyone: Node  # never changes, so what is proved of it holds of every member

    NODES_FOR_BUGS = 3
    BUGS: ClassVar[dict[str, str]] = {
        "promotes a leaving member": MAJORITY,
        "drops without verifying": COPY,
        "drops counting on a leaving member": MAJORITY,
        "discards before the removal commits": MAJORITY,
        "rejoins with its old files": MAJORITY,
        "resigns while intact": COPY,
        "resigns without a majority of the others": MAJORITY,
        "starts anew beside its files": COPY,
        "commits without the new voters": WRITE,
        "clears without looking at the proposed change": MAJORITY,
        "clears before the leader knows": MAJORITY,
        "clears without verifying": COPY,
        "clears two members by one majority": MAJORITY,
        "health ignores lag": HEALTH,
        "health passes with two voters": HEALTH,
    }

    def present(self, m: Node) -> Formula:
        return all_of(self.member(m), self.files(m))

    def stays(self, m: Node) -> Formula:
        return all_of(self.present(m), no(self.cleared(m)))

    def intact(self, m: Node) -> Formula:
        return all_of(self.has(m), no(self.rotten(m)))

    def settled(self) -> Formula:
        return self.every(lambda m: self.voter(m) == self.next(m))

    def keeps_majority(self, who: Flags) -> Formula:
        return all_of(self.nodes.majority(self.voter, who), self.nodes.majority(self.next, who))

    def keeps_copy(self, who: Flags) -> Formula:
        return all_of(*(self.some(both(voters, who, self.intact)) for voters in (self.voter, self.next)))

    def at_least(self, count: int, who: Flags) -> Formula:
        return count == 0 or self.some(lambda m: all_of(who(m), self.at_least(count - 1, but(who, m))))

    def healthy(self) -> Formula:
        """What strict health asks."""
        return all_of(
            self.settled(),
            self.at_least(2 if self.bug == "health passes with two voters" else 3, self.voter),
            self.every(lambda m: implies(self.voter(m), self.stays(m))),
            self.rule("health ignores lag", self.every(lambda m: implies(self.voter(m), self.has(m)))),
        )

    # The placement service lists nodes as it likes. The group's leader follows, and Raft commits.

    @action
    def list_or_unlist(self, m: Node) -> Step:
        return True, self.at(m, listed=no(self.listed(m)))

    @action
    def join(self, m: Node) -> Step:
        """The request may arrive after its member was removed."""
        is_clean = self.rule("rejoins with its old files", no(self.files(m)))
        return all_of(self.listed(m), no(self.joined(m)), is_clean), self.at(m, files=True, joined=True)

    @action
    def copy(self, m: Node) -> Step:
        has_source = self.some(both(self.voter, self.present, self.intact))
        return all_of(self.joined(m), self.files(m), has_source), self.at(m, has=True, rotten=False)

    @action
    def propose_to_promote(self) -> Step:
        """One change promotes all listed learners."""
        lasts = both(self.present, lambda m: self.rule("promotes a leaving member", no(self.leaving(m))))
        promoted = both(self.listed, self.joined, lasts)
        return self.settled(), {"next": lambda m: any_of(self.voter(m), promoted(m))}

    def replace_voters(self, voters: Flags) -> Step:
        lasts = both(self.present, lambda m: self.rule("drops counting on a leaving member", no(self.leaving(m))))
        verified = self.rule("drops without verifying", self.some(both(self.voter, self.listed, lasts, self.intact)))
        return all_of(self.settled(), self.nodes.majority(voters, lasts), verified), {"next": voters}

    @action
    def propose_to_drop(self) -> Step:
        """One change drops all voters that are not listed."""
        return self.replace_voters(both(self.voter, self.listed))

    @action
    def propose_to_swap(self) -> Step:
        """It also promotes the listed learners."""
        promoted = both(self.joined, self.present, lambda m: no(self.leaving(m)))
        return self.replace_voters(both(self.listed, lambda m: any_of(self.voter(m), promoted(m))))

    @action
    def propose_to_resign(self, m: Node) -> Step:
        """A damaged replica asks to be dropped. No other copy is verified."""
        others = but(self.voter, m)
        is_damaged = self.rule("resigns while intact", no(self.intact(m)))
        answer = self.rule("resigns without a majority of the others", self.nodes.majority(others, self.stays))
        return all_of(self.settled(), self.voter(m), is_damaged, answer), {"next": others}

    @action
    def propose_to_rejoin(self, m: Node) -> Step:
        """A member that has lost its files gives up its vote, to join as a learner. The leader checks nothing."""
        is_empty = self.rule("starts anew beside its files", no(self.files(m)))
        return all_of(self.settled(), self.voter(m), is_empty), {"next": but(self.voter, m)}

    @action
    def commit_the_change(self) -> Step:
        """A change follows the write in the log, so a majority of each configuration has both."""
        old, new = (self.nodes.majority(voters, both(self.present, self.has)) for voters in (self.voter, self.next))
        return all_of(no(self.settled()), old, self.rule("commits without the new voters", new)), {"voter": self.next}

    @action
    def lose_the_change(self) -> Step:
        return no(self.settled()), {"next": self.voter}

    @action
    def dismiss(self, m: Node) -> Step:
        is_out = all_of(no(self.next(m)), self.rule("discards before the removal commits", no(self.voter(m))))
        return all_of(self.joined(m), is_out), self.at(m, joined=False, dismissed=self.files(m))

    @action
    def discard(self, m: Node) -> Step:
        return self.dismissed(m), self.at(m, files=False, has=False, dismissed=False)

    # A member that answers has its replica moved first. The same question decides about one that is silent.

    @action
    def begin_to_remove(self, m: Node) -> Step:
        return self.member(m), self.at(m, leaving=True)

    @action
    def clear(self, m: Node) -> Step:
        remains = but(self.present if self.bug == "clears two members by one majority" else self.stays, m)

        def survives(voters: Flags) -> Formula:
            verified = self.rule("clears without verifying", self.some(both(voters, remains, self.intact)))
            return all_of(self.nodes.majority(voters, remains), verified)

        known = self.rule("clears before the leader knows", self.leaving(m))
        proposed = self.rule("clears without looking at the proposed change", survives(self.next))
        return all_of(self.member(m), known, survives(self.voter), proposed), self.at(m, cleared=True)

    @action
    def remove(self, m: Node) -> Step:
        return self.cleared(m), self.at(m, member=False)

    @action
    def give_up_removing(self, m: Node) -> Step:
        return self.leaving(m), self.at(m, leaving=False, cleared=False)

    # No rule can help if a failure takes the last intact copy that stays, so none does.

    @action
    def rot(self, m: Node) -> Step:
        return self.keeps_copy(but(self.stays, m)), self.at(m, rotten=True)

    @action
    def lose_files(self, m: Node) -> Step:
        is_spare = all_of(self.healthy(), self.keeps_copy(but(self.stays, m)))
        return all_of(self.voter(m), is_spare), self.at(m, files=False, has=False)

    @action
    def destroy(self, m: Node) -> Step:
        return all_of(self.healthy(), self.keeps_copy(but(self.stays, m))), self.at(m, member=False)

    def initial(self) -> Formula:
        """Any group at rest, whose write a majority has acknowledged."""

        def at_rest(m: Node) -> Formula:
            return all_of(
                self.member(m),
                implies(self.has(m), self.voter(m)),
                *(flag(m) == self.voter(m) for flag in (self.files, self.joined, self.next)),
                no(any_of(self.dismissed(m), self.leaving(m), self.cleared(m))),
            )

        return all_of(self.every(at_rest), self.nodes.majority(self.voter, self.has), self.keeps_copy(self.present))

    def theorems(self) -> Claims:
        others = but(both(self.present, self.has), self.anyone)
        return {
            MAJORITY: self.keeps_majority(self.present),
            WRITE: no(self.nodes.majority(self.voter, both(self.present, lambda m: no(self.has(m))))),
            COPY: self.keeps_copy(self.present),
            HEALTH: implies(self.healthy(), self.nodes.majority(self.voter, others)),
        }

    def lemmas(self) -> Claims:
        def consistent(m: Node) -> Formula:
            return all_of(
                implies(any_of(self.voter(m), self.next(m)), self.joined(m)),
                implies(self.joined(m), no(self.dismissed(m))),
                implies(self.dismissed(m), self.files(m)),
                implies(self.cleared(m), self.leaving(m)),
            )

        return {
            "each replica's flags agree": self.every(consistent),
            "a majority outlasts the decided removals": self.keeps_majority(self.stays),
            "a copy outlasts the decided removals": self.keeps_copy(self.stays),
        }
