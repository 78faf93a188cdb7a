"""Prepares programs that use gRPC's stubs, for the tests and the benchmarks. Needs the packages in build/demo."""

import functools
import os
import shutil
from pathlib import Path

from running.demo_support import ROOT, WORK, checked

PYTHON = f"{WORK}/venv/bin/python"
GENERATED = Path(WORK, "grpc")
ENVIRONMENT = {"PYTHONPATH": str(GENERATED), "PYTHONDONTWRITEBYTECODE": "1"}


def generate_python(*inputs: str) -> None:
    GENERATED.mkdir(exist_ok=True)
    outputs = [f"--python_out={GENERATED}", f"--grpc_python_out={GENERATED}"]
    checked([PYTHON, "-m", "grpc_tools.protoc", *outputs, *inputs], "protoc")


@functools.cache
def prepare_example() -> None:
    """Generates the Python stubs of examples/grpc, and copies its Node files to where they find the package."""
    generate_python(f"-I{ROOT}/examples/grpc", "stock.proto")
    shutil.copytree(f"{ROOT}/examples/grpc/node", f"{WORK}/node/examples/grpc/node", dirs_exist_ok=True)


@functools.cache
def command(path: str) -> tuple[str, ...]:
    """What runs a Python file, a Node file or a Go folder of the repository, in ENVIRONMENT."""
    prepare_example()
    if path.endswith(".py"):
        return PYTHON, f"{ROOT}/{path}"
    if path.endswith(".mjs"):
        copy = Path(WORK, "node", path)
        copy.parent.mkdir(parents=True, exist_ok=True)
        return "node", str(shutil.copy(f"{ROOT}/{path}", copy))
    program = f"{GENERATED}/{path.replace('/', '-')}"
    environment = os.environ | {"PATH": f"{os.environ['PATH']}:/usr/local/go/bin"}
    checked(["go", "build", "-buildvcs=false", "-o", program, "."], "go build", cwd=f"{ROOT}/{path}", env=environment)
    return (program,)
