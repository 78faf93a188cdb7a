"""What a function's annotations say about its payload and its result."""

from __future__ import annotations

import contextlib
import functools
import inspect
import sys
import typing
from collections.abc import Awaitable, Callable, Coroutine
from types import SimpleNamespace
from typing import Any

from ._annotations import declares_containers, signature
from ._codec import body_decoder
from ._scalars import unchanged

Function = Callable[..., object]


def _resolve(function: Any, annotation: object) -> Any:
    if annotation is inspect.Signature.empty:
        return Any
    function = inspect.unwrap(function)
    while isinstance(function, functools.partial):
        function = inspect.unwrap(function.func)
    names = getattr(function, "__globals__", None) or vars(sys.modules[function.__module__])
    variables = {one.__name__: one for one in getattr(function, "__type_params__", ())} or None
    return typing.get_type_hints(SimpleNamespace(__annotations__={"it": annotation}), names, variables)["it"]


def parameter_type(function: Function) -> Any:
    """The annotation of the first parameter, or Any. Errors: NameError."""
    try:
        annotation = next(iter(signature(function).parameters.values())).annotation
    except (StopIteration, TypeError, ValueError):  # a builtin without a signature
        return Any
    return _resolve(function, annotation)


def return_type(function: Function) -> Any:
    """The annotation of the result, once awaited, or Any. Errors: NameError."""
    try:
        annotation = signature(function).return_annotation
    except (TypeError, ValueError):
        return Any
    if isinstance(function, type):  # the annotation is that of __init__
        return Any
    declared = _resolve(function, annotation)
    if (typing.get_origin(declared) or declared) in (Awaitable, Coroutine):
        return (Any, *typing.get_args(declared))[-1]
    return declared


def returns_containers(function: Function) -> bool:
    """Whether the result may hold sets and keys other than text, because its annotation declares them."""
    with contextlib.suppress(Exception):  # an annotation is arbitrary code, and this one is optional
        return declares_containers(return_type(function))
    return False


def annotation_error(what: str, error: Exception) -> TypeError:
    remedy = "; define or import it at the top of its module" if isinstance(error, NameError) else ""
    return TypeError(f"{what}: {error}{remedy}")


class JobTypes:
    """The types of a job's handler. Without `typed`, it gets bytes or parsed JSON whatever its annotation says."""

    def __init__(self, kind: str, handler: Function, typed: bool) -> None:
        self.typed = typed
        self.returns_containers = returns_containers(handler)
        try:
            self.check = body_decoder(parameter_type(handler)) if typed else unchanged
        except (NameError, TypeError) as error:
            raise annotation_error(f"the payload type of {kind!r}", error) from None


class StepType:
    """The type of a step's value: `returns` if it is given, else with `typed` the function's annotation."""

    def __init__(self, name: str, function: Function, returns: Any, typed: bool) -> None:
        try:
            declared = returns if returns is not ... else return_type(function) if typed else Any
            self.check = unchanged if declared is Any else body_decoder(declared)
            self.containers = declared is not Any and declares_containers(declared)
        except (NameError, TypeError) as error:
            raise annotation_error(f"the type of step {name!r}, which `returns` can replace", error) from None
