"""The releases of Wasmtime that aspen supports. `scripts/setup --long` puts them into build/wasmtime."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from running.demo_support import ROOT

pytestmark = pytest.mark.long
HERE, RELEASES = Path(__file__).parent, Path(ROOT, "build/wasmtime")


@pytest.mark.parametrize("version", [48, 51])
def test_the_declared_api_is_that_of_the_headers(version):
    flags = ["-xc++", "-std=c++23", "-fsyntax-only", f"-I{ROOT}", f"-isystem{RELEASES}/{version}/include"]
    subprocess.run(["clang++-19", *flags, HERE / "wasmtime_api.inc"], check=True)


def test_guests_run_on_the_long_term_release():
    (library,) = RELEASES.glob("48/wasmtime/*/_libwasmtime.so")
    tests = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "test_wasm.py", "test_wasi.py"]
    subprocess.run(tests, cwd=HERE, env={**os.environ, "ASPEN_WASMTIME": str(library)}, check=True)
