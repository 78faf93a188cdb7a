"""`aspen dns serve`, and dig as its client."""

import json
import re
import subprocess
from dataclasses import dataclass

from layer_case import SECONDS_MAX, Cluster


@dataclass(frozen=True)
class Reply:
    transport: str
    status: str
    flags: str
    edns: str
    question: str
    answer: list[str]
    authority: list[str]
    additional: list[str]

    @property
    def values(self) -> list[str]:
        return sorted(record.split(" ", 4)[4] for record in self.answer)


def parse(text: str) -> Reply:
    def find(pattern: str) -> str:
        found = re.search(pattern, text, re.DOTALL)
        return found[1] if found else ""

    def section(name: str) -> list[str]:
        return [" ".join(line.split()) for line in find(rf";; {name} SECTION:\n(.*?)(\n\n|$)").splitlines()]

    header = map(find, (r"SERVER: \S+ \((\w+)", r"status: (\w+)", r";; flags: ([a-z ]*)", r"; EDNS: ([^\n]*)"))
    return Reply(*header, "".join(section("QUESTION")), *map(section, ("ANSWER", "AUTHORITY", "ADDITIONAL")))


def dig(address: str, queries: list[str]) -> list[Reply]:
    """Each query is a line of dig's arguments. A truncated reply is not retried."""
    host, _, port = address.rpartition(":")
    options = ["-r", f"@{host.strip('[]')}", "-p", port, "+ignore", "+nocookie", "+noednsnegotiation", "+nocmd"]
    output = ""
    for start in range(0, len(queries), 500):  # as arguments, because dig ignores +tcp in a batch file
        command = ["dig", *options, *" ".join(queries[start : start + 500]).split()]
        output += subprocess.run(command, capture_output=True, text=True, timeout=SECONDS_MAX, check=False).stdout
    return [parse(text) for text in output.split(";; Got answer:")[1:]]


class Server:
    def __init__(self, cluster: Cluster, *arguments: str, ticket: str | None = None, host: str = "127.0.0.1") -> None:
        self.program = cluster.start("dns", "serve", *arguments, "--listen", f"{host}:0", "-o", "json", ticket=ticket)
        self.address: str = json.loads(self.program.line())["listen"]

    def ask(self, query: str) -> Reply:
        (reply,) = dig(self.address, [query])
        return reply
