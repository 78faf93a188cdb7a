"""Installing from source, on this machine. The tests share one engine build through scripts/build-engine's cache."""

import sys
import tomllib

import pytest
from conftest import ROOT

PIP = f"{sys.executable} -m venv --without-pip venv; {sys.executable} -m pip --python venv install --no-cache-dir"
NPM = "echo {} >package.json; npm install --no-audit --no-fund --no-update-notifier"
GIT_URL = '"git+file://$REPOSITORY"'
SDIST = "dist/aspen-{version}.tar.gz".format(**tomllib.loads((ROOT / "pyproject.toml").read_text())["project"])


@pytest.mark.parametrize("source", [GIT_URL, f'"$ROOT/{SDIST}"'], ids=["git", "sdist"])
def test_pip(on_host, source):
    on_host(f"""
        {PIP} {source}
        tour venv/bin/python programs/tour.py
        serve venv/bin/aspen
    """)


@pytest.mark.parametrize("source", [GIT_URL, '"$REPOSITORY"'], ids=["git", "path"])
def test_npm(on_host, source):
    on_host(f"""
        {NPM} {source}
        tour node programs/tour.mjs
        serve node_modules/.bin/aspen
    """)


@pytest.mark.parametrize("install", [PIP, NPM], ids=["pip", "npm"])
def test_missing_libraries_are_named(on_host, install):
    on_host(f"""
        export PKG_CONFIG_LIBDIR=/nonexistent PKG_CONFIG_PATH=
        if {install} "$REPOSITORY" &>output; then exit 1; fi
        cat output
        grep 'sudo apt-get install .*libgnutls28-dev.* libsodium-dev' output
    """)


def test_missing_tools_are_named(in_root):
    in_root("base", f"""
        tar xf /{SDIST} --strip-components=1
        if scripts/build-engine engine 2>output; then exit 1; fi
        grep 'sudo apt-get install clang-19 .*librocksdb-dev.* lld-19' output
        grep 'needs CMake 4.4 or newer' output
    """)


def test_make_install(on_host):
    on_host("""
        make -C "$ROOT" install DESTDIR="$PWD/stage" PREFIX=/opt/aspen
        export PKG_CONFIG_PATH=$PWD/stage/opt/aspen/lib/pkgconfig
        cc "$ROOT/examples/c/call.c" $(pkg-config --cflags --libs aspen) -o call
        serve stage/opt/aspen/bin/aspen ./call
    """)
