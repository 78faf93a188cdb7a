"""The N-API shim, on bindings/node/src/api.h, with its JavaScript half and declarations.

Records cross as one flat array and become objects in JavaScript, where making an object is much cheaper.
"""

from collections.abc import Iterator

from .c_header import reader_name
from .cxx_shim import c_call, fill_options
from .model import TIMEOUT, Field, Handle, Module, Operation, Records, Result
from .output import NOTICE, block_comment, camel, clang_format, commas, pascal, text_of

# For each form: the method of Inputs that reads it, and the TypeScript type.
TYPES = {
    "text": ("text", "string"),
    "error_text": ("error_text", "string"),
    "bytes": ("bytes", "Uint8Array"),
    "text_list": ("text_list", "readonly string[]"),
    "bytes_list": ("bytes_list", "readonly Uint8Array[]"),
    "u32_list": ("u32_list", "readonly number[]"),
    "header_list": ("headers", "readonly string[]"),  # names and values, alternating
    "bool": ("flag", "boolean"),
    "u32": ("number<uint32_t>", "number"),
    "u64": ("bigint", "bigint"),
    "i64": ("signed_bigint", "bigint"),
    "duration": ("number<int64_t>", "number"),
    "enum": ("number<int32_t>", "number"),
}
RESULT_TYPES = {form: types[1] for form, types in TYPES.items()} | {"bytes": "Buffer", "text_list": "string[]"}
RESULT_TYPES["header_list"] = "Readonly<Record<string, string>>"


def inputs(op: Operation) -> list[Field]:
    return [TIMEOUT, *op.inputs] if op.options else op.inputs


def converter(result: Result | None) -> str:
    if isinstance(result, Handle):
        return f"convert_handle<{reader_name(result)}, aspen_{result.name}_free>"
    if isinstance(result, Records):
        return f"convert_record{'s' if result.many else ''}<{reader_name(result)}, flatten_{result.record.name}>"
    return "convert_reply" if result else "convert_nothing"


def operation(op: Operation) -> Iterator[str]:
    yield f"\nNapi::Value {op.name}(Info info) {{\nInputs in(info);"
    yield f'auto* handle = in.external<{"HandlePtr" if op.on == "node" else f"aspen_{op.on}_t"}>("{camel(op.on)}");'
    if op.options:
        yield 'const auto c_tag = in.number<uint64_t>("tag");'
    yield from (f'const auto c_{each.name} = in.{TYPES[each.form][0]}("{camel(each.name)}");' for each in inputs(op))
    yield "if (!in.valid()) return in.throw_error();"
    if not op.options:
        yield f"return Napi::Number::New(info.Env(), {c_call(op, 'handle')});\n}}"
        return
    yield from fill_options(op.options, op.option_fields)
    parameters = "aspen_cq_t* queue, uint64_t tag, aspen_op_t** op"
    target, promise = "handle", "promise("
    if op.on == "node":
        parameters, target, promise = f"aspen_node_t* node, {parameters}", "node", "promise_on(*handle, "
    yield f"const auto start = [&]({parameters}) {{ return {c_call(op, target, '&options', 'queue', 'tag', 'op')}; }};"
    yield f"return Instance::of(info.Env()).{promise}c_tag, {converter(op.result)}, start);\n}}"


def source(modules: list[Module]) -> Iterator[str]:
    yield f'// {NOTICE}\n#include "api.h"\n\nnamespace {{'
    for module in modules:
        for record in module.records:
            yield f"\nvoid flatten_{record.name}(FlatArray& to, const aspen_{record.name}_t& from) {{"
            for field in record.fields:
                yield f"to.{'add_signed' if field.form == 'i64' else 'add'}({commas(*field.c_names('from.'))});"
            yield "}"
        yield from (line for op in module.operations for line in operation(op))
    yield "\n}  // namespace\n\nvoid add_api_functions(Napi::Object exports) {"
    for module in modules:
        yield from (f'add_function(exports, "{camel(op.name)}", {op.name});' for op in module.operations)
        for name in (handle.name for handle in module.handles):
            yield f'add_function(exports, "{camel(name)}Close", close_handle<aspen_{name}_t, aspen_{name}_close>);'
    yield "}"


def script(module: Module) -> Iterator[str]:
    for reader in module.readers:
        fields = reader.record.fields
        yield "\n/** @param {unknown[]} flat */"
        yield f"function read{pascal(reader.name)}(flat) {{\n  const records = [];"
        yield f"  for (let at = 0; at < flat.length; at += {len(fields)}) {{\n    records.push({{"
        for index, field in enumerate(fields):
            yield f"      {camel(field.name)}: flat[at + {index}]{' ?? {}' if field.type == 'headers' else ''},"
        yield f"    }});\n  }}\n  return {'records' if reader.many else 'records[0]'};\n}}"
    yield ""
    yield from (f"exports.{each.name} = {each.number};" for each in module.constants)
    yield from (f"exports.{camel(each.name)}Close = native.{camel(each.name)}Close;" for each in module.handles)
    for op in module.operations:
        function = f"native.{camel(op.name)}"
        if isinstance(op.result, Records):
            yield "/** @param {unknown[]} args */"
            function = f"(...args) => {function}(...args).then(read{pascal(op.result.name)})"
        elif isinstance(op.result, Handle):
            yield "/** @param {unknown[]} args */"
            function = f"(...args) => opened({function}(...args), args[0])"
        yield f"exports.{camel(op.name)} = {function};"


def result_type(result: Result | None) -> str:
    if isinstance(result, Handle):
        return f"{pascal(result.name)}Handle"
    if isinstance(result, Records):
        return pascal(result.record.name) + ("[]" if result.many else "")
    return "Buffer" if result else "void"


def declarations(module: Module) -> Iterator[str]:
    yield from (f"\n/** {each.doc} */\nexport const {each.name}: {each.number};" for each in module.constants)
    for handle in module.handles:
        yield "\n" + block_comment(handle.doc, "/**")
        yield f"export interface {result_type(handle)} {{ readonly opaque: '{handle.name}' }}"
        yield f"export function {camel(handle.name)}Close(handle: {result_type(handle)}): void;"
    for record in module.records:
        yield f"\n{block_comment(record.doc, '/**')}\nexport interface {pascal(record.name)} {{"
        for field in record.fields:
            if field.doc:
                yield f"  /** {field.doc} */"
            yield f"  {camel(field.name)}: {RESULT_TYPES[field.form]};"
        yield "}"
    for op in module.operations:
        parameters = [f"{camel(op.on)}: {pascal(op.on)}Handle", *(["tag: number"] if op.options else [])]
        parameters += [f"{camel(field.name)}: {TYPES[field.form][1]}" for field in inputs(op)]
        returned = f"Promise<{result_type(op.result)}>" if op.options else "number"
        yield "\n" + block_comment(op.doc, "/**")
        yield f"export function {camel(op.name)}(\n  {commas(*parameters)},\n): {returned};"


def files(modules: list[Module]) -> dict[str, str]:
    js = [f"// {NOTICE}\n'use strict';\n"]
    js.append("const native = /** @type {Record<string, Function>} */ (require('../native.js'));")
    js.append("const { inheritRules } = require('../base/handle_rules.js');")
    js.append("\n/** @type {(opening: Promise<object>, from: unknown) => Promise<object>} */")
    js.append("const opened = (opening, from) => opening.then((handle) => inheritRules(handle, from));")
    types = [f"// {NOTICE}\n\nexport interface NodeHandle {{ readonly opaque: 'node' }}"]
    for module in modules:
        js += script(module)
        types += declarations(module)
    return {
        "bindings/node/src/api_gen.cc": clang_format(source(modules)),
        "bindings/node/lib/generated/api_gen.js": text_of(js),
        "bindings/node/lib/generated/api_gen.d.ts": text_of(types),
    }
