"""Go's public records, and their conversions from the records of the shim."""

from collections.abc import Iterator

from .go_shim import TYPES, exported_name, go_name
from .model import Field, Module, Record, public_records
from .output import NOTICE, pascal, text_of, wrap


def member(field: Field) -> tuple[str, str]:
    """Its public type and value."""
    value = f"from.{go_name(field)}"
    match field.view:
        case "time":
            return "time.Time", f"time.Unix(0, int64({value}))" if field.type == "duration" else f"apiTime({value})"
        case "int":
            return "int", f"int({value})"
        case "payload":
            return "Body", f"Body{{{value}, from.json}}"
    return TYPES[field.form][0], value


def record_type(record: Record) -> Iterator[str]:
    name = record.go_alias or record.public
    doc = f"{name} describes {record.doc[0].lower()}{record.doc[1:]}"
    if any(field.view == "time" and field.nullable for field in record.fields):
        doc += " A time that is not set is zero."
    yield f"\n{wrap(doc, '// ')}\ntype {name} struct {{"
    # With blank lines between the members, gofmt has nothing to align.
    members = (
        f"\t// {field.public_doc}\n" * bool(field.public_doc) + f"\t{exported_name(field)} {member(field)[0]}"
        for field in record.public_fields
    )
    yield "\n\n".join(members)
    yield f"}}\n\nfunc to{name}(from api{pascal(record.name)}) {name} {{\n\treturn {name}{{"
    yield from (f"\t\t{member(field)[1]}," for field in record.public_fields)
    yield "\t}\n}"


def files(modules: list[Module]) -> dict[str, str]:
    head = f'// {NOTICE}\n\n//go:build cgo\n\npackage aspen\n\nimport "time"'
    body = [line for record in public_records(modules) for line in record_type(record)]
    return {"bindings/go/records_gen.go": text_of([head, *body])}
