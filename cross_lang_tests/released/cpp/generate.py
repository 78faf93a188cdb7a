"""Writes probe.cpp with its seed, and with assertions that the module operations of release 0.2 still compile."""

import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

HERE = Path(__file__).parent
OPERATIONS = "3eb62b6:capi/include/aspen/operations_gen.hpp"
IS_EXEMPT = "ASPEN_ABI_VERSION == 10"  # release 0.3 rejects three of the calls


def value_of(kind: str) -> str:
    return f"std::declval<{kind}>()"


def has_type(expression: str, kind: str) -> str:
    return f"static_assert(std::is_same_v<decltype({expression}), {kind}>);"


def initialisers(header: str) -> Iterator[str]:
    """Each struct takes its fields by position and by name."""
    for name, body in re.findall(r"^struct (\w+) \{(.*?)^\};", header, re.MULTILINE | re.DOTALL):
        fields = re.findall(r"(\S+)\s+(\w+)\{\};", body)
        yield has_type(f"{name}{{{', '.join(value_of(kind) for kind, _ in fields)}}}", name)
        yield has_type(f"{name}{{{', '.join(f'.{field} = {value_of(kind)}' for kind, field in fields)}}}", name)


def calls(header: str) -> Iterator[str]:
    """Each method takes its declared types, only its required arguments, and its options in braces."""
    for name, body in re.findall(r"^class (\w+) [^;]*?\{(.*?)^\};", header, re.MULTILINE | re.DOTALL):
        owner = "Node" if name == "ModuleOperations" else name
        for result, method, declared in re.findall(r"^  (Op<.*>|void) (\w+)\(([^)]*)\) const", body, re.MULTILINE):
            values = [value_of(kind) for kind in re.findall(r"\s*([^,=]+) \w+(?: = \{\})?(?:,|$)", declared)]
            forms = [values, values[: len(values) - declared.count("=")]]
            if "options" in declared:
                forms += [[*values[:-1], options] for options in ("{}", "{kForever}", "{.timeout = kForever}")]
            uses = " ".join(f"{{ it.{method}({', '.join(form)}) }} -> std::same_as<{result}>;" for form in forms)
            yield f"template <class T> concept {owner}_{method} = requires(const T& it) {{ {uses} }};"
            yield f"static_assert({IS_EXEMPT} || {owner}_{method}<{owner}>);"


def write(folder: Path, seed: int, count: int) -> None:
    # Without the git history there are no assertions. The comparison with the releases needs it anyway.
    released = subprocess.run(["git", "show", OPERATIONS], cwd=HERE, capture_output=True, text=True, check=False)
    header = re.sub(r"//.*", "", released.stdout)
    lines = [
        (HERE / "probe.cpp").read_text(),
        f"int main(int, char** argv) {{ released::run_cases(argv[1], {seed}, {count}); }}",
        '#pragma clang diagnostic error "-Wreorder-init-list"',
        "namespace aspen {",
        *initialisers(header),
        *calls(header),
        "}\n",
    ]
    (folder / "main.cpp").write_text("\n".join(lines))
