"""Packages the engine in build/release for Python, Node.js, C and Go, into dist/. Run it with `make packages`."""

import argparse
import os
import shutil
import sys

import c_package
import go_package
import node_package
import python_package
from common import CROSS, OUT, ROOT, WORK


def interpreter(name: str) -> str:
    if path := shutil.which(name):
        return path
    raise argparse.ArgumentTypeError(f"{name!r} is not installed")


def say(text: str) -> None:
    print(f"packages: {text}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--go-module", type=go_package.module_path, default="example.com/aspen", help="import path")
    parser.add_argument("--python", type=interpreter, nargs="+", default=[sys.executable], help="one wheel for each")
    options = parser.parse_args()
    if not shutil.which("dpkg-query"):
        sys.exit("packages: run this on Debian or Ubuntu; the bundled libraries' licences come from dpkg")
    os.umask(0o022)
    shutil.rmtree(WORK, ignore_errors=True)
    OUT.mkdir(parents=True)

    for number, python in enumerate(options.python):
        say(f"Python ({python})")
        bundle = python_package.write_wheel(python, WORK / f"python{number}")
    python_package.write_sdist()
    say("Node.js")
    node_package.write(bundle, WORK / "node")
    say("C and C++")
    c_package.write(bundle, WORK / "c")
    say(f"Go ({options.go_module})")
    go_package.write(options.go_module, WORK / "go")

    dist = ROOT / "dist" / CROSS
    for outdated in dist.glob("aspen[-_]*"):
        if outdated.is_file():
            outdated.unlink()
    shutil.copytree(OUT, dist, dirs_exist_ok=True)
    for file in sorted([*OUT.glob("aspen*"), *OUT.rglob("*.zip")]):
        say(f"{file.stat().st_size / 1e6:5.1f} MB  {dist.relative_to(ROOT) / file.relative_to(OUT)}")


if __name__ == "__main__":
    main()
