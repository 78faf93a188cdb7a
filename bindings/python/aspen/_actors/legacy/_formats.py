"""Chooses how a class's state is stored."""

from __future__ import annotations

from .._actor_class import ActorClass
from .._attributes import layout_of
from ._state import AttributeFormat, StateFormat
from ._state_record import RecordFormat
from ._state_rules import StateRules


def state_format(cls: type, actor: ActorClass, release: str) -> StateFormat:
    rules = StateRules(actor.kind, release, actor.declared.lossy_values, actor.declared.actor_state)
    json_format = RecordFormat if layout_of(cls).is_record else AttributeFormat
    return (StateFormat if actor.has_format else json_format)(cls, actor.version, rules)
