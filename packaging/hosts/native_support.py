"""What the tests of C and Go programs share: the C tarball, and a root that has nothing else of aspen's."""

import contextlib
import os
import re
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

from host_support import COMMAND, package, run, started

USER = 1_000_000 + os.getpid()  # has no other process, so a limit of threads is exact
AS_USER = ("setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups")
SYSTEM_LIBRARIES = "c.so.6 m.so.6 dl.so.2 rt.so.1 pthread.so.0 resolv.so.2 stdc++.so.6 gcc_s.so.1 z.so.1"


@contextlib.contextmanager
def user_folder() -> Iterator[Path]:
    """A folder of USER, who cannot reach pytest's folders."""
    assert os.geteuid() == 0, "these tests need root, to change the user and the root folder"
    with tempfile.TemporaryDirectory(prefix="aspen-host-") as folder:
        os.chown(folder, USER, USER)
        os.chmod(folder, 0o755)
        yield Path(folder)


@contextlib.contextmanager
def unpacked() -> Iterator[Path]:
    with user_folder() as folder:
        run("tar", "xf", package("aspen-*-linux-*.tar.gz"), "-C", folder, "--strip-components=1")
        yield folder


def run_shipped(prefix: Path, program: str, *arguments: str) -> str:
    """Runs bin/PROGRAM as USER, with only what packages.md calls needed. Only /data is writable."""
    with user_folder() as folder:
        root = folder / "root"
        shutil.copytree(prefix, root / "opt/any place", True, shutil.ignore_patterns("include", "cmake", "pkgconfig"))
        loader = re.findall(r"interpreter: (.+)\]", run("readelf", "-l", prefix / "bin" / program))
        system = Path("/lib", run("gcc", "-print-multiarch").strip())
        for file in (*map(Path, loader), *(system / f"lib{name}" for name in SYSTEM_LIBRARIES.split())):
            (root / file.parent.relative_to("/")).mkdir(parents=True, exist_ok=True)
            shutil.copy(file, root / file.relative_to("/"))
        (root / "data").mkdir()
        os.chown(root / "data", USER, USER)
        command = ("chroot", f"--userspec={USER}:{USER}", root, f"/opt/any place/bin/{program}", *arguments)
        # Without /proc the loader does not know $ORIGIN.
        without_proc = run(*command, ASPEN_PLUGIN_PATH="", LD_LIBRARY_PATH="/opt/any place/lib")
        (root / "proc").mkdir()
        assert run("unshare", f"--mount-proc={root}/proc", *command, ASPEN_PLUGIN_PATH="") == without_proc
        return without_proc


@contextlib.contextmanager
def expecting_messages(count: int) -> Iterator[None]:
    """Asserts that so many messages arrive on the channel `last`."""
    with started("timeout", 60, COMMAND, "sub", "last", "--delivery", "reliable", "--count", count) as subscriber:
        assert "subscribed" in subscriber.stdout.readline().lower()
        yield
        assert subscriber.stdout.read().count("last ") == count
