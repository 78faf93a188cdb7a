"""Installs the C tarball, and compiles programs with it."""

import functools
import os
from pathlib import Path

import pytest
from host_support import run
from native_support import unpacked, user_folder

HERE = Path(__file__).parent


@pytest.fixture(scope="session")
def prefix():
    with unpacked() as folder:
        yield folder


@pytest.fixture(scope="session")
def build(prefix):
    @functools.cache
    def compiled(source, *options, compiler="gcc", packages="aspen"):
        flags = run("pkg-config", "--cflags", "--libs", *packages.split(), PKG_CONFIG_PATH=prefix / "lib/pkgconfig")
        program = prefix / "bin" / os.urandom(8).hex()
        run(compiler, "-Wall", "-Wextra", "-Werror", "-pthread", HERE / source, *options, *flags.split(), "-o", program)
        return program

    return compiled


@pytest.fixture(autouse=True)
def working_folder(monkeypatch):
    with user_folder() as folder:
        monkeypatch.chdir(folder)
        yield
