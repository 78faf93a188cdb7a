"""The packages in dist/ with glibc 2.28, the libstdc++ of GCC 7, and the system calls of Linux 4.18."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
from common import PYTHON_VERSIONS, conda_interpreter
from conftest import HERE, PRELUDE, ROOT, run

Shell = Callable[[str], None]
DIST = ROOT / "dist"
OLD_LIBRARIES = ROOT / "build/manylinux/sysroot/lib64"
VERSIONS_MAX = {"GLIBC": (2, 28), "GLIBCXX": (3, 4, 24), "CXXABI": (1, 3, 11), "GCC": (7, 0, 0)}
# They start programs, or use a library that is rebuilt for the packages.
SUITES = (
    "tools/tests/stored_data_test.py",
    "tools/tests/worker_cli_test.py",
    "layers/support/processes_test.py",
    "layers/ci/tests/pipelines_test.py",
    "layers/fuse/tests/key_view_test.py",
    "layers/offsite/tests/s3_test.py",
    "layers/secrets/tests/command_test.py",
    "layers/sql/tests/sql_test.py",
)


@pytest.fixture(scope="session")
def tree(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The C tarball, with the program old_kernel."""
    folder = tmp_path_factory.mktemp("tarball")
    run(["tar", "xf", *DIST.glob("aspen-*-linux-x86_64.tar.gz"), "-C", folder, "--strip-components=1"])
    run([ROOT / "packaging/manylinux/clang", HERE / "programs/old_kernel.c", "-o", folder / "bin/old_kernel"])
    return folder


@pytest.fixture
def shell(tree: Path, tmp_path: Path) -> Shell:
    """Runs a script in which `old PROGRAM...` has no /usr, no /lib and no network, and the old libraries in /lib64."""
    shutil.copytree(HERE / "programs", tmp_path / "programs")
    old: list[str | Path] = ["bwrap", "--unshare-net", "--unshare-pid", "--die-with-parent"]
    old += ["--proc", "/proc", "--dev", "/dev", "--dir", "/tmp", "--ro-bind", OLD_LIBRARIES, "/lib64"]
    for folder in tmp_path, tree, DIST, ROOT / "build/versions":
        old += ["--bind-try", folder, folder]
    old += ["--setenv", "LD_BIND_NOW", "1", "--setenv", "HOME", tmp_path]
    start = f'old() {{ {shlex.join(map(str, old))} --setenv LD_PRELOAD "${{PRELOAD-}}" old_kernel "$@"; }}\n{PRELUDE}'
    variables = {"ROOT": str(ROOT), "DIST": str(DIST), "TREE": str(tree), "PATH": f"{tree}/bin:{os.environ['PATH']}"}
    return lambda script: run(["bash", "-c", start + script], cwd=tmp_path, env=os.environ | variables, timeout=1800)


def test_auditwheel() -> None:
    [wheel] = DIST.glob("*.whl")
    said = subprocess.check_output([sys.executable, "-m", "auditwheel", "show", wheel], text=True)
    assert 'following platform tag: "manylinux_2_28_x86_64"' in " ".join(said.split()), said


def test_no_binary_needs_newer_symbols_or_searches_the_build_tree(tmp_path: Path) -> None:
    for package in [*DIST.glob("*-*linux*"), *DIST.glob("simulation/*")]:
        shutil.unpack_archive(package, tmp_path / package.name, "zip" if package.suffix == ".whl" else "gztar")
    binaries = [file for file in tmp_path.rglob("*") if file.is_file() and file.read_bytes().startswith(b"\x7fELF")]
    assert len(binaries) > 100
    for binary in binaries:
        headers = subprocess.check_output(["objdump", "--private-headers", binary], text=True)
        for name, version in re.findall(rf" ({'|'.join(VERSIONS_MAX)})_([\d.]+)", headers):
            assert tuple(map(int, version.split("."))) <= VERSIONS_MAX[name], binary
        assert not re.search(r"R(UN)?PATH.*[ :]/", headers), binary


@pytest.mark.parametrize("version", PYTHON_VERSIONS)
def test_the_readmes_program(shell: Shell, tmp_path: Path, version: str) -> None:
    (tmp_path / "readme.py").write_text((ROOT / "README.md").read_text().split("```python")[1].split("```")[0])
    python = conda_interpreter("python", version)
    shell(f"""
        old {python} -c 'import os; assert os.confstr("CS_GNU_LIBC_VERSION") == "glibc 2.28"'
        old {python} -m pip install --no-index --no-deps --no-compile --target . "$DIST"/{{,simulation/}}*.whl
        PRELOAD=/lib64/libgcc_s.so.1:/lib64/libstdc++.so.6  # not those of conda-forge
        test "$(old {python} readme.py)" = 6
        simulate='import aspen.simulation as s; s.run(s.Simulation.connect, seeds=1)'
        ASPEN_SIMULATION=1 old {python} -c "$simulate"
    """)


@pytest.mark.parametrize("version", ["18.18", "26"])
def test_npm_tarball(shell: Shell, version: str) -> None:
    """Node.js from conda-forge brings its own libstdc++."""
    node = conda_interpreter("node", version)
    shell(f"""
        npm install --prefix . --offline --no-audit --no-update-notifier "$DIST"/{{,simulation/}}*.tgz
        tour old {node} programs/tour.mjs
        old {node} -e "require('aspen/simulation').simulate('connect', (world) => world.connect(), {{ seeds: 1 }})"
    """)


def test_c_tarball(shell: Shell) -> None:
    shell("""
        PKG_CONFIG_PATH=$TREE/lib/pkgconfig pkg-config --cflags --libs aspen |
          xargs "$ROOT/packaging/manylinux/clang" "$ROOT/examples/c/call.c"
        test "$(old ./a.out data)" = 'hello, world'
        old "$TREE/bin/aspen" help >help  # loads every layer
        if grep 'cannot be used' help; then exit 1; fi
        for layer in "$ROOT"/layers/*/CMakeLists.txt; do
          grep -q EXAMPLE "$layer" || ls "$TREE/lib/aspen-$(basename "${layer%/*}").so"
        done
    """)


def test_the_dht_uses_the_systems_libtorrent_or_names_it(shell: Shell) -> None:
    python = conda_interpreter("python", PYTHON_VERSIONS[0])
    shell(f"""
        {python} -m zipfile --extract "$DIST"/*.whl .
        program='import aspen; aspen.found("data", listen="127.0.0.1:0", dht_bootstrap=["127.0.0.1:6881"]).close()'
        bwrap --unshare-net --dev-bind / / {python} -c "$program"
        if old {python} -c "$program" 2>errors; then exit 1; fi
        grep 'the DHT needs libtorrent' errors
    """)


@pytest.mark.parametrize("suite", SUITES)
def test_a_suite_with_old_system_calls(shell: Shell, suite: str) -> None:
    shell(f"""
        export PYTHONPATH=$ROOT/tools/tests:$ROOT/layers/support
        KEEP_OPENAT2=1 old_kernel {sys.executable} -B "$ROOT/{suite}" "$TREE/bin/aspen" 2>&1 | tee output
        grep '^Ran [1-9]' output
    """)


def test_wasi_files_with_old_system_calls(shell: Shell) -> None:
    shell("""
        clang-19 --target=wasm32-wasi programs/touch.c -o touch.wasm
        mkdir granted
        touch granted/file private
        ln -s file granted/inside
        ln -s ../private granted/outside
        export ASPEN_WASMTIME=$ROOT/build/venv/lib/libwasmtime.so
        guest() { aspen wasm run touch.wasm --timeout 5m --dir /files:rw --arg "/files/$1" </dev/null; }
        guests() (
          old_kernel aspen wasm host --cache cache --dir "/files=$PWD/granted:rw" &
          trap "kill $!; wait" EXIT
          guest inside
          if guest outside; then exit 1; fi
        )
        serve aspen guests
        test "$(stat -c %Y granted/file)" = 1000
        test "$(stat -c %Y private)" != 1000
    """)
