"""Finds a Markdown page's examples, those that name no release, and its broken links and tables."""

import os
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

FENCE = r"^ *```(?P<language>[^\n]*)\n(?P<code>.*?)^ *```$"
TAB = re.compile(r"<details(?: open)?><summary>(?P<label>[^<]*)</summary>\n(?P<body>.*?)</details>\n*", re.DOTALL)
PARTS = re.compile(
    r"(?:^<!-- (?:from: (?P<source>\S+)|(?P<beside>runs beside the next)) -->\n)?"
    + FENCE
    + r"|^<!-- prints: (?P<prints>[^\n]*) -->$|^(?P<section>## )|^(?P<indented> {4})(?!make )",
    re.MULTILINE | re.DOTALL,
)
CODE = re.compile(FENCE + r"|(?:^ {4}.*?\n)+", re.MULTILINE | re.DOTALL)
OPENING = re.compile(
    r"\b(?:aspen|aio)(?:\.|::)(?i:connect|ConnectWith|open|open_node|found|join|App|simulate)[({]"
    r"|\baspen_node_open\(|\baspen (?:node|up) --"
)


@dataclass
class Snippet:
    line: int
    language: str
    code: str
    output: str | None = None
    source: str | None = None  # the file of the repository that it is an excerpt of
    server: "Snippet | None" = None  # runs while this one does


def snippets(text: str) -> list[Snippet]:
    """All code but indented `make` commands. A snippet's output is the next `text` block of its section."""
    found: list[Snippet] = []
    settled, is_after_server = 0, False
    for part in PARTS.finditer(text):
        if part["section"]:
            settled = len(found)
        elif part["language"] == "text" or part["prints"]:
            for snippet in found[settled:]:
                snippet.output = part["prints"] + "\n" if part["prints"] else part["code"]
            settled = len(found)
        else:
            line = text.count("\n", 0, part.start()) + 1
            server = found.pop() if is_after_server else None
            found.append(Snippet(line, part["language"] or "", part["code"] or "", None, part["source"], server))
            settled, is_after_server = min(settled, len(found) - 1), bool(part["beside"])
    return found


def missing_line(excerpt: str, source: str) -> str:
    """The first line of `excerpt` that `source` does not have in the same order, or nothing. Indentation may differ."""
    rest = (line.strip() for line in source.splitlines())
    return next((line for line in excerpt.splitlines() if line.strip() and line.strip() not in rest), "")


def lacks_release(code: str, release: str) -> bool:
    """Whether it opens more nodes, Apps and simulations than it names the release."""
    return len(OPENING.findall(code)) > len(re.findall(rf"[dD]efaults\W+{re.escape(release)}\b", code))


def blocks_without_release(text: str, release: str) -> Iterator[int]:
    """Their lines. They need not be complete programs."""
    for block in CODE.finditer(text):
        if block["language"] != "text" and lacks_release(block[0], release):
            yield text.count("\n", 0, block.start()) + 1


def missing_devices(text: str) -> list[str]:
    """Those that a page's examples need, and this user cannot open."""
    needed = re.findall(r"^<!-- needs: (/dev/\S+) -->$", text, re.MULTILINE)
    return [device for device in needed if not os.access(device, os.R_OK | os.W_OK)]


def prose(page: Path) -> str:
    return re.sub(FENCE, "", page.read_text(encoding="utf-8"), flags=re.MULTILINE | re.DOTALL)


def anchors(page: Path) -> set[str]:
    headings = re.findall(r"^#+ (.*)", prose(page), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def broken_links(page: Path) -> Iterator[str]:
    for link in re.findall(r"\]\(([^):\s]+)\)", re.sub(r"`[^`]*`", "", prose(page))):
        path, _, anchor = link.partition("#")
        target = page.parent / path if path else page
        if not target.exists() or (anchor and target.suffix == ".md" and anchor not in anchors(target)):
            yield link


def broken_tables(page: Path) -> Iterator[str]:
    """The first row of each table that has no header, or rows of different lengths."""
    for table in re.findall(r"(?:^\|.*\n)+", prose(page), re.MULTILINE):
        rows = table.replace("\\|", "").splitlines()
        if len(rows) < 2 or "---" not in rows[1] or len({row.count("|") for row in rows}) > 1:
            yield rows[0]
