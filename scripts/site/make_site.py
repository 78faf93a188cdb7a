"""Builds the manual's site into build/site, and fails on any warning or broken link. `make site` runs this."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

from running import demo_support
import site_links
import site_references
from site_pages import ROOT, stage

TOOLS = ROOT / "build/site-tools"
SITE = ROOT / "build/site"
TITLES = {"node": "Node API", "cpp": "C++ API"}  # the references that have their own pages and search


def write_sources(folder: Path) -> None:
    stage(folder)
    reference = folder / "reference"
    site_references.python(reference / "python")
    site_references.go(reference / "go")
    site_references.command(reference / "command", Path(demo_support.ASPEN))
    for name, title in TITLES.items():
        link = f'<a href="{name}/index.html">Open the {title} reference</a>'
        (reference / f"{name}.md").write_text(f"# {title}\n\n{link}. It has its own search.\n")
    contents = "```{toctree}\n:maxdepth: 1\n\npython/index\nnode\ngo/index\ncpp\ncommand/index\n```"
    index = reference / "api.md"
    index.write_text(index.read_text().replace("<!-- the site lists the references here -->", contents))


def main() -> int:
    os.environ["PATH"] = f"{os.environ['PATH']}:/usr/local/go/bin"
    sources, html = TOOLS / "sources", TOOLS / "html"
    for folder in sources, html:
        shutil.rmtree(folder, ignore_errors=True)
    demo_support.screen.say("Sphinx: the pages, and the references of Python, Go and the command")
    write_sources(sources)
    options = ["--quiet", "--fail-on-warning", f"--conf-dir={ROOT}/scripts/site", f"--doctree-dir={sources}/.trees"]
    status = subprocess.run([sys.executable, "-B", "-m", "sphinx", *options, sources, html], check=False).returncode
    demo_support.screen.say("TypeDoc and Doxygen: the references of Node and C++")
    site_references.node(html / "reference/node", TOOLS)
    site_references.cpp(html / "reference/cpp", TOOLS)
    shutil.rmtree(SITE, ignore_errors=True)
    html.rename(SITE)
    found = list(site_links.problems(SITE))
    sys.stdout.writelines(f"{problem}\n" for problem in found)
    demo_support.screen.say("FAILED" if status or found else f"no broken link; open {SITE}/index.html")
    return int(bool(status or found))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except demo_support.Failure as failure:
        sys.exit(f"site: {failure}")
