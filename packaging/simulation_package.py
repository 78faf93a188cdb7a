"""The simulation library is as large as the engine, so each package has it as an extra, in dist/simulation."""

import json
import shutil
from pathlib import Path

from common import OUT, ROOT, VERSION, run, write_tarball

EXTRAS = OUT / "simulation"
SUMMARY = "The simulation library of aspen, for tests"


def move(tree: Path, extra: Path, *patterns: str) -> None:
    EXTRAS.mkdir(exist_ok=True)
    for file in [file for pattern in patterns for file in tree.glob(pattern)]:
        target = extra / file.relative_to(tree)
        target.parent.mkdir(parents=True, exist_ok=True)
        file.rename(target)


def split_wheel(tree: Path) -> None:
    """The extra installs into the package's folder. It does not require `aspen`, which on PyPI is another project."""
    extra = tree.with_name("extra")
    move(tree, extra, "aspen/libaspen_sim*")
    own, info = tree / f"aspen-{VERSION}.dist-info", extra / f"aspen_simulation-{VERSION}.dist-info"
    shutil.copytree(own / "licenses", info / "licenses")
    shutil.copy(own / "WHEEL", info)
    fields = f"Name: aspen-simulation\nVersion: {VERSION}\nSummary: {SUMMARY}\nRequires-Dist: pytest>=7\n"
    (info / "METADATA").write_text(f"Metadata-Version: 2.1\n{fields}")
    provides = "Provides-Extra: simulation\n"
    needs = f'Requires-Dist: aspen-simulation=={VERSION}; extra == "simulation"\n'
    (own / "METADATA").write_text((own / "METADATA").read_text().replace(provides, provides + needs))
    run("wheel", "pack", "--dest-dir", EXTRAS, extra)


def split_npm(tree: Path, cpu: str) -> None:
    """The extra is installed beside the package, whose libraries it uses."""
    extra = tree.parent / "extra/package"
    move(tree / "bindings/node/build", extra, "libaspen_sim*", "simulation.node")
    libraries = "$ORIGIN/../aspen/bindings/node/build/libraries"
    run("patchelf", "--force-rpath", "--set-rpath", libraries, extra / "libaspen_sim.so.0")
    shutil.copy(ROOT / "LICENSE", extra)
    shutil.copytree(tree / "licenses", extra / "licenses")
    manifest = {"name": "aspen-simulation", "version": VERSION, "description": SUMMARY, "license": "Apache-2.0"}
    platform = {"private": True, "main": "simulation.node", "os": ["linux"], "cpu": [cpu], "libc": ["glibc"]}
    # pnpm puts only a peer beside the extra. It is optional, or npm would fetch another project of that name.
    peer = {"peerDependencies": {"aspen": "*"}, "peerDependenciesMeta": {"aspen": {"optional": True}}}
    (extra / "package.json").write_text(json.dumps({**manifest, **platform, **peer}, indent=2) + "\n")
    write_tarball(extra, f"simulation/aspen-simulation-{VERSION}-linux-{cpu}.tgz")


def split_c(tree: Path) -> None:
    """The extra is unpacked over the tarball's directory, or over /usr."""
    extra = tree.parent / "extra" / tree.name
    move(tree, extra, "lib/libaspen_sim*", "lib/pkgconfig/aspen-sim.pc", "lib/cmake/aspen/aspenConfig-sim.cmake")
    write_tarball(extra, f"simulation/{tree.name.replace('aspen', 'aspen-simulation')}.tar.gz")
