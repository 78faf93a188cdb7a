"""Code that was compiled with the aspen.hpp of an earlier release works in one process with today's."""

import functools
import re
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
from release_trees import COMMITS, LIBRARIES, TODAY, output_of

COMPILERS = ("g++", "clang++-19")
LINK = [f"-L{LIBRARIES}", f"-Wl,-rpath,{LIBRARIES}", "-laspen", "-pthread"]
MAIN = """
int run_old(const char*, const char*), run_today(const char*, const char*);
int main(int argc, char** argv) {
#ifdef PLUGIN
  return run_today("a", argv[1]);
#else
  return run_old("a", 0) || run_today("b", 0) || run_old("c", 0);
#endif
}
"""
Compile = Callable[[str, str], Path]


@pytest.fixture(scope="module")
def compiled(tmp_path_factory: pytest.TempPathFactory) -> Compile:
    @functools.cache
    def compile_library(release: str, compiler: str) -> Path:
        folder = tmp_path_factory.mktemp("library")
        names = ["-DRUN=run_today", "-Daspen_plugin_entry=unused_entry", f"-I{TODAY}/capi/include"]
        if release != "today":
            archive = subprocess.check_output(["git", "archive", COMMITS[release], "capi/include"], cwd=TODAY)
            subprocess.run(["tar", "-x"], cwd=folder, input=archive, check=True)
            names = ["-DRUN=run_old", "-Icapi/include"]
        source = Path(__file__).parent / "cpp/library.cpp"
        output_of([compiler, "-std=c++20", "-fPIC", *names, "-c", source, "-o", "library.o"], folder)
        return folder / "library.o"

    return compile_library


def inline_symbols(library: Path) -> set[str]:
    """Those of aspen's namespace, of which the linker keeps one copy."""
    return set(re.findall(r" [WVu] (\S*5aspen\S*)", output_of(["nm", library], TODAY)))


@pytest.mark.long
@pytest.mark.parametrize("todays_compiler", COMPILERS)
@pytest.mark.parametrize("old_compiler", COMPILERS)
@pytest.mark.parametrize("release", COMMITS)
def test_a_library_of_a_release_works_beside_todays(
    release: str, old_compiler: str, todays_compiler: str, compiled: Compile, tmp_path: Path
) -> None:
    old, today = compiled(release, old_compiler), compiled("today", todays_compiler)
    assert inline_symbols(today)
    assert not inline_symbols(old) & inline_symbols(today)
    (tmp_path / "main.c").write_text(MAIN)
    output_of(["cc", "-c", "main.c"], tmp_path)
    output_of(["cc", "-c", "main.c", "-DPLUGIN", "-o", "host.o"], tmp_path)
    shared_old, shared_today = tmp_path / "aspen-probe.so", tmp_path / "libtoday.so"
    for source, shared in (old, shared_old), (today, shared_today):
        output_of(["g++", "-shared", source, "-o", shared, *LINK], tmp_path)
    for index, parts in enumerate(
        (
            ["main.o", old, today],
            ["main.o", today, old],
            ["main.o", today, shared_old],
            ["main.o", old, shared_today],
            ["host.o", today, "-rdynamic"],
        )
    ):
        output_of(["g++", *parts, "-o", "main", *LINK], tmp_path)
        (folder := tmp_path / f"run{index}").mkdir()
        output_of([tmp_path / "main", shared_old], folder)
