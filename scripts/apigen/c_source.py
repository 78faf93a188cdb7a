"""The implementation of the C functions, on capi/calls/module_call.h."""

import re
from collections.abc import Iterator

from .c_header import init_signature, reader_signature, signature
from .model import Field, Handle, Module, Operation, Options, Record, Records
from .output import NOTICE, clang_format, commas, pascal


def copy_input(field: Field, prefix: str) -> str:
    """Checks and copies a C value with the method of capi::Arguments that is named after its type."""
    values = field.c_names(prefix)
    if field.type in ("u32", "u64", "i64", "signed_duration"):
        return values[0]
    if field.type == "bool":
        return f"{values[0]} != 0"
    if field.type in ("text", "path") and prefix:
        return f'in.optional_{field.type}("{field.name}", {values[0]})'
    if field.enum:
        values += [field.enum.values[0].engine, field.enum.values[-1].engine]
    if field.limit:
        values.append(field.limit.engine)
    return f'in.{"enumerator" if field.enum else field.type}("{field.name}", {commas(*values)})'


def copy_options(options: Options, fields: list[Field]) -> list[str]:
    copies = {field.name.removesuffix("_ns"): copy_input(field, "given.") for field in fields}
    if not options.engine:
        return list(copies.values())
    return [f"{options.engine}{{{commas(*(f'.{name} = {copy}' for name, copy in copies.items()))}}}"]


def operation(module: Module, op: Operation) -> Iterator[str]:
    method = f"&{module.engine}::{op.engine}"
    inputs = [copy_input(field, "") for field in op.args]
    yield f"\n{signature(op)} {{"
    if not op.options:
        yield f"capi::ModuleAnswer in({op.on});"
        yield f"return in.post({method}, std::tuple{{{commas('in.handle_id()', *inputs)}}});\n}}"
        return
    inputs += copy_options(op.options, op.option_fields) if op.option_fields else []
    traits = [f'.name = "{op.name}"'] + [".waits = true"] * op.waits
    traits += [".inbound = true"] * (op.shape == "inbound") + [".read_only = true"] * op.read_only
    traits += [".blocks = true"] * op.blocks + [".uncounted = true"] * op.uncounted
    traits += [".essential = true"] * op.essential
    traits += [f".default_timeout = {op.default_timeout}"] * bool(op.default_timeout)
    result = "capi::Plain{}"
    if isinstance(op.result, Handle):
        result = f"&k{pascal(op.result.name)}Kind"
    elif isinstance(op.result, Records):
        result = f"&export_{op.result.record.name}"
    if op.on != "node":
        inputs.insert(0, "in.handle_id()")
    if op.shortcut:
        given = commas(op.on, *(name for field in op.args for name in field.c_names()), "options, queue, tag, op")
        yield f"if (capi::{op.shortcut}({given})) return ASPEN_OK;"
    yield f"capi::ModuleCall in({{{commas(*traits)}}}, {op.on}, queue, tag, op);"
    yield f"{'const auto given = ' if op.option_fields else ''}in.options(options);"
    if op.finite:
        yield f"in.set_finite({op.finite});"
    if op.about and op.args[0].type == "text_list":
        inputs[0] = f"in.about_all({inputs[0]})"
    elif op.about:
        parts = (part if part.isidentifier() else f'"{part}"' for part in re.split(r"(\W)", op.about))
        yield f"in.about({{{commas(*parts)}}});"
    yield f"return in.{op.submit}({method}, std::tuple{{{commas(*inputs)}}}, {result});\n}}"


def exporter(record: Record) -> Iterator[str]:
    yield f"\nvoid export_{record.name}(capi::RecordStore& store, const {record.engine}& from,"
    yield f"aspen_{record.name}_t& to) {{"
    for field in record.fields:
        yield f"store.set(from.{field.name.removesuffix('_ns')}, {commas(*field.c_names('to.'))});"
    yield "}"


def handle_functions(handle: Handle) -> Iterator[str]:
    name = f"aspen_{handle.name}"
    yield f"\nstruct {name} : capi::OpenHandle {{ using OpenHandle::OpenHandle; }};"
    yield f"\n{reader_signature(handle)} {{ return capi::take_handle<{name}>(op, k{pascal(handle.name)}Kind); }}"
    yield f"\nvoid {name}_close({name}_t* {handle.name}) {{ if ({handle.name} != nullptr) {handle.name}->close(); }}"
    yield f"\nvoid {name}_free({name}_t* {handle.name}) {{ delete {handle.name}; }}"


def source(module: Module) -> Iterator[str]:
    yield f"// {NOTICE}"
    yield from (f'#include "{path}"' for path in ["capi/calls/module_call.h", *module.includes])
    yield "\nnamespace capi = aspen::capi;\n"
    yield from (f"static_assert(ASPEN_{each.name} == static_cast<int>({each.engine}));" for each in module.constants)
    yield "\nnamespace {"
    for handle in module.handles:
        yield f'\nconstexpr capi::HandleKind k{pascal(handle.name)}Kind{{"{handle.name.replace("_", " ")}",'
        yield f"capi::close_with<{module.engine}, &{module.engine}::{handle.close}>}};"
    for record in module.records:
        yield from exporter(record)
    yield "\n}  // namespace"
    for handle in module.handles:
        yield from handle_functions(handle)
    for reader in module.readers:
        read = "records_of<{}>(op, count)" if reader.many else "record_of<{}>(op)"
        yield f"\n{reader_signature(reader)} {{ return capi::{read.format(f'aspen_{reader.record.name}_t')}; }}"
    for options in module.options:
        yield f"\n{init_signature(options)} {{ capi::init_options(options, struct_size); }}"
    for op in module.operations:
        yield from operation(module, op)


def limit_table(modules: list[Module]) -> Iterator[str]:
    limits = sorted((limit for module in modules for limit in module.limits), key=lambda limit: limit.number)
    yield f"// {NOTICE}\n#pragma once\n"
    yield from (f'#include "{path}"' for module in modules for path in module.includes if path.endswith("limits.h"))
    rows = "".join(f" \\\n  X({limit.name}, {limit.engine})" for limit in limits)
    yield f"\n// clang-format off\n#define ASPEN_MODULE_LIMITS(X){rows}\n// clang-format on"


def files(modules: list[Module]) -> dict[str, str]:
    sources = {f"capi/generated/{module.name}_gen.cc": clang_format(source(module)) for module in modules}
    return sources | {"capi/generated/limits_gen.h": clang_format(limit_table(modules))}
