"""Paths, the version and the helpers that all package builders use."""

import os
import shlex
import subprocess
import sys
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
CROSS = os.environ.get("ASPEN_CROSS", "")  # "arm64", or empty for this machine's architecture
RELEASE = ROOT / "build" / CROSS / "release"
WORK = ROOT / "build" / CROSS / "packages"
SYSROOT = ROOT / "build" / CROSS / "sysroot" if CROSS else Path("/")  # has the libraries that are bundled
OUT = WORK / "dist"  # copied to dist/ once every package is complete
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
VERSION: str = PROJECT["version"]
SONAME = "libaspen.so.0"
# For dpkg-query, and for the build of the Node.js addon.
CROSS_TOOLS = {"DPKG_ADMINDIR": f"{SYSROOT}/var/lib/dpkg", "CXX": f"{ROOT}/packaging/clang++-arm64"} if CROSS else {}


def run(*command: str | Path, cwd: Path = ROOT) -> str:
    """Returns the command's output, or exits with it if the command fails."""
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    environment = {**os.environ, **CROSS_TOOLS, "PATH": path, "ASPEN_LIB_DIR": str(RELEASE / "lib")}
    done = subprocess.run(command, cwd=cwd, env=environment, capture_output=True, text=True, errors="replace")
    if done.returncode != 0:
        sys.exit(f"{done.stdout}{done.stderr}packages: failed: {shlex.join(map(str, command))}")
    return done.stdout.strip()


def write_tarball(tree: Path, name: str) -> None:
    run("tar", "--owner=0", "--group=0", "--sort=name", "-czf", OUT / name, "-C", tree.parent, tree.name)
