"""Gives classes and functions the module where users find them, which reprs and pickles name.

`typing.get_type_hints` looks up the names in a class's annotations in that module too, where they are missing or mean
something else, as `tuple` and `Sequence` do. So the annotations are evaluated before the move.
"""

import builtins
import functools
import inspect
import sys
from collections import ChainMap
from contextlib import suppress
from typing import Any, ForwardRef


@functools.cache
def _evaluate(text: str, module: str, public: str) -> Any:
    # The public module has the names that are imported only for type checkers.
    names = ChainMap(vars(sys.modules[module]), vars(builtins), vars(sys.modules[public]))
    with suppress(NameError, TypeError, AttributeError):  # gevent or a mock may have replaced a class
        return eval(text, {}, names)
    return text


def resolve_annotations(cls: Any, public: str) -> None:
    hints = inspect.get_annotations(cls)
    for name, hint in hints.items():
        if isinstance(hint, str):
            hints[name] = _evaluate(hint, cls.__module__, public)
        elif isinstance(hint, ForwardRef):  # in a NamedTuple or a TypedDict
            hints[name] = _evaluate(hint.__forward_arg__, hint.__forward_module__ or cls.__module__, public)
    if hints:
        cls.__annotations__ = hints


def publish(thing: Any, public: str) -> None:
    if isinstance(thing, type):
        resolve_annotations(thing, public)
        if "__firstlineno__" in vars(thing):  # Python drops it on a move, but not from a class that has a metaclass
            delattr(thing, "__firstlineno__")
    thing.__module__ = public
