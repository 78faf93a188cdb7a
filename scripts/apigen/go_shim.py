"""The cgo shim, on bindings/go/api.go. All its names are unexported and begin with `api`."""

from collections.abc import Iterator

from .c_header import reader_name
from .model import Field, Handle, Module, Operation, Options, Record, Records, Result
from .output import NOTICE, camel, commas, pascal, text_of, wrap

# For each form: the Go type, the conversion to C and the conversion from C.
TYPES = {
    "text": ("string", 'in.text("{0}", {0})', ""),
    "error_text": ("string", "apiErrorText({0})", ""),
    "bytes": ("[]byte", "lend({0})", "apiBytes"),
    "text_list": ("[]string", 'in.textList("{0}", {0})', "apiStrings"),
    "bytes_list": ("[][]byte", 'in.bytesList("{0}", {0})', ""),
    "u32_list": ("[]uint32", "in.u32List({0})", ""),
    "header_list": ("map[string]string", 'in.headers("{0}", {0})', "apiHeaders"),
    "bool": ("bool", "apiFlag({0})", "apiBool"),
    "u32": ("uint32", "C.uint32_t({0})", "uint32"),
    "u64": ("uint64", "C.uint64_t({0})", "uint64"),
    "i64": ("int64", "C.int64_t({0})", "int64"),
    "duration": ("time.Duration", "C.int64_t({0})", "time.Duration"),
    "enum": ("int32", "C.int32_t({0})", "int32"),
}
# cgo forbids Go pointers inside a struct that it passes, so options are copied to C memory.
OPTION_CONVERSIONS = {"text": 'in.optionalText("{0}", {0})', "bytes": "in.copiedBytes({0})"}


def go_name(field: Field) -> str:
    return camel(field.name.removesuffix("_ns"))


def exported_name(field: Field) -> str:
    return "".join("ID" if word == "id" else word.title() for word in field.public_name.split("_"))


def own_fields(options: Options) -> list[Field]:
    """The options that no public struct has."""
    return [field for field in options.fields if field.internal or not options.go_struct]


def takes_own_struct(op: Operation) -> bool:
    """A single option stays a parameter, because it cannot be confused with another."""
    return op.named and op.options is not None and sum(each in op.option_fields for each in own_fields(op.options)) > 1


def struct_type(name: str, fields: list[Field]) -> Iterator[str]:
    width = max(len(go_name(field)) for field in fields)
    yield f"type api{name} struct {{"
    yield from (f"\t{go_name(field):{width}} {TYPES[field.form][0]}" for field in fields)
    yield "}"


def parameter(field: Field) -> str:
    return f"{go_name(field)} {TYPES[field.form][0]}"


def option_parameters(op: Operation) -> Iterator[str]:
    if not op.options:
        return
    if op.options.go_struct:
        yield f"given {op.options.go_struct}"
    if takes_own_struct(op):
        yield f"own api{pascal(op.options.name)}Options"
    else:
        yield from (parameter(field) for field in own_fields(op.options) if field in op.option_fields)


def option_variables(op: Operation) -> Iterator[str]:
    for field in op.option_fields:
        if op.options and field not in own_fields(op.options):
            convert = "apiUnixMs" if field.view == "time" else TYPES[field.form][0]
            yield f"\t{go_name(field)} := {convert}(given.{exported_name(field)})"
        elif takes_own_struct(op):
            yield f"\t{go_name(field)} := own.{go_name(field)}"


def c_values(field: Field) -> list[str]:
    name = f"c{pascal(field.name)}"
    # Written in the call, &x[0] limits cgo's pointer check to the slice instead of its whole allocation.
    value = f"unsafe.Pointer(&{name}[0])" if field.form == "bytes" else name
    return [value, f"C.size_t(len({go_name(field)}))"][: len(field.c_names())]


def result_type(result: Result) -> str:
    if isinstance(result, Records):
        return f"{'[]' if result.many else ''}api{pascal(result.record.name)}"
    return f"*api{pascal(result.name)}" if isinstance(result, Handle) else "[]byte"


def read_result(result: Result | None, node: str) -> Iterator[str]:
    if result is None:
        yield "\treturn nil"
    elif isinstance(result, Handle):
        yield f"\tresult = &api{pascal(result.name)}{{{node}, C.{reader_name(result)}(op.result.op)}}"
        yield f"\truntime.SetFinalizer(result, ({result_type(result)}).free)\n\treturn result, nil"
    elif isinstance(result, Records) and not result.many:
        yield f"\treturn apiCopy{pascal(result.name)}(C.{reader_name(result)}(op.result.op), nil), nil"
    else:
        yield f"\tvar count C.size_t\n\titems := C.{reader_name(result)}(op.result.op, &count)"
        if isinstance(result, Records):
            yield f"\treturn apiRecords(items, count, apiCopy{pascal(result.record.name)}), nil"
        else:
            yield "\treturn apiBytes(unsafe.Pointer(items), count), nil"


def operation(op: Operation) -> Iterator[str]:
    name = f"api{pascal(op.name)}"
    target, kind, node = "node", "Node", "node"
    if op.on != "node":
        target, kind, node = "handle", f"api{pascal(op.on)}", "handle.node"
    parameters = commas(f"{target} *{kind}", *map(parameter, op.args), *option_parameters(op))
    returned = f"(result {result_type(op.result)}, err error)" if op.result else "error"
    yield "\n" + wrap(f"{name} {op.doc[0].lower()}{op.doc[1:]}", "// ")
    yield f"func {name}({'ctx context.Context, ' if op.options else ''}{parameters}) {returned} {{"
    yield from option_variables(op)
    yield f"\tvar in apiInputs\n\tdefer in.release({target})"
    for field in op.inputs:
        conversion = TYPES[field.form][1]
        if field not in op.args:
            conversion = OPTION_CONVERSIONS.get(field.form, conversion)
        yield f"\tc{pascal(field.name)} := {conversion.format(go_name(field))}"
    arguments = commas(f"{target}.pointer", *(value for arg in op.args for value in c_values(arg)))
    if not op.options:
        yield f"\treturn in.answer(func() C.int32_t {{\n\t\treturn C.aspen_{op.name}({arguments})\n\t}})\n}}"
        return
    struct = f"{op.options.c_name}_t"
    yield f"\toptions := C.{struct}{{struct_size: C.sizeof_{struct}, timeout_ns: timeout(ctx)}}"
    yield from (f"\t{commas(*each.c_names('options.'))} = {commas(*c_values(each))}" for each in op.option_fields)
    yield f"\top, err := in.run(ctx, {node}, func(queue *C.aspen_cq_t, tag C.uint64_t, op **C.aspen_op_t) C.int32_t {{"
    yield f"\t\treturn C.aspen_{op.name}({arguments}, &options, queue, tag, op)\n\t}})"
    yield f"\tif err != nil {{\n\t\treturn {'result, ' if op.result else ''}err\n\t}}\n\tdefer op.free()"
    yield from read_result(op.result, node)
    yield "}"


def record_type(record: Record) -> Iterator[str]:
    name = pascal(record.name)
    yield "\n" + wrap(record.doc, "// ")
    yield from struct_type(name, record.fields)
    yield f"\nfunc apiCopy{name}(from *C.aspen_{record.name}_t, texts *apiTexts) api{name} {{"
    yield f"\treturn api{name}{{"
    texts = [field for field in record.fields if field.form == "text"]
    for field in record.fields:
        values = commas(*field.c_names("from."))
        if field in texts:
            yield f"\t\ttexts.get({texts.index(field)}, {values}),"
        else:
            yield f"\t\t{TYPES[field.form][2]}({values}),"
    yield "\t}\n}"


def handle_type(handle: Handle) -> Iterator[str]:
    name = f"api{pascal(handle.name)}"
    yield "\n" + wrap(f"{handle.doc} Only its finalizer frees it, so close may race with any call.", "// ")
    yield f"type {name} struct {{\n\tnode    *Node\n\tpointer *C.aspen_{handle.name}_t\n}}"
    yield f"\nfunc (h *{name}) close() {{\n\tC.aspen_{handle.name}_close(h.pointer)\n\truntime.KeepAlive(h)\n}}"
    yield f"\nfunc (h *{name}) free() {{ C.aspen_{handle.name}_free(h.pointer) }}"


def source(module: Module) -> str:
    body = [f"\nconst api{pascal(each.name)} = {each.number} // {each.doc}" for each in module.constants]
    body += [line for record in module.records for line in record_type(record)]
    body += [line for handle in module.handles for line in handle_type(handle)]
    for options in module.options:
        if any(op.options is options and takes_own_struct(op) for op in module.operations):
            body += ["", *struct_type(f"{pascal(options.name)}Options", own_fields(options))]
    body += [line for op in module.operations for line in operation(op)]
    uses = ("context.Context", "runtime.KeepAlive", "time.Duration", "unsafe.Pointer")
    imports = [f'\t"{use.partition(".")[0]}"' for use in uses if any(use in line for line in body)]
    head = f'// {NOTICE}\n\npackage aspen\n\n// #include <aspen.h>\nimport "C"\n\nimport ('
    return text_of([head, *imports, ")", *body])


def files(modules: list[Module]) -> dict[str, str]:
    return {f"bindings/go/{module.name}_gen.go": source(module) for module in modules}
