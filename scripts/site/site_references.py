"""The generated references. Those of Python, Go and the command are pages for Sphinx; the others are finished HTML."""

import ast
import importlib
import inspect
import json
import re
import shutil
import subprocess
import textwrap
from collections.abc import Iterator
from pathlib import Path

from running.demo_support import checked
from site_pages import ROOT

PYTHON_TITLES = {"base": "Options", "coord": "Coordination", "kv": "The store", "rpc": "RPC", "wasm": "WebAssembly"}


def write_section(folder: Path, introduction: str, pages: dict[str, str]) -> None:
    folder.mkdir()
    for name, text in pages.items():
        (folder / name).write_text(text, encoding="utf-8")
    names = "\n".join(pages)
    (folder / "index.md").write_text(f"{introduction}\n\n```{{toctree}}\n:maxdepth: 1\n\n{names}\n```\n")


def python_entries(module_name: str) -> Iterator[tuple[str, str]]:
    """Each public name's topic, which is the subpackage that it is imported from, and its directive."""
    module = importlib.import_module(module_name)
    imports = (each for each in ast.parse(inspect.getsource(module)).body if isinstance(each, ast.ImportFrom))
    origins = {alias.asname or alias.name: each.module for each in imports for alias in each.names if each.module}
    for name in sorted(module.__all__):
        value = getattr(module, name)
        topic = origins.get(name, "base").split(".")[0].strip("_")
        if getattr(value, "__module__", "") == "aspen.errors" or inspect.ismodule(value):
            continue
        if inspect.isclass(value):
            options = ":members:\n   :undoc-members:\n   :inherited-members: tuple, dict, int, str, BaseException"
            yield topic, f".. autoclass:: {module_name}.{name}\n   {options}\n"
        elif inspect.isroutine(value):
            yield topic, f".. autofunction:: {module_name}.{name}\n"
        else:
            yield topic, f".. py:data:: {module_name}.{name}\n"


def python(folder: Path) -> None:
    topics: dict[str, list[str]] = {"node": []}
    for module in "aspen", "aspen.aio":
        for topic, entry in sorted(python_entries(module)):
            topics.setdefault(topic, []).append(entry)
    for name in "errors", "otel", "simulation", "tuple":
        topics.setdefault(name, []).append(f".. automodule:: aspen.{name}\n   :members:\n")
    pages = {}
    for topic, entries in topics.items():
        title = "Python: " + PYTHON_TITLES.get(topic, topic.replace("_", " ").capitalize())
        pages[f"{topic}.rst"] = "\n".join([title, "=" * len(title), "", *entries])
    write_section(folder, "# Python API\n\nEach page has the names of `aspen`, and then those of `aspen.aio`.", pages)


def go_page(title: str, package: Path) -> str:
    """`go doc` prints each declaration at the margin, and its comment indented by four spaces."""
    text = subprocess.check_output(["go", "doc", "-all", "."], cwd=package, text=True)
    overview, *sections = re.split(r"(?m)^(?:CONSTANTS|VARIABLES|FUNCTIONS|TYPES)\n", text)
    page = f"# Go: {title}\n" + overview.partition("\n")[2].replace("\n# ", "\n## ")
    in_types = False  # from the first type on, functions belong to the type before them
    for entry in re.split(r"(?m)^(?=(?:const|var|func|type) )", "".join(sections))[1:]:
        code, indent, comment = entry.partition("\n    ")
        if named := re.match(r"(?:type|func) (?:\((?:\w+ )?\*?(\w+)[^)]*\) )?(\w+)", code):
            in_types = in_types or code.startswith("type")
            level = "###" if in_types and code.startswith("func") else "##"
            page += f"{level} {'.'.join(filter(None, named.groups()))}\n\n"
        page += f"```go\n{code.strip()}\n```\n{textwrap.dedent(indent + comment)}\n"
    return page


def go(folder: Path) -> None:
    packages = {"aspen": ".", "otel": "otel", "grpc": "grpc"}
    pages = {f"{name}.md": go_page(name, ROOT / "bindings/go" / path) for name, path in packages.items()}
    write_section(folder, "# Go API", pages)


def help_sections(program: Path, words: list[str]) -> Iterator[str]:
    text = checked([str(program), "help", *words], f"aspen help {' '.join(words)}")
    yield f"#{'#' * len(words)} aspen {' '.join(words)}\n\n```text\n{text.strip()}\n```\n"
    for listing in re.findall(r"(?m)^(?:Commands|Subcommands):\n((?: .*\n)+)", text):
        for name in re.findall(r"(?m)^  ([\w-]+)", listing):
            yield from help_sections(program, [*words, name])


def command(folder: Path, program: Path) -> None:
    text = checked([str(program), "help"], "aspen help")
    pages = {}
    for topic, listing in re.findall(r"(?m)^(\S.*):\n((?:  [a-z]\w+  .*\n)+)", text):
        sections = (each for line in listing.splitlines() for each in help_sections(program, line.split()[:1]))
        pages[re.sub(r"\W+", "-", topic.lower()) + ".md"] = "\n".join([f"# {topic}\n", *sections])
    write_section(folder, f"# The aspen command\n\n```text\n{text}```", pages)


def node(output: Path, tools: Path) -> None:
    """TypeDoc names a module after its file, so each of the package's exports gets a file of that name."""
    exports = json.loads((ROOT / "package.json").read_text())["exports"]
    entries = {"aspen": exports.pop(".")["require"]["types"]}
    entries |= {f"aspen/{name[2:]}": each["types"] for name, each in exports.items() if isinstance(each, dict)}
    (tools / "aspen").mkdir(exist_ok=True)
    for name, types in entries.items():
        path = types if isinstance(types, str) else types["require"]
        (tools / f"{name}.ts").write_text(f"export * from '{ROOT / path.replace('.d.ts', '.js')}';\n")
    files = [f"{name}.ts" for name in entries]
    options = {"strict": True, "module": "nodenext", "lib": ["esnext"], "skipLibCheck": True}
    typedoc = {"entryPoints": files, "name": "aspen for Node", "readme": "none", "disableSources": True}
    settings = {"files": files, "compilerOptions": options, "typedocOptions": typedoc | {"excludeExternals": True}}
    (tools / "tsconfig.json").write_text(json.dumps(settings))
    checked(["node_modules/.bin/typedoc", "--out", str(output)], "typedoc", cwd=tools)


def cpp(output: Path, tools: Path) -> None:
    """Doxygen gets a copy of the headers, in which ordinary comments are documentation comments."""
    shutil.rmtree(tools / "include", ignore_errors=True)
    hidden = shutil.ignore_patterns("release_gen.hpp")
    for header in shutil.copytree(ROOT / "capi/include", tools / "include", ignore=hidden).rglob("*.hpp"):
        text = re.sub(r"::inline \w+|  // namespace.*", "", header.read_text(encoding="utf-8"))
        text = re.sub(r"(?m)^( {0,2})//", r"\1///", re.sub(r"([;,] +)// ", r"\1///< ", text))
        header.write_text(("/// @mainpage\n" if header.name == "aspen.hpp" else "/// @file\n") + text, encoding="utf-8")
    settings = (ROOT / "scripts/site/Doxyfile").read_text() + f'HTML_OUTPUT = "{output}"\n'
    checked(["doxygen", "-"], "doxygen", cwd=tools, input=settings)
    for page in output.glob("class*.html"):  # Doxygen 1.9 links to the nested classes even if all are private
        page.write_bytes(re.sub(rb'<a href="#nested-classes">Classes</a>( &#124;)?', b"", page.read_bytes()))
