"""pydantic models as records.

A field of a standard type follows the payload rule, so that every language reads it. pydantic converts the others:
its own types, such as AnyUrl, and the fields for which the model has a serializer, or a validator that takes the input.
"""

from __future__ import annotations

import enum
import functools
import math
import typing
from typing import Annotated, Any, Literal, NamedTuple

from . import _annotations
from ._faults import MismatchError, at
from ._scalars import JSON_SCALARS, TEXT_SCALARS, unfrozen

_MASK = "**********"  # what pydantic writes for a secret
_CHECKS = ("AfterValidator", "UuidVersion", "Discriminator", "Tag")  # they leave the JSON form alone
_CONTAINERS = (*_annotations.UNIONS, *_annotations.LISTS, *_annotations.SETS, *_annotations.MAPS)


class ModelField(NamedTuple):
    name: str
    written: str
    """The key in JSON."""
    read: str
    """The key that the model's validation takes."""
    hint: Any
    standard: bool
    has_default: bool
    excluded: bool
    declares_containers: bool


def _converts(metadata: object) -> bool:
    return hasattr(metadata, "__get_pydantic_core_schema__") and type(metadata).__name__ not in _CHECKS


def _is_standard(hint: Any) -> bool:
    origin, arguments = typing.get_origin(hint) or hint, typing.get_args(hint)
    if origin is Annotated:
        return _is_standard(arguments[0]) and not any(map(_converts, arguments[1:]))
    if origin in _CONTAINERS:
        return all(one is ... or _is_standard(one) for one in arguments)
    origin = unfrozen(origin)
    if origin is Literal or origin in JSON_SCALARS or origin in TEXT_SCALARS or isinstance(origin, enum.EnumType):
        return True
    return _annotations.is_model(origin) or _annotations.is_dataclass(origin) or _annotations.is_typed_dict(origin)


@functools.lru_cache(1024)
def model_fields(model: Any) -> tuple[ModelField, ...] | None:
    """None if the model converts itself as a whole."""
    model.model_rebuild()  # resolves forward references, unless it has done so
    hooks = model.__pydantic_decorators__
    if hooks.model_serializers or any(one.info.mode != "after" for one in hooks.model_validators.values()):
        return None
    converters = [*hooks.field_serializers.values()]
    converters += (one for one in hooks.field_validators.values() if one.info.mode != "after")
    custom = {name for one in converters for name in one.info.fields}
    by_alias = model.model_config.get("validate_by_alias", True)
    fields = []
    for name, field in model.model_fields.items():
        hint, read = field.annotation, (by_alias and field.validation_alias) or name
        if not isinstance(read, str):  # AliasPath or AliasChoices
            return None
        standard = not custom & {name, "*"} and not any(map(_converts, field.metadata)) and _is_standard(hint)
        details = standard, not field.is_required(), bool(field.exclude), _annotations.declares_containers(hint)
        fields.append(ModelField(name, field.serialization_alias or name, read, hint, *details))
    return None if model.__pydantic_root_model__ and not fields[0].standard else tuple(fields)


def _refuse_loss(masked: bool, value: object) -> None:
    if isinstance(value, float) and not math.isfinite(value):
        raise MismatchError(f"{value} has no JSON form; send None or text")
    if masked and hasattr(value, "get_secret_value"):
        raise MismatchError("a secret would arrive masked; declare it as str, or give the field a serializer")
    if isinstance(value, (dict, list, tuple, set, frozenset)):
        for step, item in value.items() if isinstance(value, dict) else enumerate(value):
            at(step, functools.partial(_refuse_loss, masked), item)


def dump(model: Any, names: set[str] | None) -> Any:
    """pydantic's JSON form of some fields, or of the whole model."""
    options = {"include": names, "by_alias": True, "round_trip": True}
    try:
        dumped = model.model_dump(mode="json", **options)
        _refuse_loss(_MASK in str(dumped), model.model_dump(**options))
    except ValueError as error:
        fault = MismatchError(f"pydantic cannot write it: {error}")
        raise (fault.under(*names) if names and len(names) == 1 else fault) from None
    return dumped


def from_validation(error: Exception) -> MismatchError:
    """For an error of pydantic, or of a dataclass's `__post_init__`."""
    if type(error).__name__ != "ValidationError" or not (errors := getattr(error, "errors", None)):
        return MismatchError(str(error))
    first = errors()[0]
    fault = MismatchError("missing" if first["type"] == "missing" else first["msg"])
    for step in reversed(first["loc"]):
        fault.under(step)
    return fault
