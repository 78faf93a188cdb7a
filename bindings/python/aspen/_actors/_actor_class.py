"""What an actor's class says about its kind, its methods and its state."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple, TypeVar

from .._base._arguments import to_name
from .._base._defaults import defaults_of, to_option
from .._base._durations import Duration, to_nanoseconds
from .._base._values import to_integer
from .._payload._annotations import declares_containers, signature
from .._payload._codec import decoder, parse
from .._payload._encoder import to_json
from .._payload._faults import DecodeError
from .._payload._handlers import _resolve, annotation_error, return_type
from ._names import Names

C = TypeVar("C", bound=type)

Arguments = Sequence[object] | Mapping[str, object]


class Declaration(NamedTuple):
    kind: str
    version: int
    method_timeout_ns: int
    method_timeouts: list[str]
    idle_expiry_ns: int
    lossy_values: str
    actor_state: str
    retry_for_ns: int | None
    stray_calls: str


def actor(
    kind: str,
    *,
    version: int = 0,
    method_timeout: Duration | Mapping[str, Duration] | None = None,
    idle_expiry: Duration | None = None,
    lossy_values: str | None = None,
    actor_state: str | None = None,
    retry_for: Duration | None = None,
    stray_calls: str | None = None,
) -> Callable[[C], C]:
    """Declares a class as a kind of actor. Its public methods, plain or async, can be called from any node.

    A new actor is `Class()`. The state is its declared fields, except those of `aspen.transient`. Those are
    rebuilt by `on_load(self)`, which runs whenever an object is made or loaded.

    After raising `version`, define a static `upgrade(state, version)`, which returns an older state in today's form.
    For another format than JSON, define `snapshot(self) -> bytes` and `restore(self, state, version)`.

    A method that outlasts `method_timeout`, which can also be a dict by method, fails and changes nothing. An actor
    without calls for `idle_expiry` is deleted. A one-way call that fails is retried for `retry_for`.

    In partitions, `stray_calls` is "route", "same_kind" or "stay": which one-way calls go to their receiver's
    partition.

    `actor_state` is "declared" for these rules, as with the 0.5 defaults. docs/reference/actors.md describes the older
    "fields", "attributes" and "stored". With those, `lossy_values` is "warn" or "refuse", for a state that would not
    load again as it was. The host's `defaults` decide the options that are not given.
    """
    if isinstance(kind, type):
        raise TypeError('aspen.actor takes a kind: write @aspen.actor("KIND")')
    by_method = method_timeout if isinstance(method_timeout, Mapping) else {}
    declared = Declaration(
        to_name(kind, "kind"),
        to_integer(version, "version", low=0),
        0 if isinstance(method_timeout, Mapping) else to_nanoseconds(method_timeout, "method_timeout"),
        [f"{name}={to_nanoseconds(time, 'method_timeout')}" for name, time in by_method.items()],
        to_nanoseconds(idle_expiry, "idle_expiry"),
        to_option(lossy_values, "lossy_values"),
        to_option(actor_state, "actor_state"),
        None if retry_for is None else to_nanoseconds(retry_for or None, "retry_for"),
        to_option(stray_calls, "stray_calls"),
    )

    def declare(cls: C) -> C:
        if not isinstance(cls, type):
            raise TypeError(f"aspen.actor is for a class, not a {type(cls).__name__}")
        setattr(cls, "__aspen_actor__", declared)  # noqa: B010 - a type has no such attribute
        return cls

    return declare


def kind_of(actor: type | str) -> str:
    return to_name(actor, "kind") if isinstance(actor, str) else _declaration(actor).kind


def has_declared_state(cls: type, release: str) -> bool:
    return (_declaration(cls).actor_state or defaults_of(release).actor_state) == "declared"


def _declaration(cls: object) -> Declaration:
    if not isinstance(cls, type) or "__aspen_actor__" not in vars(cls):
        raise TypeError(f'{cls!r} is not an actor class; decorate the class with @aspen.actor("KIND")')
    declared: Declaration = vars(cls)["__aspen_actor__"]
    return declared


def encode_arguments(arguments: Arguments, declared: bool = False) -> bytes:
    if not isinstance(arguments, (list, tuple, Mapping)):
        raise TypeError(f"the arguments are {type(arguments).__name__}; give a list of them, or a dict by name")
    return to_json(arguments, "arguments", declared)


class Method:
    """Converts one method's arguments and result by its annotations."""

    def __init__(self, owner: type, name: str, function: Callable[..., object]) -> None:
        self.name = name
        self.function = function
        parameters = list(signature(function).parameters.values())[1:]
        self._signature = inspect.Signature(parameters)
        self._names = Names(self._signature.parameters)
        try:
            self._decoders = {one.name: decoder(_resolve(function, one.annotation)) for one in parameters}
            self.returns = return_type(function)
            decoder(self.returns)
            self.returns_containers = declares_containers(self.returns)
        except (NameError, TypeError) as error:
            raise annotation_error(f"a type of {owner.__name__}.{name}", error) from None
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(f"{owner.__name__}.{name} is a generator; return a list, or begin its name with _")
        if any(one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD) for one in parameters):
            raise TypeError(f"{owner.__name__}.{name} has *args or **kwargs; take a list or a dict")
        positional = all(one.kind is not one.KEYWORD_ONLY for one in parameters)
        self._count = len(parameters) if positional else -1  # of a call that needs no binding

    def pack(self, args: Sequence[object], kwargs: Mapping[str, object]) -> bytes:
        """A list where that is possible, because other languages have no named arguments."""
        if len(args) == self._count and not kwargs:
            return to_json(args, "arguments", True)
        bound = self._signature.bind(*args, **kwargs)
        return encode_arguments(bound.arguments if bound.kwargs else bound.args, True)

    def call(self, instance: object, data: bytes) -> object:
        given = parse(data) if data else []
        if isinstance(given, list) and len(given) == self._count:
            return self.function(instance, *map(self._decode, self._decoders, given))
        if not isinstance(given, (list, dict)):
            raise TypeError("the arguments must be a JSON array, or an object by name")
        if isinstance(given, dict):
            given = self._respell(given)
        bound = self._signature.bind(*given) if isinstance(given, list) else self._signature.bind(**given)
        for name, value in bound.arguments.items():
            bound.arguments[name] = self._decode(name, value)
        return self.function(instance, *bound.args, **bound.kwargs)

    def _respell(self, given: dict[str, object]) -> dict[str, object]:
        spelled = {self._names.find(name): value for name, value in given.items()}
        if len(spelled) < len(given):
            raise TypeError(f"an argument is given under two spellings: {', '.join(given)}")
        return spelled

    def _decode(self, name: str, value: object) -> object:
        try:
            return self._decoders[name](value)
        except DecodeError as error:
            raise TypeError(f"argument {name!r}: {error}") from None


class ActorClass:
    def __init__(self, cls: type, has_load_hook: bool) -> None:
        self.declared = _declaration(cls)
        self.kind, self.version = self.declared.kind, self.declared.version
        self._cls: Any = cls
        self.has_format = hasattr(cls, "snapshot") and hasattr(cls, "restore")
        hooks = ["snapshot", "restore"] * self.has_format + ["on_load"] * has_load_hook
        members: dict[str, object] = {}
        for base in reversed(cls.__mro__):
            if base.__module__.partition(".")[0] != "pydantic":
                members.update(vars(base))
        self.methods = {
            name: Method(cls, name, member)
            for name, member in members.items()
            if inspect.isfunction(member) and not name.startswith(("_", "model_")) and name not in hooks
        }
        self._names = Names(self.methods)
        self._members = frozenset(name for name, member in members.items() if inspect.isfunction(member))

    def method(self, name: str) -> Method:
        if name not in self._members:  # `_add` is private, and no spelling of `add`
            name = self._names.find(name)
        if name not in self.methods:
            raise AttributeError(f"{self.kind!r} has no method {name!r}; it has {', '.join(self.methods) or 'none'}")
        return self.methods[name]

    def check_constructor(self) -> None:
        try:
            signature(self._cls).bind()
        except TypeError as error:
            raise TypeError(f"a new actor is {self._cls.__name__}(), so give each field a default: {error}") from None


@functools.lru_cache(1024)
def actor_class(cls: type, has_load_hook: bool = False) -> ActorClass:
    """Reads the annotations at the first use, when the names in them exist."""
    return ActorClass(cls, has_load_hook)
