"""Finds the examples and the broken links of a Markdown page."""

import os
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

FENCE = r"^ *```(?P<language>[^\n]*)\n(?P<code>.*?)^ *```$"
TAB = re.compile(r"<details(?: open)?><summary>(?P<label>[^<]*)</summary>\n(?P<body>.*?)</details>\n*", re.DOTALL)
PARTS = re.compile(
    FENCE + r"|^<!-- prints: (?P<prints>[^\n]*) -->$|^(?P<section>## )|^(?P<indented> {4})(?!make )",
    re.MULTILINE | re.DOTALL,
)


@dataclass
class Snippet:
    line: int
    language: str
    code: str
    output: str | None = None


def snippets(text: str) -> list[Snippet]:
    """All code but indented `make` commands. A snippet's output is the next `text` block of its section."""
    found: list[Snippet] = []
    settled = 0
    for part in PARTS.finditer(text):
        if part["section"]:
            settled = len(found)
        elif part["language"] == "text" or part["prints"]:
            for snippet in found[settled:]:
                snippet.output = part["prints"] + "\n" if part["prints"] else part["code"]
            settled = len(found)
        else:
            found.append(Snippet(text.count("\n", 0, part.start()) + 1, part["language"] or "", part["code"] or ""))
    return found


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
