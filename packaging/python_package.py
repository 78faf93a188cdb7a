"""The manylinux wheel and the sdist.

pybind11 does not support Python's stable ABI. So the wheel has one small extension for each version, and one engine.
"""

import re
import shutil
import sys
import zipfile
from importlib import metadata
from pathlib import Path

import sbom
import simulation_package
from bundle import Bundle
from common import CROSS, MANYLINUX, OUT, PLATFORM, ROOT, SYSROOT, SYSROOT_CXX, VERSION, run

# The DHT plug-in takes these from the system. So does Debian's own build of libcurl, through libssh2.
NOT_BUNDLED = ("libtorrent-rasterbar.so.*", "libssl.so.*", "libcrypto.so.*")
MANYLINUX_VARIABLES = [
    f"SKBUILD_CMAKE_DEFINE=CMAKE_CXX_COMPILER={SYSROOT_CXX}",
    "SKBUILD_BUILD_DIR=build/manylinux/python/{wheel_tag}",
    "CXXFLAGS=-idirafter /usr/include",  # for the pyconfig.h of Debian's Python
]


def cross_variables(python: str) -> list[str]:
    """What makes this machine's `python` build a wheel for the same version on ARM64."""
    version = run(python, "-c", "import sysconfig; print(sysconfig.get_python_version())")
    headers = SYSROOT / f"usr/include/python{version}"
    if not headers.is_dir():
        sys.exit(f"packages: there are no ARM64 headers for Python {version}; use PYTHONS=/usr/bin/python3")
    return [
        "_PYTHON_HOST_PLATFORM=linux-aarch64",
        f"SETUPTOOLS_EXT_SUFFIX=.cpython-{version.replace('.', '')}-aarch64-linux-gnu.so",
        f"SKBUILD_CMAKE_DEFINE=CMAKE_TOOLCHAIN_FILE={ROOT}/cmake/arm64.cmake;Python_INCLUDE_DIR={headers}",
        "SKBUILD_INSTALL_STRIP=false",  # this machine's strip cannot read the files, so the linker does it
        "LDFLAGS=-s",
    ]


def build(python: str, folder: Path, *options: str) -> Path:
    variables = cross_variables(python) if CROSS else MANYLINUX_VARIABLES if MANYLINUX else []
    pip = ["env", *variables, sys.executable, "-m", "pip", "--python", python]
    run(*pip, "wheel", "--no-deps", "--wheel-dir", folder, *options, ROOT)
    return next(folder.glob("*.whl"))


def repair(wheel: Path, work: Path) -> Path:
    """Returns the unpacked wheel with its libraries."""
    command = ["auditwheel", "repair", "--zip-compression-level=0"]
    if PLATFORM:
        folders = [*SYSROOT.glob("lib64"), *SYSROOT.glob("usr/lib/*-linux-gnu"), *SYSROOT.glob("lib/*-linux-gnu")]
        command = ["env", f"AUDITWHEEL_LD_LIBRARY_PATH={':'.join(map(str, folders))}", *command]
    if MANYLINUX:  # fails if a library needs more
        command += ["--plat=manylinux_2_28_x86_64", "--only-plat"]
    else:
        command += [f"--exclude={name}" for name in NOT_BUNDLED]
    run(*command, "-w", work / "repaired", wheel)
    run("wheel", "unpack", "--dest", work, *work.glob("repaired/*.whl"))
    return work / f"aspen-{VERSION}"


def add_extension(tree: Path, wheel: Path) -> None:
    """Takes the extension of another Python's wheel. It links only to the engine, so it needs no repair."""
    with zipfile.ZipFile(wheel) as archive:
        archive.extractall(tree, [name for name in archive.namelist() if name.startswith("aspen/_native.")])
    info = tree / f"aspen-{VERSION}.dist-info/WHEEL"
    text, python = info.read_text().rstrip(), "-".join(wheel.name.split("-")[2:4])
    platforms = sorted(set(re.findall(r"Tag: .*-(.+)", text)))
    info.write_text(text + "".join(f"\nTag: {python}-{platform}" for platform in platforms) + "\n")


def write_wheel(pythons: list[str], work: Path) -> Bundle:
    tree = repair(build(pythons[0], work / "built"), work)
    for number, python in enumerate(pythons[1:]):
        without_engine = "--config-settings=wheel.exclude=aspen/*aspen*"
        add_extension(tree, build(python, work / f"built{number}", without_engine))
    bundle = Bundle(tree)
    licences = tree / f"aspen-{VERSION}.dist-info/licenses"
    bundle.copy_licences(licences, sbom.component("pypi", "pybind11", metadata.version("pybind11")))
    pybind11 = next(file for file in metadata.files("pybind11") or [] if file.name == "LICENSE")
    (licences / "pybind11").write_text(pybind11.read_text())
    packed = Path(shutil.copytree(tree, work / "packed"))  # the bundle keeps the whole tree
    simulation_package.split_wheel(packed)
    run("wheel", "pack", "--dest-dir", OUT, packed)
    return bundle


def write_sdist() -> None:
    commit = ROOT / "COMMIT"  # for cmake/release.cmake, as the package has no .git
    in_checkout = (ROOT / ".git").exists()
    if in_checkout:
        commit.write_text(run("git", "rev-parse", "HEAD"))
    try:
        run(sys.executable, "-P", "-m", "build", "--sdist", "--no-isolation", "--outdir", OUT, ROOT)
    finally:
        if in_checkout:
            commit.unlink()
