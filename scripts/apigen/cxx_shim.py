"""What the two C++ shims share: passing converted inputs, named c_<input>, to a C function."""

from collections.abc import Iterator

from .model import TIMEOUT, Field, Operation, Options
from .output import commas


def c_values(field: Field) -> list[str]:
    name = f"c_{field.name}"
    return [f"{name}.data()", f"{name}.size()"] if len(field.c_names()) > 1 else [name]


def fill_options(options: Options, fields: list[Field]) -> Iterator[str]:
    yield f"{options.c_name}_t options;\n{options.c_name}_init(&options, sizeof options);"
    for field in [TIMEOUT, *fields]:
        yield from (f"options.{name} = {value};" for name, value in zip(field.c_names(), c_values(field), strict=True))


def c_call(op: Operation, target: str, *completion: str) -> str:
    return f"aspen_{op.name}({commas(target, *(value for arg in op.args for value in c_values(arg)), *completion)})"
