"""Paths, the version and the helpers that all package builders use."""

import os
import shlex
import subprocess
import sys
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PLATFORM = os.environ.get("ASPEN_PLATFORM", "")  # "manylinux", "arm64", or empty for this machine's own libraries
CROSS = "arm64" if PLATFORM == "arm64" else ""
MANYLINUX = PLATFORM == "manylinux"
RELEASE = ROOT / "build" / (PLATFORM or "system") / "release"
WORK = RELEASE.parent / "packages"
SYSROOT = ROOT / "build" / PLATFORM / "sysroot" if PLATFORM else Path("/")  # has the libraries that are bundled
OUT = WORK / "dist"  # copied to dist/ once every package is complete
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
VERSION: str = PROJECT["version"]
SONAME = "libaspen.so.0"
PYTHON_VERSIONS = ("3.11", "3.12", "3.13", "3.14", "3.15")
SYSROOT_CXX = ROOT / "packaging" / ("clang++-arm64" if CROSS else "manylinux/clang++")
# For dpkg-query, and for the build of the Node.js addon.
SYSROOT_TOOLS = {"DPKG_ADMINDIR": f"{SYSROOT}/var/lib/dpkg", "CXX": str(SYSROOT_CXX)} if PLATFORM else {}


def run(*command: str | Path, cwd: Path = ROOT) -> str:
    """Returns the command's output, or exits with it if the command fails."""
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    environment = {**os.environ, **SYSROOT_TOOLS, "PATH": path, "ASPEN_LIB_DIR": str(RELEASE / "lib")}
    done = subprocess.run(command, cwd=cwd, env=environment, capture_output=True, text=True, errors="replace")
    if done.returncode != 0:
        sys.exit(f"{done.stdout}{done.stderr}packages: failed: {shlex.join(map(str, command))}")
    return done.stdout.strip()


def conda_interpreter(language: str, version: str) -> Path:
    """Installs "python" or "node" from conda-forge, once. scripts/test_version uses the same folders."""
    program = ROOT / f"build/versions/{language}-{version}/interpreter/bin/{language}"
    if not program.exists():
        package = f"{language.replace('node', 'nodejs')}={version}"
        run("micromamba", "create", "-y", "-p", program.parent.parent, "-c", "conda-forge", package)
    return program


def write_tarball(tree: Path, name: str | Path) -> None:
    run("tar", "--owner=0", "--group=0", "--sort=name", "-czf", OUT / name, "-C", tree.parent, tree.name)
