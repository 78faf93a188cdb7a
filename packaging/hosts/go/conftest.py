"""Installs the C tarball, and vendors the Go package into a copy of programs/."""

import functools
import os
import shutil
from pathlib import Path

import pytest
from host_support import HOSTS, package, run
from native_support import unpacked


@pytest.fixture(scope="session")
def prefix(tmp_path_factory):
    """Its bin/ has the programs `shipped` and `programs.test`."""
    work = tmp_path_factory.mktemp("go")
    module = shutil.copytree(Path(__file__).with_name("programs"), work / "programs")
    run("tar", "xf", package("aspen-*-go.tar.gz"), "--one-top-level=aspen", "--strip-components=1", cwd=work)
    with unpacked() as folder:
        go = functools.partial(
            run,
            "go",
            cwd=module,
            timeout=900,
            PATH=f"{os.environ['PATH']}:/usr/local/go/bin",
            PKG_CONFIG_PATH=folder / "lib/pkgconfig",
            GOMODCACHE=HOSTS / "go",
            GOPROXY="off",
            GOFLAGS="-buildvcs=false",
        )
        go("mod", "edit", "-replace=aspen=../aspen")
        go("mod", "vendor")
        shutil.rmtree(work / "aspen")
        go("build", "-ldflags=-r $ORIGIN/../lib", "-o", f"{folder}/bin/", "./shipped")
        go("test", "-c", "-vet=off", "-o", folder / "bin/programs.test")
        yield folder
