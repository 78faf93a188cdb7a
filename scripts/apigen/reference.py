"""The tables of docs/reference/c.md."""

import re
from collections.abc import Iterable, Iterator

from .c_header import reader_name
from .model import FORMS, Field, Module, Operation
from .output import ROOT, commas, text_of, with_region, wrap

PATH = "docs/reference/c.md"


def table(headings: list[str], rows: Iterable[list[str]]) -> Iterator[str]:
    yield ""
    for row in [headings, ["---"] * len(headings), *rows]:
        yield "| " + " | ".join(cell.replace("|", "\\|") for cell in row) + " |"


def type_name(field: Field) -> str:
    if field.enum:
        return f"`ASPEN_{field.type.upper()}_*`"
    names = {"node": "node id", "required_node": "node id", "node_list": "node id list", "error_text": "text"}
    return names.get(field.type, FORMS[field.type].replace("_", " "))


def operation_row(op: Operation) -> list[str]:
    doc = [op.doc, *(f"Option `{each.name}`: {each.doc}." for each in op.inputs if each not in op.args)]
    arguments = commas(f"`{op.on}`", *(f"`{arg.name}` ({type_name(arg)})" for arg in op.args))
    result = f"`{reader_name(op.result)}`" if op.result else ""
    return [f"`aspen_{op.name}`", op.shape, arguments, result, " ".join(doc), commas(*op.errors)]


def section(module: Module) -> Iterator[str]:
    yield f"\n## {module.title}\n\n{wrap(module.doc)}"
    headings = ["Function", "Shape", "Arguments", "Result", "Description", "Errors"]
    yield from table(headings, map(operation_row, module.operations))
    constants = [[f"`aspen_{each.name}_t`", each.doc] for each in module.handles]
    constants += [[f"`ASPEN_{each.name}`", each.doc] for each in module.constants]
    constants += [[f"`ASPEN_LIMIT_{each.name}`", each.doc] for each in module.limits]
    yield from table(["Handle or constant", "Meaning"], constants)
    for record in module.records:
        yield f"\n### `aspen_{record.name}_t`\n\n{wrap(record.doc)}"
        rows = ([f"`{field.name}`", type_name(field), field.doc] for field in record.fields)
        yield from table(["Field", "Type", "Notes"], rows)


def handwritten_functions() -> Iterator[str]:
    header = (ROOT / "capi/include/aspen.h").read_text(encoding="utf-8").split("BEGIN generated")[0]
    rows = []
    for part in header.split("\n/* ---- ")[1:]:
        if names := re.findall(r"^ASPEN_API [^(]*\b(aspen_\w+)\(", part, re.MULTILINE):
            rows.append([part.split(" --")[0], commas(*(f"`{name}`" for name in names))])
    yield "\n## Store and node functions\n\n[`aspen.h`](../../capi/include/aspen.h) documents each of these."
    yield from table(["Section of the header", "Functions"], rows)


def errors() -> Iterator[str]:
    text = (ROOT / "capi/errors.def").read_text(encoding="utf-8")
    found = re.findall(r'^ASPEN_ERROR\((\w+), *(\d+), *(\w+), *([01]), *"(.*)"\)', text, re.MULTILINE)
    rows = (
        [f"`{name}`", number, applied.lower(), "yes" if retryable == "1" else "no", meaning]
        for name, number, applied, retryable, meaning in found
    )
    yield "\n## Errors\n\n*Applied* says whether a failed write may take effect; an error's own `applied` overrides it."
    yield "*Retryable* says whether the same call may succeed later."
    yield from table(["Code", "Number", "Applied", "Retryable", "Meaning"], rows)


def files(modules: list[Module]) -> dict[str, str]:
    lines = [line for module in modules for line in section(module)]
    return {PATH: with_region(PATH, text_of([*lines, *handwritten_functions(), *errors()]))}
