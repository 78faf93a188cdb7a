"""Packages the engine for Python, Node.js, C and Go, into dist/. Run it with `make packages`."""

import argparse
import os
import shutil
import sys
from pathlib import Path

import c_package
import go_package
import names
import node_package
import python_package
from common import CROSS, MANYLINUX, OUT, PLATFORM, PYTHON_VERSIONS, ROOT, WORK, conda_interpreter


def interpreter(name: str) -> str:
    if path := shutil.which(name):
        return path
    raise argparse.ArgumentTypeError(f"{name!r} is not installed")


def default_pythons() -> list[str]:
    return [str(conda_interpreter("python", version)) for version in PYTHON_VERSIONS] if MANYLINUX else [sys.executable]


def say(text: str) -> None:
    print(f"packages: {text}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--go-module", type=go_package.module_path, default="example.com/aspen", help="import path")
    parser.add_argument("--python", type=interpreter, nargs="+", help="the interpreters that the wheel supports")
    parser.add_argument("--pypi-name", type=names.pypi_name, default="aspen", help="name of the Python distribution")
    parser.add_argument("--npm-name", type=names.npm_name, default="aspen", help="name of the npm package")
    options = parser.parse_args()
    if not shutil.which("dpkg-query"):
        sys.exit("packages: run this on Debian or Ubuntu; the bundled libraries' licences come from dpkg")
    os.umask(0o022)
    shutil.rmtree(WORK, ignore_errors=True)
    OUT.mkdir(parents=True)

    say("Python")
    bundle = python_package.write_wheel(options.python or default_pythons(), WORK / "python")
    python_package.write_sdist()
    say("Node.js")
    node_package.write(bundle, WORK / "node")
    say("C and C++")
    c_package.write(bundle, WORK / "c")
    say(f"Go ({options.go_module})")
    go_package.write(options.go_module, WORK / "go")
    names.rename_all(OUT, options.pypi_name, options.npm_name)

    dist = ROOT / "dist" / CROSS
    for stem in "aspen", names.python_stem(options.pypi_name), names.npm_stem(options.npm_name):
        for outdated in filter(Path.is_file, [*dist.glob(f"{stem}[-_]*"), *dist.glob(f"simulation/{stem}[-_]*")]):
            outdated.unlink()
    shutil.copytree(OUT, dist, dirs_exist_ok=True)
    for file in sorted([*OUT.glob("*.*"), *OUT.rglob("*.zip")]):
        say(f"{file.stat().st_size / 1e6:5.1f} MB  {dist.relative_to(ROOT) / file.relative_to(OUT)}")
    if not PLATFORM:
        say("these need this machine's glibc or a newer one; for glibc 2.28, build on x86-64 Debian 12 with micromamba")


if __name__ == "__main__":
    main()
