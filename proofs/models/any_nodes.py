"""Quantifiers and majorities over any finite number of nodes.

First-order logic cannot count. So each majority is an unknown truth value, and three laws relate those values.
"""

import functools
import itertools
from collections.abc import Iterator

import z3  # type: ignore[import-untyped]

from solver import Formula, UnprovedError, solve

from .model import Flags, all_of, any_of, implies, no

NODE = z3.DeclareSort("Node")
PLACE = z3.Const("place", NODE)
Majority = tuple[Formula, Flags, Flags]  # whether it is one, the voters, and those in favour


class AnyNodes:
    def __init__(self) -> None:
        self.majorities: dict[str, Majority] = {}  # by their text, so that equal ones are one
        self.depth = 0

    def every(self, who: Flags) -> Formula:
        self.depth += 1
        node = z3.Const(f"node{self.depth}", NODE)
        body = who(node)
        self.depth -= 1
        return z3.ForAll(node, z3.And(body))

    def majority(self, voters: Flags, who: Flags) -> Formula:
        if self.depth > 0:
            raise UnprovedError("a majority inside a quantifier; use a variable that stands for any node")
        text = z3.And(voters(PLACE), who(PLACE)).sexpr()
        return self.majorities.setdefault(text, (z3.FreshBool(), functools.cache(voters), functools.cache(who)))[0]

    def laws(self) -> Iterator[Formula]:
        yield from map(self.one_dissenter, self.majorities.values())
        yield from itertools.starmap(self.related, itertools.product(self.majorities.values(), repeat=2))

    def related(self, first: Majority, second: Majority) -> Formula:
        """A majority stays one with more votes for it and fewer against. Two of the same voters intersect."""
        (wins, voters, who), (also_wins, other_voters, others) = first, second
        more_for = self.every(lambda n: implies(all_of(voters(n), who(n)), all_of(other_voters(n), others(n))))
        fewer_against = self.every(lambda n: implies(implies(voters(n), who(n)), implies(other_voters(n), others(n))))
        disjoint = self.every(lambda n: all_of(voters(n) == other_voters(n), no(all_of(voters(n), who(n), others(n)))))
        return all_of(implies(all_of(wins, more_for, fewer_against), also_wins), no(all_of(wins, also_wins, disjoint)))

    def one_dissenter(self, majority: Majority) -> Formula:
        """Two voters or more outvote one."""
        wins, voters, who = majority

        def at_most_one(side: Flags) -> Formula:
            return self.every(lambda a: self.every(lambda b: implies(all_of(side(a), side(b)), a == b)))

        few_against = at_most_one(lambda n: all_of(voters(n), no(who(n))))
        return implies(few_against, any_of(wins, at_most_one(lambda n: all_of(voters(n), who(n)))))


def prove_laws() -> str:
    """The same laws, of the numbers of votes. Disjoint sets of the same voters are among each other's opponents."""
    ayes, noes, other_ayes, other_noes = z3.Ints("ayes noes other_ayes other_noes")
    wins, also_wins = ayes > noes, other_ayes > other_noes
    laws = [
        implies(all_of(wins, other_ayes >= ayes, other_noes <= noes), also_wins),
        no(all_of(wins, also_wins, ayes <= other_noes, other_ayes <= noes)),
        implies(noes <= 1, any_of(wins, ayes <= 1)),
    ]
    if solve(no(all_of(*laws))) is not None:
        raise UnprovedError("a law of majorities is false")
    return f"{len(laws)} laws hold"
