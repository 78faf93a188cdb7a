"""Processes, event loops, libraries and tools. A function of a program raises if aspen misbehaves."""

import re
from pathlib import Path

import pytest
from host_support import run

NATIVE = ["pyarrow", "grpc", "rocksdict", "duckdb"]


def call(module, function, *arguments, options=()):
    code = f"import {module}; {module}.{function}(*{arguments!r}); print('done')"
    assert run("python", *options, "-c", code, timeout=120) == "done\n"


def checks_in(*modules):
    texts = {module: (Path(__file__).parent / f"programs/{module}.py").read_text() for module in modules}
    return [(module, name) for module, text in texts.items() for name in re.findall(r"def (check_\w+)", text)]


@pytest.mark.parametrize(("module", "function"), checks_in("process", "loops", "libraries", "first_use"))
def test_check(module, function):
    call(module, function)


@pytest.mark.parametrize("method", ["spawn", "fork", "forkserver"])
def test_children_and_pools_flush(method):
    call("children", "main", method)


@pytest.mark.parametrize("library", ["gevent", "eventlet"])
def test_green_threads(library):
    call("green", "main", library, options=["-Wignore"])


def test_strict_interpreter_options():
    assert "Warning" not in run("python", "-OO", "-Werror", "-Xdev", "-c", "import libraries; libraries.tour()")


def test_closed_standard_streams():
    run("sh", "-c", "python -c 'import libraries; libraries.tour()' <&- >&- 2>&-")


@pytest.mark.parametrize("order", [["aspen", *NATIVE], [*NATIVE, "aspen"]], ids=["first", "last"])
def test_beside_native_libraries(order):
    run("python", "-c", f"import {', '.join(order)}, libraries; libraries.beside_others()")


@pytest.mark.parametrize("ids", [True, False], ids=["cell ids", "no ids"])
def test_jupyter(ids):
    run("python", "-c", f"import cells; cells.main({ids})")


def test_pytest_asyncio_and_xdist():
    assert "6 passed" in run("pytest", "-n2", "--asyncio-mode=auto", "suite.py")


def test_pyinstaller_with_layers():
    Path("frozen.py").write_text("import aspen, libraries\nlibraries.tour()\nfrom aspen import *\nprint('done')")
    run("pyinstaller", "frozen.py", *(f"--exclude-module={name}" for name in (*NATIVE, "freezegun")))
    assert run("dist/frozen/frozen") == "done\n"


def test_strict_mypy():
    assert "Success" in run("mypy", "--strict", "typed.py")


def test_strict_pyright(venv):
    assert "0 errors" in run("node", next(venv.glob("lib/*/site-packages/pyright/dist/index.js")), "typed.py")
