"""The declarations in aspen.h."""

from collections.abc import Iterator

from . import layouts
from .model import TIMEOUT, Constant, Field, Handle, Module, Operation, Options, Records, Result
from .output import block_comment, clang_format, commas, with_region

PATH = "capi/include/aspen.h"
TYPES = {
    "text": "const char*",
    "error_text": "const char*",
    "bytes": "const void*",
    "text_list": "const char* const*",
    "bytes_list": "const aspen_bytes_t*",
    "u32_list": "const uint32_t*",
    "header_list": "const aspen_header_t*",
    "bool": "uint8_t",
    "u32": "uint32_t",
    "u64": "uint64_t",
    "i64": "int64_t",
    "duration": "int64_t",
    "enum": "int32_t",
}
ALIGNMENTS = {"bool": 1, "u32": 4, "enum": 4}  # the others: 8


def variables(field: Field) -> list[str]:
    value, *length = field.c_names()
    return [f"{TYPES[field.form]} {value}", *(f"size_t {name}" for name in length)]


def signature(op: Operation) -> str:
    parameters = [f"aspen_{op.on}_t* {op.on}", *(variable for arg in op.args for variable in variables(arg))]
    if op.options:
        parameters += [f"const {op.options.c_name}_t* options", "aspen_cq_t* queue", "uint64_t tag", "aspen_op_t** op"]
    return f"int32_t aspen_{op.name}({commas(*parameters)})"


def init_signature(options: Options) -> str:
    return f"void {options.c_name}_init({options.c_name}_t* options, size_t struct_size)"


def reader_name(result: Result) -> str:
    return f"aspen_op_take_{result.name}" if isinstance(result, Handle) else f"aspen_op_{result.name}"


def reader_signature(result: Records | Handle) -> str:
    if isinstance(result, Handle):
        return f"aspen_{result.name}_t* {reader_name(result)}(aspen_op_t* op)"
    if result.many:
        return f"const aspen_{result.record.name}_t* const* {reader_name(result)}(const aspen_op_t* op, size_t* count)"
    return f"const aspen_{result.name}_t* {reader_name(result)}(const aspen_op_t* op)"


def note(field: Field) -> str:
    """What a C reader cannot see from the field's C type."""
    parts = [
        {"node": "a node id", "node_list": "node ids"}.get(field.type, ""),
        f"ASPEN_{field.enum.name.upper()}_*" if field.enum else "",
        f"at most ASPEN_LIMIT_{field.limit.name}{' each' if field.form == 'bytes_list' else ''}" if field.limit else "",
        field.doc,
    ]
    return "; ".join(part for part in parts if part)


def struct(name: str, fields: list[Field], earlier: list[layouts.Layout]) -> Iterator[str]:
    yield f"typedef struct {name} {{"
    alignments = [ALIGNMENTS.get(field.form, 8) for field in fields[1:]]
    for field, next_alignment in zip(fields, [*alignments, 0], strict=True):
        value, *length = variables(field)
        yield f"{value}; /* {note(field)} */" if note(field) else f"{value};"
        yield from (f"{variable};" for variable in length)
        if gap := layouts.padding_between(earlier, name, field.c_names()[-1], next_alignment):
            yield f"uint8_t {gap.name}[{gap.size}]; /* unused; makes struct_size differ from an earlier header's */"
    yield f"}} {name}_t;"


def enum(doc: str, prefix: str, values: list[Constant]) -> Iterator[str]:
    yield f"\n{block_comment(doc)}\nenum {{"
    for value in values:
        yield f"{prefix}{value.name} = {value.number}{'' if value is values[-1] else ','} /* {value.doc} */"
    yield "};"


def operation(op: Operation) -> str:
    doc = [op.doc, *(f"`{arg.name}`: {note(arg)}." for arg in op.args if note(arg))]
    if op.waits or op.blocks:
        doc.append("No default timeout.")
    elif op.default_timeout:
        doc.append("Its default timeout is its own.")
    if op.result:
        doc.append(f"Result: {reader_name(op.result)}.")
    if op.errors:
        doc.append(f"Errors: {commas(*op.errors)}.")
    return f"\n{block_comment(' '.join(doc))}\nASPEN_API {signature(op)};"


def section(module: Module, earlier: list[layouts.Layout]) -> Iterator[str]:
    yield f"\n/* {f'---- {module.title} ':-<101} */\n\n{block_comment(module.doc)}"
    if module.limits:
        yield from enum("For aspen_limit_get.", "ASPEN_LIMIT_", module.limits)
    for each in module.enums:
        yield from enum(each.doc, "ASPEN_", each.values)
    for record in module.records:
        yield "\n" + block_comment(record.doc)
        yield from struct(f"aspen_{record.name}", record.fields, earlier)
        yield from (f"ASPEN_API {reader_signature(each)};" for each in module.readers if each.record is record)
    for handle in module.handles:
        name = f"aspen_{handle.name}"
        yield f"\n{block_comment(handle.doc)}\ntypedef struct {name} {name}_t;"
        yield f"ASPEN_API {reader_signature(handle)};"
        yield from (f"ASPEN_API void {name}_{verb}({name}_t* {handle.name});" for verb in ("close", "free"))
    declared: list[Options] = []
    for op in module.operations:
        if op.options and op.options in module.options and op.options not in declared:
            declared.append(op.options)
            yield ""
            yield from struct(op.options.c_name, [Field("struct_size", "u32"), TIMEOUT, *op.options.fields], earlier)
            yield f"ASPEN_API {init_signature(op.options)};"
        yield operation(op)


def files(modules: list[Module]) -> dict[str, str]:
    earlier = layouts.recorded()
    return {PATH: with_region(PATH, clang_format(line for module in modules for line in section(module, earlier)))}
