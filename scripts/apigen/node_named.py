"""Node's public records, and functions that check named options and pass them to the shim in its order.

A function takes the handle, the arguments, the user's options, and then an object with the internal options. In that
object, `others` names the user's options that the caller reads itself. Any further option is refused.
"""

from collections.abc import Iterator
from typing import NamedTuple

from .model import Field, Module, Operation, Options, Record, Records, named_operations, public_records
from .node_shim import RESULT_TYPES, TYPES
from .output import NOTICE, camel, commas, pascal, sentence, text_of

HEAD = f"""// {NOTICE}
'use strict';

const api = require('./api_gen.js');
const values = require('../base/values.js');
const {{ bytes, count, nanoseconds, text }} = require('../call.js');
const {{ headerList, invoke, knownOptions }} = require('../base/operation.js');

/** @import {{ Bytes, CallOptions }} from '../index.js' */
/** @import * as records from './records_gen.js' */"""

EMPTY = {"string": "''", "boolean": "false", "number": "0", "bigint": "0n", "Uint8Array": "new Uint8Array()"}


class Input(NamedTuple):
    type: str
    default: str  # empty: the conversion takes undefined
    conversion: str  # {0} is its value, and {1} its name


# By view, or else by form. The shim checks the others itself.
INPUTS = {
    "text": Input("string", "''", "text({0}, '{1}')"),
    "error_text": Input("string", "''", "text({0}, '{1}')"),
    "bytes": Input("Bytes", "''", "bytes({0}, '{1}')"),
    "text_list": Input("readonly string[]", "[]", "values.texts({0}, '{1}')"),
    "header_list": Input("Readonly<Record<string, string>>", "", "headerList({0})"),
    "u32": Input("number", "", "count({0}, '{1}') ?? 0"),
    "clamped": Input("number", "", "values.count32({0}, '{1}')"),
    "duration": Input("number", "", "nanoseconds({0}, '{1}')"),
    "delay": Input("number", "", "{0} === 0 ? 0 : nanoseconds({0}, '{1}')"),
    "backoff": Input("number", "", "{0} === 0 ? 1 : nanoseconds({0}, '{1}')"),
    "time": Input("Date", "", "values.unixMs({0}, '{1}')"),
    "int": Input("number", "0", "values.signed({0}, '{1}')"),
}


def js_name(field: Field) -> str:
    return camel(field.public_name) + "Ms" * (field.type == "duration" and field.view != "time")


def input_of(field: Field) -> Input:
    native = TYPES[field.form][1]
    unconverted = Input(native, EMPTY.get(native, "[]"), "{0}")
    if field.internal:
        return unconverted
    if field.enum:
        default = next(iter(field.enum.numbers))
        return Input("string", f"'{default}'", f"values.choice({{0}}, '{{1}}', {field.type.upper()})")
    return INPUTS.get(field.view) or INPUTS.get(field.form, unconverted)


def converted(field: Field, is_argument: bool = False) -> str:
    name, (_, default, conversion) = js_name(field), input_of(field)
    if is_argument and field.form == "u32" and not field.view:
        conversion = "values.positive({0}, '{1}')"
    value = f"{name} ?? {default or 'undefined'}" if "node" in field.nullable else name
    return f"    {conversion.format(value, name)},"


def object_type(fields: list[Field], *more: str) -> str:
    return f"{{ {commas(*(f'{js_name(field)}?: {input_of(field).type} | undefined' for field in fields), *more)} }}"


def pattern(fields: list[Field], *more: str) -> str:
    names = (f"{js_name(field)} = {input_of(field).default}".removesuffix(" = ") for field in fields)
    return f"{{ {commas(*names, *more)} }}"


def quoted_names(fields: list[Field]) -> str:
    return commas(*(f"'{js_name(field)}'" for field in fields))


def member(field: Field) -> tuple[str, str]:
    """Its public type and value."""
    raw = f"row.{camel(field.name)}"
    kind, value = RESULT_TYPES[field.form], f"{raw} / 1e6" if field.type == "duration" else raw
    if field.view == "payload":
        return "unknown", js_name(field)
    if field.view == "time":
        kind, value = "Date", f"new Date(Number({value}))"
    elif field.choices:
        kind = " | ".join(f"'{choice}'" for choice in field.choices)
        value = f"/** @type {{{kind}}} */ ({raw})"
    elif kind == "bigint" and field.view != "bigint":
        kind, value = "number", f"Number({raw})"
    return (f"{kind} | null", f"{raw} ? {value} : null") if "node" in field.nullable else (kind, value)


def declaration(record: Record) -> Iterator[str]:
    yield f"\n/** {record.doc} */\nexport interface {record.public} {{"
    for field in record.public_fields:
        if field.public_doc and not field.choices:
            yield f"  /** {sentence(field.public_doc)} */"
        yield f"  readonly {js_name(field)}: {member(field)[0]};"
    yield "}"


def record_function(record: Record) -> Iterator[str]:
    payloads = [js_name(field) for field in record.payloads]
    types = commas(f"row: api.{pascal(record.name)}", *(f"{name}: unknown" for name in payloads))
    yield f"\n/** @type {{({types}) => records.{record.public}}} */"
    yield f"const to{record.public} = ({commas('row', *payloads)}) => ({{"
    yield from (f"  {js_name(field)}: {member(field)[1]}," for field in record.public_fields)
    yield f"}});\nexports.to{record.public} = to{record.public};"


def operation(op: Operation) -> Iterator[str]:
    public = [field for field in op.option_fields if not field.internal]
    internal = [field for field in op.option_fields if field.internal]
    result = ""
    if isinstance(op.result, Records) and op.result.record.is_all_public:
        convert = f"to{op.result.record.public}"
        result = f"result.map({convert})" if op.result.many else f"{convert}(result)"
    parameters = ["handle", *map(js_name, op.args), "options"]
    yield f"\n/**\n * @param {{api.{pascal(op.on)}Handle}} handle"
    yield from (f" * @param {{{input_of(arg).type}}} {js_name(arg)}" for arg in op.args)
    yield f" * @param {{CallOptions{f' & {object_type(public)}' if public else ''}}} [options]"
    if op.option_fields:
        yield f" * @param {{{object_type(internal, *['others?: string[]'] * bool(public))}}} [internal]"
        parameters.append(f"{pattern(internal, *['others = []'] * bool(public))} = {{}}")
    yield f" */\nexports.{camel(op.name)} = {'async ' if result else ''}({commas(*parameters)}) => {{"
    if public:
        yield f"  const {pattern(public, 'timeoutMs', 'signal')} ="
        yield f"    knownOptions(options, {quoted_names(public)}, ...others);"
    call = f"invoke(api.{camel(op.name)}, handle, {'{ timeoutMs, signal }' if public else 'options'},"
    yield f"  const result = await {call}" if result else f"  return {call}"
    yield from (converted(arg, is_argument=True) for arg in op.args)
    yield from map(converted, op.option_fields)
    yield f"  );\n  return {result};\n}};" if result else "  );\n};"


def converter(options: Options) -> Iterator[str]:
    fields, kind = options.public_fields, f"{pascal(options.name)}Options"
    yield f"\nexports.{options.name.upper()}_OPTIONS = [{quoted_names(fields)}];"
    yield f"\n/** @typedef {{[{commas(*(TYPES[field.form][1] for field in fields))}]}} {kind} */"
    yield f"\n/** @type {{(options: {object_type(fields)}) => {kind}}} */"
    yield f"exports.{camel(options.name)}Options = ({pattern(fields)}) => {{"
    yield from ("  return [", *map(converted, fields), "  ];\n};")


def source(modules: list[Module]) -> Iterator[str]:
    operations = named_operations(modules, "node")
    tables = [options for module in modules for options in module.options if options.converter]
    inputs = [field for op in operations for field in op.inputs] + [field for each in tables for field in each.fields]
    yield HEAD
    for name, enum in {field.type: field.enum for field in inputs if field.enum}.items():
        yield f"\nconst {name.upper()} = new Map(Object.entries({enum.numbers}));"
    yield from (line for record in public_records(modules) for line in record_function(record))
    yield from (line for options in tables for line in converter(options))
    yield from (line for op in operations for line in operation(op))


def files(modules: list[Module]) -> dict[str, str]:
    types = [line for record in public_records(modules) for line in declaration(record)]
    return {
        "bindings/node/lib/generated/named_gen.js": text_of(source(modules)),
        "bindings/node/lib/generated/records_gen.d.ts": text_of([f"// {NOTICE}", *types]),
    }
