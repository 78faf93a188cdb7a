"""Questions about type annotations. pydantic is recognised by its attributes, and never imported."""

from __future__ import annotations

import collections.abc
import dataclasses
import inspect
import sys
import types
import typing
from typing import Annotated, Any, Literal, TypeVar, Union

UNIONS = (Union, types.UnionType)
LISTS = (list, tuple, collections.abc.Sequence)
SETS = (set, frozenset, collections.abc.Set)
MAPS = (dict, collections.abc.Mapping)
_QUALIFIERS = ("Required", "NotRequired", "ReadOnly", "Final")  # by name, because typing_extensions has its own

# Python 3.14 evaluates all annotations of an object when one is read. Those that nobody needs must not raise NameError.
if sys.version_info >= (3, 14):
    from annotationlib import Format, get_annotations

    def signature(function: Any) -> inspect.Signature:
        return inspect.signature(function, annotation_format=Format.FORWARDREF)

    def own_annotations(owner: type) -> dict[str, Any]:
        return get_annotations(owner, format=Format.FORWARDREF)
else:
    signature = inspect.signature
    own_annotations = inspect.get_annotations


def is_dataclass(declared: Any) -> bool:
    return isinstance(declared, type) and dataclasses.is_dataclass(declared)


def is_typed_dict(declared: Any) -> bool:
    return isinstance(declared, type) and hasattr(declared, "__required_keys__")


def is_named_tuple(declared: Any) -> bool:
    return isinstance(declared, type) and issubclass(declared, tuple) and hasattr(declared, "_fields")


def is_protobuf(kind: object) -> bool:
    """Whether it is the class of a protobuf message."""
    return isinstance(kind, type) and hasattr(kind, "DESCRIPTOR") and hasattr(kind, "SerializeToString")


def is_model(declared: Any) -> bool:
    return isinstance(declared, type) and hasattr(declared, "__pydantic_root_model__")


def is_alias(declared: Any) -> bool:
    return type(declared).__name__ == "TypeAliasType"  # by name, because Python 3.11 has it in typing_extensions


def qualifiers(hint: Any) -> tuple[Any, list[str]]:
    """The type without Annotated, NotRequired and the like, and the names of what was removed."""
    origin = typing.get_origin(hint)
    name = getattr(origin, "_name", "")
    if origin is Annotated or name in _QUALIFIERS:
        inner, names = qualifiers(typing.get_args(hint)[0])
        return inner, [name, *names]
    return hint, []


def takes_none(hint: Any) -> bool:
    hint = qualifiers(hint)[0]
    if typing.get_origin(hint) is Literal:
        return None in typing.get_args(hint)
    if typing.get_origin(hint) in UNIONS:
        return any(map(takes_none, typing.get_args(hint)))
    return hint in (Any, object, types.NoneType)


def _filled(hint: Any, given: dict[Any, Any]) -> Any:
    if isinstance(hint, TypeVar):
        return given.get(hint, Any)
    variables = getattr(hint, "__parameters__", ()) if typing.get_origin(hint) else ()
    return hint[tuple(_filled(one, given) for one in variables)] if variables else hint


def field_hints(declared: Any) -> dict[str, Any]:
    """Of a class, or of a generic one with its arguments. Errors: NameError."""
    record = typing.get_origin(declared) or declared
    names = {one.__name__: one for one in (record, *getattr(record, "__type_params__", ()))}
    hints = typing.get_type_hints(record, localns=names, include_extras=True)
    given = dict(zip(getattr(record, "__parameters__", ()), typing.get_args(declared), strict=False))
    return {name: _filled(hint, given) for name, hint in hints.items()} if given else hints


def alias_value(declared: Any) -> Any:
    """What the alias of a `type` statement, or a generic one with its arguments, stands for."""
    alias = typing.get_origin(declared) or declared
    return _filled(alias.__value__, dict(zip(alias.__type_params__, typing.get_args(declared), strict=False)))


def declares_containers(hint: Any, seen: tuple[Any, ...] = ()) -> bool:
    """Whether it mentions a set or keys other than text, which only an annotation can restore."""
    origin, arguments = typing.get_origin(hint) or hint, typing.get_args(hint)
    if origin in SETS or (origin in MAPS and arguments[:1] not in ((), (str,), (Any,))):
        return True
    if is_alias(origin) and origin not in seen:
        return declares_containers(alias_value(hint), (*seen, origin))
    if (is_typed_dict(origin) or is_named_tuple(origin)) and origin not in seen:
        return any(declares_containers(one, (*seen, origin)) for one in field_hints(hint).values())
    return origin is not Literal and any(declares_containers(one, seen) for one in arguments)
