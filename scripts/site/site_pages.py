"""Turns the repository's Markdown into Sphinx's sources. docs/README.md is the home page and gives the navigation."""

import os
import re
import shutil
from pathlib import Path

from manual.doc_pages import FENCE, TAB

ROOT = Path(__file__).resolve().parents[2]
HOME = ROOT / "docs/README.md"
LANGUAGES = {"python": "Python", "js": "Node", "go": "Go", "c": "C", "cpp": "C++", "sh": "The command"}
LEXERS = {".c": "c", ".h": "cpp", ".hpp": "cpp", ".cpp": "cpp", ".py": "python", ".mjs": "js", ".go": "go"}
LINK = re.compile(FENCE + r"|`[^`\n]*`|\]\((?P<path>[^):#\s]+)(?=[#)])", re.MULTILINE | re.DOTALL)
FIRST_TAB = re.compile(r"^```(\w+)\n(?:(?!```).*\n)*```\n+(?=<details>)", re.MULTILINE)


def with_tabs(text: str) -> str:
    """A run of <details> becomes tabs. Unless the first is open, the code block before it is the first tab."""

    def item(tab: re.Match[str]) -> str:
        return f":::{{tab-item}} {tab['label']}\n:sync: {tab['label']}\n{tab['body']}:::\n"

    text = FIRST_TAB.sub(lambda code: f"<details><summary>{LANGUAGES[code[1]]}</summary>\n\n{code[0]}</details>", text)
    return re.sub(f"(?s)(?:{TAB.pattern})+", lambda run: f"::::{{tab-set}}\n{TAB.sub(item, run[0])}::::\n\n", text)


def place(source: Path) -> Path:
    """Where a file or folder of the repository is among the site's sources."""
    path = source.relative_to(ROOT / "docs" if source.is_relative_to(ROOT / "docs") else ROOT)
    if path.name == "README.md":
        return path.with_name("overview.md" if source.parent == ROOT else "index.md")
    return path if path.suffix in (".md", ".png", ".svg") else Path("source", f"{path}.md".lstrip("."))


def markdown_of(source: Path) -> str:
    if source.suffix == ".md":
        return source.read_text(encoding="utf-8")
    if source.is_dir():
        names = sorted(each.name for each in source.iterdir() if each.name != "__pycache__")
        body = "This folder of the repository has:\n\n" + "".join(f"- `{name}`\n" for name in names)
    else:
        body = f"```{LEXERS.get(source.suffix, 'text')}\n{source.read_text(encoding='utf-8')}```\n"
    return f"# {source.relative_to(ROOT)}\n\n{body}"


def navigation(home: str) -> str:
    """Each section of the home page lists its pages as items that begin with a link."""
    trees = ""
    for section in home.split("\n## ")[1:]:
        entries = "".join(f"{title} <{path}>\n" for title, path in re.findall(r"(?m)^- \[(.*?)\]\((.*?)\)", section))
        trees += f"\n```{{toctree}}\n:caption: {section.splitlines()[0]}\n:hidden:\n\n{entries}```\n"
    return trees


def stage(folder: Path, source: Path = HOME) -> None:
    """Writes the page and all that it links to. A linked source file gets a page, so no link leaves the site."""
    staged = folder / place(source)
    if staged.exists():
        return
    staged.parent.mkdir(parents=True, exist_ok=True)
    if staged.suffix != ".md":
        shutil.copy(source, staged)
        return
    targets = []

    def relink(link: re.Match[str]) -> str:
        if not link["path"]:
            return link[0]
        target = (source.parent / link["path"]).resolve()
        targets.append(target / "README.md" if (target / "README.md").exists() else target)
        return "](" + os.path.relpath(folder / place(targets[-1]), staged.parent)

    text = with_tabs(LINK.sub(relink, markdown_of(source)))
    front = "---\norphan: true\n" + ("" if source.suffix == ".md" else "nosearch: true\n") + "---\n"
    staged.write_text(front + text + (navigation(text) if source == HOME else ""), encoding="utf-8")
    for target in targets:
        stage(folder, target)
