"""The layouts of the structs that programs allocate, as every recorded header had them (capi/abi/layouts.txt).

The library knows which fields a caller has only by `struct_size`. A field in an earlier header's padding would be read
from bytes that such a caller never set. A struct without `struct_size` cannot grow at all.
"""

import re
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from .output import BEGIN, END, ROOT

RECORD = ROOT / "capi/abi/layouts.txt"
HEADERS = ("aspen.h", "aspen_plugin.h", "aspen_sim.h")
PADDING = "padding_"  # and the offset: the name of a field that the library never reads
# The library allocates these, as it does the records of the modules.
LENT = {"aspen_plugin_request", "aspen_plugin_command"}
# Released before this check existed. docs/reference/compatibility.md says what becomes of each.
RELEASED_IN_PADDING = {
    "aspen_daemon_register_options": {"version"},
    "aspen_jobs_work_options": {"strict", "turns", "replay_always", "lenient"},
    "aspen_subscribe_options": {"attempts_max"},
}


class Member(NamedTuple):
    name: str
    offset: int
    size: int


class Layout(NamedTuple):
    struct: str
    size: int
    members: tuple[Member, ...]

    @classmethod
    def parse(cls, line: str) -> "Layout":
        struct, size, *members = line.split()
        parts = (re.split("[@+]", member) for member in members)
        return cls(struct, int(size), tuple(Member(name, int(offset), int(width)) for name, offset, width in parts))

    def __str__(self) -> str:
        return " ".join([self.struct, str(self.size), *("{}@{}+{}".format(*member) for member in self.members)])


def recorded(path: Path = RECORD) -> list[Layout]:
    """The oldest first."""
    return [Layout.parse(line) for line in path.read_text().splitlines() if line and not line.startswith("#")]


def allocated_structs(header: str) -> Iterator[tuple[str, list[str]]]:
    """Each struct that a program allocates, with the names of its fields."""
    generated = header.partition(BEGIN)[2].partition(END)[0]
    code = re.sub(r"/\*.*?\*/", "", header, flags=re.DOTALL)
    for struct, body in re.findall(r"struct (\w+) \{(.*?)\}", code, re.DOTALL):
        body = re.sub(r"\(\*(\w+)\)[^;]*", r"\1", body)  # pointers to functions
        names = re.findall(r"(\w+)(?:\[\w+\])?\s*[;,]", body)
        if names[0] == "struct_size" or not (struct in LENT or f"struct {struct} {{" in generated):
            yield struct, names


def measured(include: Path) -> list[Layout]:
    """What the compiler makes of the headers in that folder."""
    headers = [include / name for name in HEADERS if (include / name).exists()]
    lines = ["#include <stdio.h>", *(f'#include "{header.name}"' for header in headers), "int main(void) {"]
    for struct, names in (each for header in headers for each in allocated_structs(header.read_text())):
        kind = f"struct {struct}"
        lines.append(f'printf("{struct} %zu", sizeof({kind}));')
        lines += (f'printf(" {n}@%zu+%zu", offsetof({kind}, {n}), sizeof((({kind}*)0)->{n}));' for n in names)
        lines.append('puts("");')
    with tempfile.TemporaryDirectory() as folder:
        command = ["cc", "-xc", f"-I{include}", "-o", f"{folder}/print", "-"]
        subprocess.run(command, input="\n".join([*lines, "}"]), text=True, check=True)
        return list(map(Layout.parse, subprocess.check_output([f"{folder}/print"], text=True).splitlines()))


def conflicts(new: Layout, old: Layout) -> Iterator[str]:
    """Why a program that was compiled with `old` would not work."""
    if old.members[0].name != "struct_size" and new != old:
        yield f"{new.struct} has changed, but programs allocate it and it has no struct_size; add another struct"
        return
    for member in old.members:
        if member not in new.members:
            yield f"{new.struct}.{member.name} was {member.size} bytes at offset {member.offset}, and must stay so"
    known = {member.name for member in old.members} | RELEASED_IN_PADDING.get(new.struct, set())
    end = old.members[-1].offset + old.members[-1].size
    for member in new.members:
        if member.offset < old.size and member.name not in known and not member.name.startswith(PADDING):
            gap = f", after `uint8_t {PADDING}{end}[{old.size - end}];`" * (end < old.size)
            yield f"{new.struct}.{member.name} lies within an earlier header's {old.size} bytes; put it at the end{gap}"
    if new.size == old.size and new != old:
        yield f"{new.struct} has other fields than an earlier header, but the same struct_size"


def problems(current: list[Layout], earlier: list[Layout]) -> list[str]:
    pairs = ((new, old) for new in current for old in earlier if old.struct == new.struct)
    return list(dict.fromkeys(problem for new, old in pairs for problem in conflicts(new, old)))


def padding_between(earlier: list[Layout], struct: str, previous: str, alignment: int) -> Member | None:
    """The padding field that follows the field `previous`. `alignment` is that of the next field; 0: there is none."""
    last = next((layout for layout in reversed(earlier) if layout.struct == struct), None)
    if last is None:
        return None
    for member, following in zip(last.members, last.members[1:], strict=False):
        if member.name == previous and following.name.startswith(PADDING):
            return following
    end = last.members[-1].offset + last.members[-1].size
    if last.members[-1].name == previous and alignment and end + -end % alignment < last.size:
        return Member(f"{PADDING}{end}", end, last.size - end)
    return None
