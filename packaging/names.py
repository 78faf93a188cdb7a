"""Gives finished Python and npm packages another distribution name. The extra of NAME is NAME-simulation."""

import argparse
import json
import os
import re
import tempfile
from pathlib import Path

from common import VERSION, run, write_tarball


def pypi_name(text: str) -> str:
    if not re.fullmatch(r"[A-Za-z0-9]([\w.-]*[A-Za-z0-9])?", text, re.ASCII):
        raise argparse.ArgumentTypeError(f"{text!r} is not a name for PyPI; write it like aspen-mesh")
    return text


def npm_name(text: str) -> str:
    if not re.fullmatch(r"(@[a-z0-9][a-z0-9._-]*/)?[a-z0-9][a-z0-9._-]*", text):
        raise argparse.ArgumentTypeError(f"{text!r} is not a name for npm; write it like aspen-mesh or @team/aspen")
    return text


def python_stem(name: str) -> str:
    return re.sub(r"[-_.]+", "_", name).lower()


def npm_stem(name: str) -> str:
    return name.removeprefix("@").replace("/", "-")


def rename_in(tree: Path, files: str, before: str, name: str) -> None:
    """Replaces "aspen" where it follows the pattern `before`."""
    for file in tree.glob(files):
        file.write_text(re.sub(f"({before})aspen", rf"\g<1>{name}", file.read_text(), flags=re.MULTILINE))


def rename_wheel(file: Path, name: str, work: Path) -> None:
    run("wheel", "unpack", "--dest", work, file)
    file.unlink()
    [info] = work.glob("*/*.dist-info")
    rename_in(info, "METADATA", "^Name: |^Requires-Dist: ", name)
    rename_in(info.parent, "aspen/**/*.py", 'pip install "', name)
    info.rename(info.with_name(info.name.replace("aspen", python_stem(name), 1)))
    run("wheel", "pack", "--dest-dir", file.parent, info.parent)


def rename_sdist(file: Path, name: str, work: Path) -> None:
    run("tar", "xf", file, "-C", work)
    file.unlink()
    tree = (work / f"aspen-{VERSION}").rename(work / f"{python_stem(name)}-{VERSION}")
    rename_in(tree, "PKG-INFO", "^Name: ", name)
    rename_in(tree, "pyproject.toml", '^name = "', name)
    rename_in(tree, "bindings/python/aspen/**/*.py", 'pip install "', name)
    write_tarball(tree, file.with_name(f"{tree.name}.tar.gz"))


def rename_npm(file: Path, name: str, work: Path) -> None:
    run("tar", "xf", file, "-C", work)
    file.unlink()
    tree = work / "package"
    manifest = json.loads((tree / "package.json").read_text())
    manifest["name"] = manifest["name"].replace("aspen", name)
    del manifest["private"]
    for peers in (manifest.get("peerDependencies", {}), manifest.get("peerDependenciesMeta", {})):
        if "aspen" in peers:
            peers[name] = peers["aspen"]
    (tree / "package.json").write_text(json.dumps(manifest, indent=2) + "\n")
    rename_in(tree, "bindings/node/lib/simulated/*.js", "^const EXTRA = '", name)
    for simulator in tree.glob("libaspen_sim*"):  # the package is installed under its name, or under the alias aspen
        folders = (os.path.relpath(package, manifest["name"]) for package in (name, "aspen"))
        search = ":".join(f"$ORIGIN/{folder}/bindings/node/build/libraries" for folder in folders)
        run("patchelf", "--force-rpath", "--set-rpath", search, simulator)
    write_tarball(tree, file.with_name(file.name.replace("aspen", npm_stem(name), 1)))


def rename_all(folder: Path, pypi: str, npm: str) -> None:
    kinds = ("*.whl", rename_wheel, pypi), (f"aspen-{VERSION}.tar.gz", rename_sdist, pypi), ("*.tgz", rename_npm, npm)
    for pattern, rename, name in kinds:
        for file in sorted(folder.rglob(pattern)) if name != "aspen" else ():
            with tempfile.TemporaryDirectory() as work:
                rename(file, name, Path(work))
