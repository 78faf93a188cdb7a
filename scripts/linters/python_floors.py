"""Checks that the folders of the Python package import only those on lower floors. scripts/tidy runs it.

An import under `if TYPE_CHECKING` does not count, because it never runs.
"""

import ast
from collections.abc import Iterator
from pathlib import PurePosixPath

PACKAGE = PurePosixPath("bindings/python/aspen")
# The lowest first.
FLOORS = """
    _payload
    _base
    _tracing _collections _coord _groups _monitor
    _channels _queue _rpc
    _actors _blobs _bus _plugins
    _jobs
    _daemons _wasm
    _admin _event_log _mesh _scope
    _kv
    _stores
    _node
    _app
    _pyinstaller _simulation grpc
"""
FLOOR_OF = {folder: floor for floor, line in enumerate(FLOORS.splitlines()) for folder in line.split()}


def running_imports(node: ast.AST) -> Iterator[ast.ImportFrom]:
    if isinstance(node, ast.ImportFrom):
        yield node
    is_typing = isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING"
    for child in node.orelse if isinstance(node, ast.If) and is_typing else ast.iter_child_nodes(node):
        yield from running_imports(child)


def violations(path: str, text: str) -> Iterator[str]:
    """Requires: `path` is a Python file of the package."""
    *folders, _ = PurePosixPath(path).relative_to(PACKAGE).parts
    if not folders:
        return
    if folders[0] not in FLOOR_OF:
        yield f"{path}:1: its folder is not in the table of scripts/linters/python_floors.py"
        return
    for found in running_imports(ast.parse(text)):
        if found.level != len(folders) + 1:
            continue
        for other in [found.module.partition(".")[0]] if found.module else [alias.name for alias in found.names]:
            if other != folders[0] and FLOOR_OF.get(other, 0) >= FLOOR_OF[folders[0]]:
                yield f"{path}:{found.lineno}: {folders[0]} imports {other}, which is not on a lower floor"
