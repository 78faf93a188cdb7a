"""Python's public records, and functions that check named options and pass them to the shim in its order."""

from collections.abc import Iterator
from typing import NamedTuple

from .model import TIMEOUT, Field, Handle, Module, Operation, Options, Record, Records, named_operations
from .output import NOTICE, GeneratorError, commas, pascal, sentence, text_of, wrap
from .python_shim import TYPES, python_reader

HEAD = f'''"""{NOTICE}"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from types import MappingProxyType
from typing import Any, NamedTuple

from . import _native
from ._base import _values
from ._base._arguments import to_headers, to_name
from ._base._calls import Call, _nothing, to_number
from ._base._durations import Duration, to_nanoseconds, to_wait_ns
from ._base._keys import to_bytes
from ._base._lifetime import NodeBase
from ._base._types import Bytes'''

EMPTY = {"str": '""', "bytes": 'b""', "bool": "False", "int": "0", "dict[str, str]": "MappingProxyType({})"}


class Input(NamedTuple):
    type: str
    default: str  # empty: it must be given
    conversion: str  # {0} is its name


# By view, or else by form. The shim checks the others itself.
INPUTS = {
    "text": Input("str", '""', 'to_name({0}, "{0}")'),
    "error_text": Input("str", '""', 'to_name({0}, "{0}")'),
    "bytes": Input("Bytes", 'b""', 'to_bytes({0}, "{0}")'),
    "text_list": Input("Iterable[str] | None", "None", '_values.to_texts({0}, "{0}")'),
    "header_list": Input("Mapping[str, str] | None", "None", "to_headers({0})"),
    "u32": Input("int | None", "None", '_values.to_count({0}, "{0}")'),
    "u64": Input("int", "0", 'to_number({0}, "{0}")'),
    "duration": Input("Duration | None", "None", 'to_nanoseconds({0}, "{0}")'),
    "delay": Input("Duration | None", "None", 'to_nanoseconds({0} or None, "{0}")'),
    "backoff": Input("Duration | None", "None", 'to_wait_ns({0}, "{0}")'),
    "time": Input("datetime | None", "None", '_values.to_unix_ms({0}, "{0}")'),
    "int": Input("int", "0", '_values.to_signed({0}, "{0}")'),
}


def input_of(field: Field, is_argument: bool = False) -> Input:
    native, nullable = TYPES[field.form][2], "python" in field.nullable
    unconverted = Input(native, EMPTY.get(native, ""), "{0}")
    if field.internal:
        return unconverted
    if field is TIMEOUT:
        return Input("Duration | None", "None", "to_nanoseconds({0})")
    if field.enum:
        default = next(iter(field.enum.numbers))
        return Input("str", f'"{default}"', f'_values.to_choice({{0}}, "{{0}}", _{field.type.upper()})')
    if field.form == "u32" and is_argument and not nullable:
        return Input("int", "", '_values.to_positive({0}, "{0}")')
    plain = INPUTS.get(field.view) or INPUTS.get(field.form, unconverted)
    if nullable and plain.default != "None":
        return Input(f"{plain.type} | None", "None", f"{plain.default} if {{0}} is None else {plain.conversion}")
    return plain


def keywords(fields: list[Field]) -> Iterator[str]:
    yield "    *,"
    for field in fields:
        kind, default, _ = input_of(field)
        yield f"    {field.public_name}: {kind}{default and f' = {default}'},"


def converted(field: Field, is_argument: bool = False) -> str:
    return f"        {input_of(field, is_argument).conversion.format(field.public_name)},"


def member(field: Field) -> tuple[str, str]:
    """Its public type and value."""
    kind, value = TYPES[field.form][2].replace("dict", "Mapping"), f"row.{field.name}"
    if field.view == "payload":
        return "Any", field.public_name
    if field.view == "time":
        kind, value = "datetime", f"_values.from_unix_ms({value}{' / 1e6' * (field.type == 'duration')})"
    elif field.type == "duration":
        kind, value = "float", f"{value} / 1e9"
    return (f"{kind} | None", f"{value} if row.{field.name} else None") if "python" in field.nullable else (kind, value)


def default_of(field: Field, in_dataclass: bool) -> str:
    """Of a field that a released record has gained. A program that builds the record must not need it."""
    kind = member(field)[0]
    if kind == "Any" or kind.endswith("| None"):
        return "None"
    if kind == "float":
        return "0.0"
    if kind.startswith("list") or kind == "datetime" or (in_dataclass and kind.startswith("Mapping")):
        raise GeneratorError(f"the field '{field.name}' needs a default in Python; make it nullable there")
    return EMPTY[TYPES[field.form][2]]


def members(fields: list[Field], record: Record) -> Iterator[str]:
    for field in fields:
        is_later = field not in record.public_fields[: record.required or record.tuple_size]
        default = f" = {default_of(field, bool(record.required))}" if is_later else ""
        yield f"    {field.public_name}: {member(field)[0]}{default}"
        if field.public_doc:
            yield wrap(f'"""{sentence(field.public_doc)}"""', "    ")


def row_type(record: Record) -> Iterator[str]:
    yield f"\n\nclass {pascal(record.name)}Row:\n    __slots__ = ("
    yield from (f'        "{field.name}",' for field in record.fields)
    yield "    )\n\n    def __init__(\n        self,"
    yield from (f"        {field.name}: {TYPES[field.form][2]}," for field in record.fields)
    yield "    ) -> None:"
    yield from (f"        self.{field.name} = {field.name}" for field in record.fields)


def public_type(record: Record) -> Iterator[str]:
    name, size = record.public, record.tuple_size or len(record.fields)
    items, attributes = record.public_fields[:size], record.public_fields[size:]
    if attributes:
        yield from (f"\n\nclass _{name}Tuple(NamedTuple):", *members(items, record))
        note = f"Not in the tuple: {commas(*(f'`{field.public_name}`' for field in attributes))}."
        yield f'\n\nclass {name}(_{name}Tuple):\n    """{record.doc} {note}"""\n'
        yield from members(attributes, record)
    else:
        as_dataclass = f"@dataclass(frozen=True, slots=True)\nclass {name}:"
        yield "\n\n" + (f"class {name}(NamedTuple):" if record.tuple_size else as_dataclass)
        yield from (f'    """{record.doc}"""\n', *members(items, record))
    parameters = commas(f"row: {pascal(record.name)}Row", *(f"{each.public_name}: Any" for each in record.payloads))
    yield f"\n\ndef to_{record.name}({parameters}) -> {name}:\n    record = {name}("
    yield from (f"        {member(field)[1]}," for field in items)
    yield "    )"
    yield from (f"    record.{field.public_name} = {member(field)[1]}" for field in attributes)
    yield "    return record"


def result_of(records: Records) -> tuple[str, str]:
    """The type of the result, and the value of one `row` of it."""
    record = records.record
    kind, value = f"{pascal(record.name)}Row", f"{pascal(record.name)}Row(*row)"
    if record.is_all_public:
        kind, value = record.public, f"to_{record.name}({value})"
    elif len(record.fields) == 1:
        kind, value = TYPES[record.fields[0].form][2], "row[0]"
    return f"list[{kind}]" if records.many else kind, value


def reader(records: Records) -> Iterator[str]:
    name = python_reader(records)
    kind, value = result_of(records)
    yield f"\n\ndef {name}(op: _native.Op) -> {kind}:"
    if records.many:
        yield f"    return [{value} for row in _native.{name}(op)]"
    else:
        yield f"    row = _native.{name}(op)\n    return {value}"


def operation(op: Operation) -> Iterator[str]:
    kind, read = ("bytes", "_native.Op.reply") if op.result else ("None", "_nothing")
    if isinstance(op.result, Records):
        kind, read = result_of(op.result)[0], python_reader(op.result)
    elif isinstance(op.result, Handle):
        kind, read = f"_native.{pascal(op.result.name)}", f"_native.{python_reader(op.result)}"
    owner, target = ("NodeBase", "node._native") if op.on == "node" else (f"_native.{pascal(op.on)}", op.on)
    options = [*op.option_fields, TIMEOUT]
    yield f"\n\ndef {op.name}(\n    {op.on}: {owner},"
    yield from (f"    {arg.public_name}: {input_of(arg, is_argument=True).type}," for arg in op.args)
    yield from keywords(options)
    yield f") -> Call[{kind}]:\n    submit = partial(\n        _native.{op.name},\n        {target},"
    yield from (converted(arg, is_argument=True) for arg in op.args)
    yield from map(converted, options)
    yield f"    )\n    return Call(submit, {read})"


def converter(options: Options) -> Iterator[str]:
    kind = f"{pascal(options.name)}Options"
    yield f"\n\n{kind} = tuple[{commas(*(TYPES[field.form][2] for field in options.public_fields))}]"
    yield from (f"\n\ndef {options.name}_options(", *keywords(options.public_fields), f") -> {kind}:")
    yield from ("    return (", *map(converted, options.public_fields), "    )")


def source(modules: list[Module]) -> Iterator[str]:
    operations = named_operations(modules, "python")
    tables = [options for module in modules for options in module.options if options.converter]
    results = {op.result.name: op.result for op in operations if isinstance(op.result, Records)}.values()
    inputs = [field for op in operations for field in op.inputs] + [field for each in tables for field in each.fields]
    yield HEAD
    yield from sorted({f"\n_{field.type.upper()} = {field.enum.numbers}" for field in inputs if field.enum})
    for record in (record for module in modules for record in module.records):
        if record.public or (len(record.fields) > 1 and any(each.record is record for each in results)):
            yield from row_type(record)
        if record.public:
            yield from public_type(record)
    yield from (line for records in results for line in reader(records))
    yield from (line for options in tables for line in converter(options))
    yield from (line for op in operations for line in operation(op))


def files(modules: list[Module]) -> dict[str, str]:
    return {"bindings/python/aspen/_api_gen.py": text_of(source(modules))}
