"""The pybind11 shim, on bindings/python/src/api.h, and its part of _native.pyi."""

import keyword
from collections.abc import Iterator

from .c_header import reader_name
from .cxx_shim import c_call, fill_options
from .model import TIMEOUT, Field, Handle, Module, Operation, Records
from .output import NOTICE, clang_format, commas, pascal, text_of, with_region, wrap

STUB = "bindings/python/aspen/_native.pyi"
# For each form: the C++ parameter, its conversion, and the Python type.
TYPES = {
    "text": ("const py::str&", 'c_text("{0}", {0})', "str"),
    "error_text": ("const py::str&", "ErrorText({0})", "str"),
    "bytes": ("const py::bytes&", "std::string_view({0})", "bytes"),
    "text_list": ("const std::vector<py::str>&", 'c_text_list("{0}", {0})', "list[str]"),
    "bytes_list": ("const std::vector<py::bytes>&", "c_bytes_list({0})", "list[bytes]"),
    "u32_list": ("const std::vector<uint32_t>&", "std::span({0})", "list[int]"),
    "header_list": ("const py::dict&", 'c_header_list("{0}", {0})', "dict[str, str]"),
    "bool": ("bool", "static_cast<uint8_t>({0})", "bool"),
    "u32": ("uint32_t", "{0}", "int"),
    "u64": ("uint64_t", "{0}", "int"),
    "i64": ("int64_t", "{0}", "int"),
    "duration": ("int64_t", "{0}", "int"),
    "enum": ("int32_t", "{0}", "int"),
}


def inputs(op: Operation) -> list[Field]:
    return [*op.inputs, TIMEOUT] if op.options else op.inputs


def operation(op: Operation) -> Iterator[str]:
    parameters = commas(f"{pascal(op.on)}& {op.on}", *(f"{TYPES[each.form][0]} {each.name}" for each in inputs(op)))
    target = "node.handle()" if op.on == "node" else f"{op.on}.get()"
    if op.options:
        yield f"\nOp {op.name}({parameters}, Queue* queue, uint64_t tag) {{"
    else:
        yield f"\nint32_t {op.name}({parameters}) {{"
    variables = {f"c_{each.name}" for each in inputs(op)}
    for each in inputs(op):
        conversion = TYPES[each.form][1].format(each.name)
        hidden = conversion.partition("(")[0] in variables  # c_text, by the variable of a field `text`
        yield f"const auto c_{each.name} = {'python::' * hidden}{conversion};"
    if op.options:
        yield from fill_options(op.options, op.option_fields)
        yield "aspen_op_t* op = nullptr;"
        yield f"const int32_t status = {c_call(op, target, '&options', 'queue_of({queue, tag})', 'tag', '&op')};"
        yield f'return made(status, op, "aspen_{op.name}");\n}}'
    else:
        yield f"return {c_call(op, target)};\n}}"


def functions(module: Module) -> Iterator[str]:
    for handle in module.handles:
        yield f"\nusing {pascal(handle.name)} = Handle<aspen_{handle.name}_t, aspen_{handle.name}_free>;"
    for record in module.records:
        values = (f"to_python({commas(*field.c_names('from.'))})" for field in record.fields)
        yield f"\npy::tuple {record.name}_tuple(const aspen_{record.name}_t& from) {{"
        yield f"return py::make_tuple({commas(*values)});\n}}"
    for op in module.operations:
        yield from operation(op)


def python_reader(result: Records | Handle) -> str:
    return f"take_{result.name}" if isinstance(result, Handle) else f"read_{result.name}"


def bindings(module: Module) -> Iterator[str]:
    yield from (f'module.attr("{each.name}") = {each.number};' for each in module.constants)
    for handle in module.handles:
        name = pascal(handle.name)
        yield f"bind_handle<{name}, {reader_name(handle)}, aspen_{handle.name}_close>("
        yield f'module, "{name}", "{python_reader(handle)}");'
    for each in module.readers:
        read = "read_records" if each.many else "read_record"
        yield f'module.def("{python_reader(each)}", &{read}<{reader_name(each)}, {each.record.name}_tuple>);'
    yield from (f'module.def("{op.name}", &unpacked<{op.name}>);' for op in module.operations)


def source(modules: list[Module]) -> Iterator[str]:
    yield f'// {NOTICE}\n#include "api.h"\n\nnamespace aspen::python {{\nnamespace {{'
    yield from (line for module in modules for line in functions(module))
    yield "\n}  // namespace\n\nvoid bind_api(py::module_& module) {"
    yield from (line for module in modules for line in bindings(module))
    yield "}\n\n}  // namespace aspen::python"


def docstring(text: str) -> str:
    return wrap(f'"""{text}"""', "    ") + "\n"


def stub_parameter(field: Field) -> str:
    return f"{field.name}{'_' * keyword.iskeyword(field.name)}: {TYPES[field.form][2]}"


def stub(module: Module) -> Iterator[str]:
    yield from (f"{each.name}: int" for each in module.constants)
    if module.constants:
        yield ""
    for handle in module.handles:
        yield f"class {pascal(handle.name)}:\n{docstring(handle.doc)}\n    def close(self) -> None: ...\n"
        yield f"def {python_reader(handle)}(op: Op, /) -> {pascal(handle.name)}: ...\n"
    for each in module.readers:
        row = f"tuple[{commas(*(TYPES[field.form][2] for field in each.record.fields))}]"
        yield f"def {python_reader(each)}(op: Op, /) -> {f'list[{row}]' if each.many else row}:"
        yield docstring(f"({commas(*(field.name for field in each.record.fields))})")
    for op in module.operations:
        parameters = [f"{op.on}: {pascal(op.on)}", *map(stub_parameter, inputs(op))]
        if op.options:
            parameters += ["queue: Queue | None", "tag: int"]
        yield f"def {op.name}(\n    {commas(*parameters)}, /\n) -> {'Op' if op.options else 'int'}:"
        reader = python_reader(op.result) if isinstance(op.result, Records | Handle) else "Op.reply"
        yield docstring(f"{op.doc} Result: {reader}." if op.result else op.doc)


def files(modules: list[Module]) -> dict[str, str]:
    return {
        "bindings/python/src/api_gen.cc": clang_format(source(modules)),
        STUB: with_region(STUB, text_of(line for module in modules for line in stub(module))),
    }
