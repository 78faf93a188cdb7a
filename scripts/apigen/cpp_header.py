"""The generated parts of aspen.hpp: error codes, and the types and operations of the modules."""

import re
from collections.abc import Iterator

from .model import Enum, Field, Handle, Module, Operation, Options, Record, Records
from .output import NOTICE, ROOT, clang_format, commas, pascal, wrap

FOLDER = "capi/include/aspen"
NAMESPACE = "namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE"
TYPES = {
    "text": "std::string",
    "error_text": "std::string",
    "bytes": "std::string",
    "text_list": "Strings",
    "bytes_list": "Strings",
    "u32_list": "std::vector<uint32_t>",
    "header_list": "Headers",
    "bool": "bool",
    "u32": "uint32_t",
    "u64": "uint64_t",
    "i64": "int64_t",
    "duration": "Duration",
}
PARAMETER_TYPES = {"std::string": "std::string_view", "Strings": "const Strings&", "Headers": "const Headers&"}
# Arguments that may be left out at the end of a call.
OPTIONAL = {"encoding", "json", "after", "after_kind", "after_name"}
# Qt defines `emit` as a macro, so each method of that name has a second name.
EMIT_ALIASES = {"actor_host": "emit_effect", "bus": "emit_events", "daemon_host": "emit_effect"}


def comment(text: str) -> str:
    return wrap(" ".join(text.split()), "// ")


def name_of(field: Field) -> str:
    return field.name.removesuffix("_ns") if field.form == "duration" else field.name


def type_of(field: Field) -> str:
    return pascal(field.enum.name) if field.enum else TYPES[field.form]


def to_c(field: Field, value: str, text: str = "text") -> list[str]:
    """The C expressions of a value, in the order of Field.c_names."""
    if field.form == "u32_list":
        return [f"{value}.data()", f"{value}.size()"]
    if field.form.endswith("_list"):
        return [f"in.{field.form}({value})", f"{value}.size()"]
    return {
        "text": [f"in.{text}({value})"],
        "error_text": [f"in.message({value})"],
        "bytes": [f"detail::data({value})", f"{value}.size()"],
        "duration": [f"{value}.count()"],
        "enum": [f"static_cast<int32_t>({value})"],
    }.get(field.form, [value])


def from_c(field: Field) -> str:
    value = commas(*field.c_names("c."))
    if len(field.c_names()) > 1:
        return f"to_{field.form}({value})"
    return f"static_cast<{type_of(field)}>({value})" if field.form in ("enum", "bool", "duration") else value


def enum(each: Enum) -> Iterator[str]:
    yield f"\n{comment(each.doc)}\nenum class {pascal(each.name)} : int32_t {{"
    for value in each.values:
        yield f"k{pascal(value.name[len(each.name) + 1 :])} = ASPEN_{value.name},  // {value.doc}"
    yield "};"


def members(fields: list[Field]) -> Iterator[str]:
    for field in fields:
        yield f"{type_of(field)} {name_of(field)}{{}};" + (f"  // {field.doc}" if field.doc else "")


def record(each: Record, module: Module) -> Iterator[str]:
    name = pascal(each.name)
    yield from (f"\n{comment(each.doc)}\nstruct {name} {{", *members(each.fields), "};")
    yield f"\ntemplate <> struct detail::From<{name}> {{"
    yield f"static {name} convert(const aspen_{each.name}_t& c) {{ return {{{commas(*map(from_c, each.fields))}}}; }}"
    for reader in module.readers:
        if reader.record is each and reader.many:
            yield f"static constexpr auto list = aspen_op_{reader.name};"
        elif reader.record is each:
            yield f"static {name} read(aspen_op_t* op) {{ return convert(*aspen_op_{reader.name}(op)); }}"
    yield "};"


def options_type(options: Options) -> str:
    return f"{pascal(options.name)}Options" if options.fields else "Options"


def options_struct(options: Options) -> Iterator[str]:
    if options.fields:
        yield f"\nstruct {options_type(options)} {{\nDuration timeout{{}};  // 0: the default"
        yield from (*members([*options.fields, *options.cpp_fields]), "};")
        yield f"template <> inline constexpr bool detail::kExtendsOptions<{options_type(options)}> = true;"
    converter = "Arguments& in" if any("in." in to_c(field, "")[0] for field in options.fields) else "Arguments&"
    yield f"\nnamespace detail {{\ninline {options.c_name}_t {options.name}_options("
    yield f"{converter}, const {options_type(options)}& options) {{"
    yield f"{options.c_name}_t c;\n{options.c_name}_init(&c, sizeof c);\nc.timeout_ns = options.timeout.count();"
    for field in options.fields:
        value = f"options.{name_of(field)}"
        if field.name == "replayer":
            value = f"{value}.empty() ? replayer : {value}"
        yield from (f"c.{c} = {x};" for c, x in zip(field.c_names(), to_c(field, value, "optional_text"), strict=True))
    yield "return c;\n}\n}  // namespace detail"


def result_type(op: Operation) -> str:
    if isinstance(op.result, Records):
        name = pascal(op.result.record.name)
        return f"std::vector<{name}>" if op.result.many else name
    if isinstance(op.result, Handle):
        return pascal(op.result.name)
    return "std::string" if op.result else ""


def parameters(op: Operation) -> Iterator[str]:
    for index, arg in enumerate(op.args):
        optional = all(later.name in OPTIONAL for later in op.args[index:])
        yield f"{PARAMETER_TYPES.get(type_of(arg), type_of(arg))} {name_of(arg)}{' = {}' if optional else ''}"
    if op.options:
        yield f"const {options_type(op.options)}& options = {{}}"


def method(op: Operation) -> Iterator[str]:
    if op.name != f"{op.on}_emit":
        yield from definition(op)
        return
    yield from ('\n#pragma push_macro("emit")\n#undef emit', *definition(op))
    result = f"Op<{result_type(op)}>" if op.options else "void"
    arguments = [*map(name_of, op.args), *(["options"] if op.options else [])]
    yield "// The same, for programs in which `emit` is a macro, as with Qt."
    yield f"{result} {EMIT_ALIASES[op.on]}({commas(*parameters(op))}) const {{ return emit({commas(*arguments)}); }}"
    yield '#pragma pop_macro("emit")'


def definition(op: Operation) -> Iterator[str]:
    doc = [op.doc, *(f"`{name_of(arg)}`: {arg.doc}." for arg in op.args if arg.doc)]
    yield "\n" + comment(" ".join([*doc, f"Errors: {commas(*op.errors)}." if op.errors else ""]))
    head = f"{op.name.removeprefix(op.on + '_')}({commas(*parameters(op))}) const {{"
    arguments = commas("handle()", *(value for arg in op.args for value in to_c(arg, name_of(arg))))
    if op.options:
        yield f"Op<{result_type(op)}> {head}\nreturn detail::start([&](detail::Arguments& in, aspen_op_t** op) {{"
        yield f"const auto c = detail::{op.options.name}_options(in, options);"
        yield f"return aspen_{op.name}({arguments}, &c, nullptr, 0, op);\n}});\n}}"
    else:
        yield f"void {head}" + ("\ndetail::Arguments in;" if "in." in arguments else "")
        yield f"detail::check(aspen_{op.name}({arguments}));\n}}"


def handle(each: Handle, operations: list[Operation]) -> Iterator[str]:
    name, own = pascal(each.name), [op for op in operations if op.on == each.name]
    bases = [f"public detail::Handle<aspen_{each.name}_t, aspen_{each.name}_free>"]
    for op in own:
        if op.waits and not op.args and isinstance(op.result, Records):
            bases.append(f"public Stream<{name}, {pascal(op.result.record.name)}>")
    yield f"\n{comment(each.doc)}\nclass {name} : {commas(*bases)} {{\npublic:\nusing Handle::Handle;"
    if len(bases) > 1 and any(op.name == f"{each.name}_end" for op in own):
        yield "using Stream::end;  // the operation of that name would hide it"
    yield "\n// Idempotent, and safe from any thread. The destructor closes too."
    discard = "discard_unread();\n" if len(bases) > 1 and any(op.shape == "stream" for op in own) else ""
    yield f"void close() const {{ {discard}aspen_{each.name}_close(handle()); }}"
    yield from (line for op in own for line in method(op))
    yield f"}};\n\ntemplate <> struct detail::From<{name}> {{"
    yield f"static {name} read(aspen_op_t* op) {{ return {name}(aspen_op_take_{each.name}(op)); }}\n}};"


def operations_file(modules: list[Module]) -> Iterator[str]:
    operations = [op for module in modules for op in module.operations]
    handles = [each for module in modules for each in module.handles]
    yield f'// {NOTICE}\n#pragma once\n\n#include "stream.hpp"\n\n{NAMESPACE} {{\n'
    yield from (f"class {pascal(each.name)};" for each in handles)
    for module in modules:
        yield from (line for each in module.enums for line in enum(each))
        yield from (line for each in module.records for line in record(each, module))
        yield from (line for each in module.options for line in options_struct(each))
    yield from (line for each in handles for line in handle(each, operations))
    yield "\nnamespace detail {\n\n// The operations that the modules give a Node.\nclass ModuleOperations {\npublic:"
    yield "// Borrowed, for the functions of aspen.h.\naspen_node_t* handle() const { return node_.get(); }"
    yield from (line for op in operations if op.on == "node" for line in method(op))
    yield "\nprotected:\nexplicit ModuleOperations(std::shared_ptr<aspen_node_t> node) : node_(std::move(node)) {}"
    yield "const std::shared_ptr<aspen_node_t>& shared_handle() const { return node_; }"
    yield f"\nprivate:\nstd::shared_ptr<aspen_node_t> node_;\n}};\n\n}}  // namespace detail\n}}  // {NAMESPACE}"


def release_file(project: str) -> Iterator[str]:
    """`project` is the text of the top CMakeLists.txt."""
    (version,) = re.findall(r"project\(aspen VERSION ([\d.]+)", project)
    yield f"// {NOTICE}\n#pragma once\n"
    yield comment(
        """The linker keeps one copy of each inline function. With a namespace for each release, libraries that were
        built with different ones keep their own code, and the engine's names stay apart too. The tag also marks
        functions that only return an aspen type. Programs write `aspen::`, and do not name this namespace."""
    )
    yield f"#define ASPEN_RELEASE_NAMESPACE release_{version.replace('.', '_')}\n"
    yield "namespace aspen::inline v1 {\ninline namespace [[gnu::abi_tag]] ASPEN_RELEASE_NAMESPACE {}\n}"


def codes_file() -> Iterator[str]:
    table = (ROOT / "capi/errors.def").read_text(encoding="utf-8")
    yield f'// {NOTICE}\n#pragma once\n\n#include <aspen.h>\n\n#include "release_gen.hpp"\n'
    yield f"{NAMESPACE} {{\n\nenum class Code : int32_t {{"
    for name, text in re.findall(r'^ASPEN_ERROR\((\w+),.*"(.*)"\)', table, re.MULTILINE):
        yield f"k{pascal(name)} = ASPEN_{name},  // {text}"
    yield f"}};\n\n}}  // {NAMESPACE}"


def files(modules: list[Module]) -> dict[str, str]:
    return {
        f"{FOLDER}/release_gen.hpp": clang_format(release_file((ROOT / "CMakeLists.txt").read_text(encoding="utf-8"))),
        f"{FOLDER}/codes_gen.hpp": clang_format(codes_file()),
        f"{FOLDER}/operations_gen.hpp": clang_format(operations_file(modules)),
    }
