"""The relocatable tarball and the .deb: what `make install` installs, plus the bundled libraries."""

import platform
import re
import shutil
from pathlib import Path

import simulation_package
from bundle import Bundle
from common import CROSS, MANYLINUX, OUT, PROJECT, RELEASE, ROOT, SONAME, VERSION, run, write_tarball


def at_least_installed(package: str, architecture: str) -> str:
    version = run("dpkg-query", "--show", "-f", "${Version}", f"{package}:{architecture}")
    return f"{package} (>= {re.split('[-+]', version)[0]})"


def write_deb(tree: Path, root: Path) -> None:
    shutil.copytree(tree, root / "usr", symlinks=True)
    shutil.copy(ROOT / "LICENSE", root / "usr/share/doc/aspen/copyright")
    architecture = CROSS or run("dpkg", "--print-architecture")
    if MANYLINUX:
        runtime = ["libc6 (>= 2.28)", "libstdc++6 (>= 7.5)"]
    else:
        runtime = [*(at_least_installed(package, architecture) for package in ("libc6", "libstdc++6")), "zlib1g"]
    fields = {
        "Package": "aspen",
        "Version": VERSION,
        "Architecture": architecture,
        "Maintainer": "The aspen maintainers",
        "Installed-Size": run("du", "-sk", root).split()[0],
        "Depends": ", ".join([*runtime, "libgcc-s1 | libgcc1"]),
        "Recommends": "ca-certificates",
        "Suggests": "libtorrent-rasterbar2.0, libnatpmp1, libminiupnpc17 | libminiupnpc18, "
        "libhiredis0.14, libnats3.4, bubblewrap, tzdata, fuse3, git, openssh-client",
        "Section": "database",
        "Priority": "optional",
        "Description": f"{PROJECT['description']}\n Contains the aspen command, the shared library and the C header.",
    }
    control = root / "DEBIAN"
    control.mkdir()
    (control / "control").write_text("".join(f"{name}: {value}\n" for name, value in fields.items()))
    (control / "triggers").write_text("activate-noawait ldconfig\n")
    (control / "shlibs").write_text(f"{SONAME.replace('.so.', ' ')} aspen (>= {VERSION})\n")
    run("dpkg-deb", "--root-owner-group", "-Zgzip", "-z6", "--build", root, OUT)


def write(bundle: Bundle, work: Path) -> None:
    tree = work / f"aspen-{VERSION}-linux-{'aarch64' if CROSS else platform.machine()}"
    run("env", "--unset=DESTDIR", "cmake", "--install", RELEASE, "--prefix", tree)
    bundle.copy_binaries((tree / "lib" / SONAME).resolve(), tree / "bin/aspen", tree / "lib/aspen")
    # Not under share/doc, which container images tell dpkg to skip.
    bundle.copy_licences(tree / "share/aspen/licenses")
    simulation_package.split_c(tree)
    write_tarball(tree, f"{tree.name}.tar.gz")
    write_deb(tree, work / "deb")
