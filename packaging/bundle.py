"""The engine with the libraries it needs, and their licences.

auditwheel chooses the libraries and gives them unique sonames, so that they cannot be mistaken for a program's own
GnuTLS. The Node.js and C packages reuse its result.
"""

import os
import re
import shutil
import sys
from pathlib import Path

import sbom
from common import MANYLINUX, PLATFORM, RELEASE, ROOT, SONAME, SYSROOT, run

SIMULATOR = "libaspen_sim.so.0"
HEADER_ONLY_PACKAGES = {"libboost-dev", "libcli11-dev", "nlohmann-json3-dev"}
NOTICE = """\
aspen.cdx.json lists all that aspen includes. The libraries that it gives a download address for are linked statically,
and their licences are in the folders of their names. cmake/ngtcp2.patch in aspen's sources has the changes to ngtcp2.

The libraries below come from Debian. Each one's licence is in the file named after its Debian package; the texts that
those files refer to are in common-licenses/. The shared libraries have changed sonames and search paths, and you may
replace them with compatible builds. They are Debian's builds, or are made from Debian's packages by the script
packaging/manylinux/libraries in aspen's sources. These commands download their source code:

"""


class Bundle:
    """Reads an unpacked wheel that auditwheel has repaired."""

    def __init__(self, wheel: Path) -> None:
        self.engine = wheel / "aspen" / SONAME
        self.command = wheel / "aspen/aspen"
        self.layers = sorted(wheel.glob("aspen/aspen-*.so"))
        self.libraries = wheel / "aspen.libs"
        self.packages = sorted(self._debian_packages() | HEADER_ONLY_PACKAGES)

    def _debian_packages(self) -> set[str]:
        bundled = {re.sub(r"-[0-9a-f]{8}(?=\.)", "", path.name) for path in self.libraries.iterdir()}
        if PLATFORM:  # ldd would find this machine's libraries
            loaded = {"/" / path.relative_to(SYSROOT) for path in SYSROOT.glob("**/lib/*-linux-gnu/*.so*")}
        else:
            needed = run("ldd", RELEASE / "bin/aspen", *RELEASE.glob("lib/aspen-*.so"))
            loaded = {Path(path).resolve() for path in re.findall(r"=> (.+) \(", needed)}
        if unknown := bundled - {path.name for path in loaded}:
            sys.exit(f"packages: cannot find the origin and licence of {', '.join(sorted(unknown))}")
        # dpkg lists some files under /lib and others under /usr/lib.
        patterns = ["*" + str(path).removeprefix("/usr") for path in loaded if path.name in bundled]
        return {line.split(": ")[0] for line in run("dpkg-query", "--search", *patterns).splitlines()}

    def copy_binaries(self, engine: Path, command: Path, libraries: Path) -> None:
        shutil.copytree(self.libraries, libraries)
        beside = [(file, engine.parent / file.name) for file in (*self.layers, self.engine.with_name(SIMULATOR))]
        for source, target in ((self.engine, engine), (self.command, command), *beside):
            shutil.copy(source, target)
            search = (f"$ORIGIN/{os.path.relpath(folder, target.parent)}" for folder in (engine.parent, libraries))
            run("patchelf", "--force-rpath", "--set-rpath", ":".join(search), target)

    def copy_licences(self, folder: Path, *of_binding: sbom.Component) -> None:
        (folder / "common-licenses").mkdir(parents=True)
        shutil.copy(ROOT / "LICENSE", folder)
        for package in self.packages:
            name = package.partition(":")[0]
            shutil.copy(SYSROOT / f"usr/share/doc/{name}/copyright", folder / name)
        shutil.copytree("/usr/share/common-licenses", folder / "common-licenses", dirs_exist_ok=True)
        components = [*of_binding, *sbom.debian(self.packages), *sbom.compiled()]
        if MANYLINUX:  # parts of it are linked statically
            components += sbom.debian(["libstdc++-12-dev"])
            shutil.copy(SYSROOT / "usr/share/doc/gcc-12-base/copyright", folder / "libstdc++")
        for library in sbom.compiled():
            source = RELEASE / "sources" / library["name"]
            (folder / library["name"]).mkdir()
            for licence in [*source.glob("LICENSE*")] or [source / "COPYING"]:
                shutil.copy(licence, folder / library["name"])
        if any(layer.name == "aspen-console.so" for layer in self.layers):  # its page holds npm packages
            shutil.copy(RELEASE / "layers/console/licenses.txt", folder / "console-page")
            components += sbom.listed_in(folder / "console-page", "npm")
        if not any(layer.name == "aspen-docs.so" for layer in self.layers):
            sys.exit("packages: the documents layer was left out; it needs cargo 1.100 or newer")
        shutil.copy(RELEASE / "layers/docs/licenses.txt", folder / "docs-crates")
        sbom.write(folder / "aspen.cdx.json", [*components, *sbom.listed_in(folder / "docs-crates", "cargo")])
        row = "${Package;-32} apt-get source ${source:Package}=${source:Version}\n"
        (folder / "README").write_text(NOTICE + run("dpkg-query", "--show", "-f", row, *self.packages) + "\n")
