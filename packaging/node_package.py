"""The npm tarball: the prebuilt addon, with no dependencies and no install script."""

import json
import shutil
from pathlib import Path

import sbom
import simulation_package
from bundle import Bundle
from common import CROSS, ROOT, SONAME, VERSION, run, write_tarball


def build_addon(project: Path) -> Path:
    """Builds the source package in a new project, and returns that project's node_modules."""
    project.mkdir(parents=True)
    (project / "package.json").write_text("{}")
    source = run("npm", "pack", "--silent", "--pack-destination", project)
    run("npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", project / source, cwd=project)
    run("node", project / "node_modules/aspen/bindings/node/build.js")
    return project / "node_modules"


def write(bundle: Bundle, work: Path) -> None:
    modules = build_addon(work / "project")
    tree = work / "package"
    binding = tree / "bindings/node"
    shutil.copytree(modules / "aspen/bindings/node", binding, ignore=shutil.ignore_patterns("src", "build.js"))
    shutil.move(binding / "README.md", tree)
    shutil.copy(ROOT / "LICENSE", tree)
    bundle.copy_binaries(binding / "build" / SONAME, binding / "build/aspen", binding / "build/libraries")

    manifest = json.loads((ROOT / "package.json").read_text())
    headers = {name: json.loads((modules / name / "package.json").read_text()) for name in manifest["dependencies"]}
    components = [sbom.component("npm", name, header["version"]) for name, header in headers.items()]
    bundle.copy_licences(tree / "licenses", *components)
    for name in headers:  # they are compiled into the addon
        shutil.copy(next((modules / name).glob("LICENSE*")), tree / "licenses" / name)
    for key in ("files", "scripts", "dependencies", "devDependencies"):
        del manifest[key]
    cpu = CROSS or run("node", "--print", "process.arch")
    manifest.update(cpu=[cpu], libc=["glibc"])
    (tree / "package.json").write_text(json.dumps(manifest, indent=2) + "\n")
    simulation_package.split_npm(tree, cpu)
    write_tarball(tree, f"aspen-{VERSION}-linux-{cpu}.tgz")
