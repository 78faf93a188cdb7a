"""The Go module, which carries aspen.h and links with pkg-config: as a module proxy, and as a tarball for `replace`."""

import argparse
import json
import re
import shutil
import zipfile
from pathlib import Path

from common import OUT, ROOT, VERSION, write_tarball

LINK = 'package aspen\n\n// #cgo !aspensim pkg-config: aspen\n// #cgo aspensim pkg-config: aspen-sim\nimport "C"\n'


def module_path(text: str) -> str:
    if not re.fullmatch(r"[a-z0-9][a-z0-9-]*(\.[a-z0-9-]+)+(/[\w~-]+(\.[\w~-]+)*)*", text, re.ASCII):
        raise argparse.ArgumentTypeError(f"{text!r} is not a Go module path; write it like example.com/team/aspen")
    if re.search(r"/v[\d.]+$", text):
        raise argparse.ArgumentTypeError(f"{text!r} ends in a major version; remove it")
    return text


def renamed(file: Path, root: str) -> bytes:
    """The file, with `root` as the path of the module "aspen"."""
    text = file.read_bytes()
    if file.name == "go.mod":
        text = text.replace(b"\nreplace aspen => ../\n", b"").replace(b"module aspen", f"module {root}".encode())
        return text.replace(b"\taspen v0.0.0", f"\t{root} v{VERSION}".encode())
    return text.replace(b'\n\t"aspen"\n', f'\n\taspen "{root}"\n'.encode())


def write_proxy(tree: Path, root: str, suffix: str = "") -> None:
    module = root + suffix
    folder = OUT / "go" / re.sub("[A-Z]", lambda capital: "!" + capital[0].lower(), module) / "@v"
    folder.mkdir(parents=True)
    version = f"v{VERSION}"
    (folder / "list").write_text(version + "\n")
    (folder / f"{version}.info").write_text(json.dumps({"Version": version}) + "\n")
    (folder / f"{version}.mod").write_bytes(renamed(tree / "go.mod", root))
    with zipfile.ZipFile(folder / f"{version}.zip", "w", zipfile.ZIP_DEFLATED) as archive:
        for file in sorted(filter(Path.is_file, tree.iterdir())):
            archive.writestr(f"{module}@{version}/{file.name}", renamed(file, root))


def write(module: str, work: Path) -> None:
    tree = work / f"aspen-{VERSION}-go"
    tests = shutil.ignore_patterns("*_test.go", "test.sh", "testdata", "simulationtest", ".*")
    shutil.copytree(ROOT / "bindings/go", tree, ignore=tests)
    for file in ("capi/include/aspen.h", "capi/include/aspen_sim.h", "LICENSE"):
        shutil.copy(ROOT / file, tree)
    (tree / "link.go").write_text(LINK)
    write_tarball(tree, f"{tree.name}.tar.gz")
    write_proxy(tree, module)
    for optional in "otel", "grpc":
        write_proxy(tree / optional, module, f"/{optional}")
