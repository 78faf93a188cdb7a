"""Parses and checks capi/api/*.toml. Every error names the file, the table and the key."""

import re
import tomllib
from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from pathlib import Path
from typing import Any, NoReturn, TypeVar

from . import model
from .output import ROOT, GeneratorError

T = TypeVar("T")

# Generated functions use these names for their own variables.
OBJECT_ARGUMENTS = {"name", "kind", "id", "channel", "pattern", "service"}  # never a secret or a payload
RESERVED = {"args", "ctx", "err", "handle", "in", "info", "node", "op", "options", "queue", "status", "tag"}


class Table:
    """A TOML table that knows where it is and which keys it may have."""

    def __init__(self, where: str, data: object, keys: str) -> None:
        self.where = where
        if not isinstance(data, dict):
            self.fail("must be a table")
        self.data: dict[str, Any] = data
        for key in data:
            self.known("key", key, keys.split())

    def fail(self, problem: str) -> NoReturn:
        raise GeneratorError(f"{self.where}: {problem}")

    def known(self, what: str, value: str, choices: Collection[str]) -> str:
        if value not in choices:
            self.fail(f"unknown {what} '{value}'; expected one of: {', '.join(sorted(choices))}")
        return value

    def get(self, key: str, kind: type[T], default: T | None = None) -> T:
        value = self.data.get(key, default)
        if not isinstance(value, kind):
            self.fail(f"'{key}' is missing" if value is None else f"'{key}' must be of type {kind.__name__}")
        return value

    def choice(self, key: str, choices: Collection[str], default: str | None = None) -> str:
        return self.known(key, self.get(key, str, default), choices)

    def lookup(self, key: str, choices: dict[str, T]) -> T | None:
        return choices[self.choice(key, choices)] if key in self.data else None

    def identifier(self, name: str) -> str:
        if not re.fullmatch(r"[a-z][a-z0-9]*(_[a-z0-9]+)*", name):
            self.fail(f"the name '{name}' must be snake_case")
        return name

    def doc(self, default: str | None = None) -> str:
        text = " ".join(self.get("doc", str, default).split())
        if "/*" in text or "*/" in text:
            self.fail("'doc' goes into C comments, so it cannot contain /* or */")
        return text

    def sections(self, key: str, keys: str) -> Iterator[tuple[str, "Table"]]:
        for name, data in self.get(key, dict, {}).items():
            yield self.identifier(name), Table(f"{self.where}: {key}.{name}", data, keys)

    def rows(self, key: str, keys: str) -> Iterator[tuple[str, "Table"]]:
        for index, data in enumerate(self.get(key, list, [])):
            row = Table(f"{self.where}.{key}[{index}]", data, f"name {keys}")
            yield row.identifier(row.get("name", str)), row


def require_unique(where: str, what: str, values: Iterable[object]) -> None:
    for value, count in Counter(values).items():
        if count > 1:
            raise GeneratorError(f"{where}: the {what} '{value}' is used {count} times")


def parse_enum(name: str, table: Table) -> model.Enum:
    engine = table.get("engine", str)
    values = [
        model.Constant(f"{name}_{value}".upper(), row.get("number", int), row.doc(), f"{engine}::{value}")
        for value, row in table.rows("values", "number doc")
    ]
    numbers = [value.number for value in values]
    if not numbers or numbers != list(range(numbers[0], numbers[0] + len(numbers))):
        table.fail("'values' must have consecutive numbers")
    return model.Enum(name, table.doc(), engine, values)


def parse_fields(module: model.Module, table: Table, key: str, types: set[str]) -> list[model.Field]:
    enums = {enum.name: enum for enum in module.enums}
    limits = {limit.name.lower(): limit for limit in module.limits}
    fields = []
    for name, row in table.rows(key, "type doc limit only alias public_doc view nullable choices internal"):
        kind = row.choice("type", types | enums.keys())
        if (model.FORMS.get(kind) == "duration") != name.endswith("_ns"):
            row.fail("the names of durations, and no others, end in _ns")
        if "limit" in row.data and not kind.startswith("bytes"):
            row.fail("only bytes take a 'limit'")
        field = model.Field(
            name=name,
            type=kind,
            doc=row.doc(""),
            enum=enums.get(kind),
            limit=row.lookup("limit", limits),
            only=tuple(row.get("only", list, [])),
            alias=row.get("alias", str, ""),
            public_doc=row.get("public_doc", str, row.doc("")),
            view=row.choice("view", model.VIEWS) if "view" in row.data else "",
            nullable=tuple(row.known("binding", each, ("python", "node")) for each in row.get("nullable", list, [])),
            choices=tuple(row.get("choices", list, [])),
            internal=row.get("internal", bool, False),
        )
        if field.view and kind not in model.VIEWS[field.view]:
            row.fail(f"the view '{field.view}' does not fit the type '{kind}'")
        fields.append(field)
    require_unique(table.where, "name", (name for field in fields for name in field.c_names()))
    return fields


def check_shape(op: model.Operation, table: Table) -> None:
    if op.shape in ("stream", "inbound", "answer") and op.on == "node":
        table.fail(f"the shape '{op.shape}' needs a handle in 'on'")
    if (op.waits or op.shape == "paged") and not (isinstance(op.result, model.Records) and op.result.many):
        table.fail(f"the shape '{op.shape}' needs a list of records as its 'result'")
    if op.shape == "paged" and all(arg.name != "after" for arg in op.args):
        table.fail("the shape 'paged' needs an argument 'after'")
    if op.shape != "answer" and not op.options:
        table.fail("'options' is missing")
    if op.shape == "answer" and (op.options or op.result or not op.args or op.args[0].type != "u64"):
        table.fail("an answer has no 'options' or 'result', and its first argument is the request's u64 id")
    if op.shape == "answer" and op.named:
        table.fail("an answer has no options, so it cannot be 'named'")


def parse_unbound(operation: Table) -> dict[str, str]:
    table = Table(f"{operation.where}.unbound", operation.get("unbound", dict, {}), " ".join(["all", *model.BINDINGS]))
    reasons: dict[str, str] = {}
    for key in table.data:
        if not (reason := table.get(key, str).strip()):
            table.fail(f"'{key}' needs a reason")
        reasons |= dict.fromkeys(model.BINDINGS if key == "all" else [key], reason)
    return reasons


def parse_operation(
    module: model.Module, name: str, table: Table, errors: list[str], shared: list[model.Options]
) -> model.Operation:
    results: dict[str, model.Result] = {"bytes": model.Reply()}
    results |= {handle.name: handle for handle in module.handles}
    for record in module.records:
        results |= {each.name: each for each in (model.Records(record, False), model.Records(record, True))}
    shape = table.choice("shape", model.SHAPES)
    args = parse_fields(module, table, "args", model.INPUT_TYPES)
    first = next((field.name for field in args if field.type == "text"), "")
    on_node = table.get("on", str, "node") == "node"
    op = model.Operation(
        name=name,
        doc=f"{table.doc()} {model.SHAPES[shape]}".strip(),
        shape=shape,
        engine=table.get("engine", str),
        on=table.choice("on", ["node", *(handle.name for handle in module.handles)], "node"),
        args=args,
        options=table.lookup("options", {options.name: options for options in [*shared, *module.options]}),
        result=table.lookup("result", results),
        errors=[table.known("error", error, errors) for error in table.get("errors", list, [])],
        read_only=table.get("read_only", bool, shape in ("paged", "stream", "inbound")),
        blocks=table.get("blocks", bool, False),
        uncounted=table.get("uncounted", bool, False),
        essential=table.get("essential", bool, shape == "inbound"),
        about=table.get("about", str, first if on_node and first in OBJECT_ARGUMENTS else ""),
        submit=table.get("submit", str, "submit"),
        finite=table.get("finite", str, ""),
        shortcut=table.get("shortcut", str, ""),
        default_timeout=table.get("default_timeout", str, ""),
        named=table.get("named", bool, module.named and on_node),
        unbound=parse_unbound(table),
    )
    check_shape(op, table)
    for field in op.inputs:
        if field.name in RESERVED | {op.on, model.TIMEOUT.name}:
            table.fail(f"generated code uses the name '{field.name}'; choose another")
    require_unique(table.where, "name", (field.name for field in op.inputs))
    return op


def parse_module(path: Path, errors: list[str], shared: list[model.Options]) -> model.Module:
    """`shared` are the options of the earlier files, which its operations may use too."""
    try:
        data = tomllib.loads(path.read_text(encoding="utf-8-sig"))
    except ValueError as error:
        raise GeneratorError(f"{path.name}: {error}") from None
    top = Table(path.name, data, "title doc class includes named limits enums records handles options operations")
    module = model.Module(
        name=top.identifier(path.stem),
        title=top.get("title", str),
        doc=top.doc(),
        engine=top.get("class", str),
        includes=top.get("includes", list),
        limits=[
            model.Constant(name.upper(), table.get("number", int), table.doc(), table.get("engine", str))
            for name, table in top.sections("limits", "number doc engine")
        ],
        enums=[parse_enum(name, table) for name, table in top.sections("enums", "doc engine values")],
        handles=[
            model.Handle(name, table.doc(), table.get("close", str))
            for name, table in top.sections("handles", "doc close")
        ],
        records=[],
        options=[],
        operations=[],
        named=top.get("named", bool, False),
    )
    for name, table in top.sections("records", "doc engine fields public tuple_size go_alias required"):
        fields = parse_fields(module, table, "fields", model.OUTPUT_TYPES)
        record = model.Record(
            name=name,
            doc=table.doc(),
            engine=table.get("engine", str),
            fields=fields,
            public=table.get("public", str, ""),
            tuple_size=table.get("tuple_size", int, 0),
            go_alias=table.get("go_alias", str, ""),
            required=table.get("required", int, 0),
        )
        if record.public and bool(record.tuple_size) == bool(record.required):
            table.fail("a public record needs either 'required' or 'tuple_size': how many fields its first release has")
        module.records.append(record)
    for name, table in top.sections("options", "fields cpp_fields engine only go_struct converter"):
        fields = parse_fields(module, table, "fields", model.INPUT_TYPES)
        only = tuple(table.get("only", list, []))
        cpp_fields = tuple(parse_fields(module, table, "cpp_fields", model.INPUT_TYPES))
        engine, go_struct = table.get("engine", str, ""), table.get("go_struct", str, "")
        converter = table.get("converter", bool, False)
        module.options.append(model.Options(name, fields, engine, only, cpp_fields, go_struct, converter))
    operation_keys = "doc shape engine on args options result errors read_only blocks uncounted essential"
    operation_keys += " about submit finite shortcut default_timeout named unbound"
    for name, table in top.sections("operations", operation_keys):
        module.operations.append(parse_operation(module, name, table, errors, shared))
    for options in module.options:
        if all(op.options is not options for op in module.operations):
            top.fail(f"options.{options.name}: no operation uses it")
    return module


def declared_names(module: model.Module) -> Iterator[str]:
    yield from (record.name for record in module.records)
    yield from (handle.name + suffix for handle in module.handles for suffix in ("", "_close", "_free"))
    yield from (f"{options.name}_options" for options in module.options)
    yield from (op.name for op in module.operations)


def load(paths: list[Path]) -> list[model.Module]:
    errors = re.findall(r"^ASPEN_ERROR\((\w+)", (ROOT / "capi/errors.def").read_text(encoding="utf-8"), re.MULTILINE)
    modules: list[model.Module] = []
    for path in paths:
        modules.append(parse_module(path, errors, [each for module in modules for each in module.options]))
    require_unique("capi/api", "name", (name for module in modules for name in declared_names(module)))
    require_unique("capi/api", "limit number", (limit.number for module in modules for limit in module.limits))
    return modules
