"""Source trees of this checkout and of releases from git. Those in build/released use today's library."""

import contextlib
import fcntl
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

TODAY = Path(__file__).resolve().parents[2]
LIBRARIES = TODAY / "build/release/lib"
TREES = TODAY / "build/released"
COMMITS = {"0.2": "3eb62b6", "0.3": "13e3133", "0.4": "8ee8c50"}
LAYERS = ("ci", "deploy", "forge", "fuse", "offsite")  # that the programs of conflicts use
PROGRAM_SECONDS_MAX = 900
ENVIRONMENT = {name: value for name, value in os.environ.items() if name != "ASPEN_DEFAULTS"} | {
    "ASPEN_LIB_DIR": str(LIBRARIES),
    "GOFLAGS": "-buildvcs=false",
    "PATH": f"{os.environ['PATH']}:/usr/local/go/bin",
    "PYTHONDONTWRITEBYTECODE": "1",
}


def output_of(command: Sequence[str | Path], folder: Path, **variables: str) -> str:
    environment = ENVIRONMENT | variables
    done = subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, timeout=PROGRAM_SECONDS_MAX, check=False
    )
    if done.returncode != 0:
        raise RuntimeError(f"{command} failed in {folder}:\n{done.stdout[-2000:]}{done.stderr[-6000:]}")
    return done.stdout


@contextlib.contextmanager
def is_outdated(name: str, stamp: str) -> Iterator[bool]:
    """Whether the caller has to make what `name` stands for. Other processes wait meanwhile."""
    TREES.mkdir(parents=True, exist_ok=True)
    path = TREES / f"{name}.stamp"
    with path.open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield path.read_text() != stamp
        path.write_text(stamp)


def unpack(release: str, name: str, *borrowed: str) -> Path:
    """The release's files, with links to today's build and to today's `borrowed` folders."""
    tree = TREES / name
    with is_outdated(name, COMMITS[release]) as outdated:
        if outdated:
            shutil.rmtree(tree, ignore_errors=True)
            (tree / "build/demo").mkdir(parents=True)
            archive = subprocess.check_output(["git", "archive", COMMITS[release]], cwd=TODAY)
            subprocess.run(["tar", "-x"], cwd=tree, input=archive, check=True)
            for folder in ("build/release", "build/venv", "build/node_modules", *borrowed):
                shutil.rmtree(tree / folder, ignore_errors=True)
                (tree / folder).symlink_to(TODAY / folder)
    return tree


def with_own_bindings(release: str, *languages: str) -> Path:
    """Installs the packages of those languages with the release's own script. They contain a copy of the library."""
    tree = unpack(release, release)
    for language in {"python", "node"}.intersection(languages):
        with is_outdated(f"{release}-{language}", str((LIBRARIES / "libaspen.so").stat().st_mtime_ns)) as outdated:
            if outdated:
                install(tree, language)
    return tree


def install(tree: Path, language: str) -> None:
    script = f"import os, demo_support; demo_support.install_{language}(dict(os.environ))"
    output_of([sys.executable, "-c", script], tree / "scripts", ASPEN_LIB_DIR=str(tree / "build/release/lib"))


def as_released(release: str, language: str) -> Path:
    """The release with its own engine, from the cache of scripts/upgrade_test, and its package for that language."""
    build = [str(TODAY / "scripts/upgrade_test"), "--build-only", "--release", COMMITS[release]]
    tree = Path(subprocess.check_output(build, text=True).splitlines()[-1]).parents[3]
    with (tree / "build/demo.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (venv := tree / "build/demo/venv").exists():
            venv.parent.mkdir(exist_ok=True)
            venv.symlink_to(tree / "build/package")
        if language == "node" and not (tree / "build/demo/node/package-lock.json").exists():
            install(tree, language)
        layers = [name for name in LAYERS if not (tree / f"build/release/lib/aspen-{name}.so").exists()]
        if language == "shell" and layers:
            targets = [f"layer_{name}" for name in layers]
            subprocess.run(["cmake", "--build", "build/release", "--target", *targets], cwd=tree, check=True)
    return tree


def with_todays_bindings(release: str) -> Path:
    return unpack(release, f"{release}-today", "bindings", "capi", "build/demo")


def compile_program(tree: Path, language: str, folder: Path) -> list[str | Path]:
    """Prepares the program in `folder` for the binding of `tree`. Returns the command that runs it."""
    if language == "python":
        return [tree / "build/demo/venv/bin/python", folder / "main.py"]
    if language == "node":
        (folder / "node_modules").symlink_to(tree / "build/demo/node/node_modules")
        return ["node", folder / "main.js"]
    if language == "go":
        module = f'module probe\ngo 1.19\nrequire aspen v0.0.0\nreplace aspen => "{tree}/bindings/go"\n'
        (folder / "go.mod").write_text(module)
        output_of(["go", "build", "-o", "main", "."], folder)
    else:
        link = [f"-L{tree}/build/release/lib", f"-Wl,-rpath,{tree}/build/release/lib", "-laspen", "-pthread"]
        output_of(["clang++-19", "-std=c++20", f"-I{tree}/capi/include", "-o", "main", "main.cpp", *link], folder)
    return [folder / "main"]
