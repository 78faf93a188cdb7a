"""The options that decide what a kind of actors stores, and what its host warns of."""

from __future__ import annotations

from ..._base._defaults import defaults_of, warn_of_conflict, warn_once

_REMEDY = "set ASPEN_DEFAULTS=0.3; otherwise state `defaults`"


class StateRules:
    """`release` and the options are empty unless the program states them."""

    def __init__(self, kind: str, release: str, lossy_values: str, actor_state: str) -> None:
        self._kind = kind
        self.refuses_loss = (lossy_values or defaults_of(release).lossy_values) == "refuse"
        self.checks_aliases = bool(lossy_values) or defaults_of(release).loss_checks == "all"
        self._loss_hint = "" if release or lossy_values else f". For the result of release 0.3, {_REMEDY}"
        kept = actor_state or defaults_of(release).actor_state
        self.keeps_attributes, self.derives = kept != "fields", kept == "attributes"
        self.warns_of_conflict = self._warns_of_hook = not (release or actor_state)

    def warn_of_loss(self, field: str, problem: object, *, is_alias: bool = False) -> None:
        text = f'the actor kind "{self._kind}" does not keep {field} as it is: {problem}'
        hint = "" if is_alias else self._loss_hint
        warn_once(("lossy_values", self._kind, field), f'{text}. With lossy_values="refuse" this is an error{hint}')

    def warn_of_replacement(self, record: str, outcome: str, name: str) -> None:
        """Never an error: a right program may mean either a changed copy or another record."""
        text = f'in the actor kind "{self._kind}", a new {record} {outcome} the undeclared field {name!r}'
        remedy = "declare the field, or raise the kind's version to remove it"
        warn_once(("replaced", text), f"{text} of the one that it replaces; {remedy}")

    def note_derived(self, owner: type, name: str) -> None:
        """For a value that would last with actor_state="stored"."""
        if self._warns_of_hook:
            self._warns_of_hook = False
            behaviour = f'a hook of the actor kind "{self._kind}" sets {owner.__name__}.{name} at each load'
            remedy = f'to keep its first value, as release 0.3 and actor_state="stored" do, {_REMEDY}'
            warn_once(("derived", self._kind), f"{behaviour}; {remedy}")

    def note_kept(self, owner: type, name: str) -> None:
        """For a value that would not last with actor_state="fields"."""
        if self.warns_of_conflict:
            self.warns_of_conflict = False
            behaviour = f'each actor of the kind "{self._kind}" keeps its own {owner.__name__}.{name} between calls'
            warn_of_conflict(("actor_state", self._kind), behaviour)
