"""Cuts the power after each step of rewriting a value file.

The member's disk is an ext4 image on a loop device, in a mount namespace of its own. While the member is stopped, a
copy of the image has what the disk has got, and nothing of the page cache. A second copy follows a commit of the file
system's journal, which makes names and sizes durable without their data. Writes are never torn or reordered.
"""

import os
import shutil
import signal
import subprocess
from dataclasses import dataclass
from pathlib import Path

import aspen
import pytest
from damage_shim import Shim
from damage_support import PREFIX, WAIT, Member, Model, Site, wait_for

DISK_BYTES = 512 << 20
VALUES, VALUE_BYTES, LIVE_EVERY = 24, 256 << 10, 6  # more than a layer, so a value file is written
# By default ext4 writes a file's data before its rename, which would hide a missing sync.
MOUNT = 'mount -o loop,data=writeback,noauto_da_alloc,commit=600 "$0" "$1" && shift && exec "$@"'


@dataclass(frozen=True)
class PowerCuts:
    store: str

    def __str__(self) -> str:
        return f"power-cuts-{'named' if self.store else 'default'}"


def put_on_disk(member: Member, image: Path) -> None:
    member.directory = image.parent / "disk" / "member"
    member.launcher = ["unshare", "-m", "sh", "-c", MOUNT, str(image), str(member.directory.parent)]


def make_disk(member: Member, image: Path) -> None:
    put_on_disk(member, image)
    member.directory.parent.mkdir()
    with image.open("wb") as file:
        file.truncate(DISK_BYTES)
    mkfs = shutil.which("mkfs.ext4", path=f"{os.environ['PATH']}:/usr/sbin:/sbin")
    if not mkfs:
        pytest.skip("there is no mkfs.ext4")
    subprocess.run([mkfs, "-q", "-b", "4096", "-E", "lazy_itable_init=0,lazy_journal_init=1", image], check=True)
    if subprocess.run([*member.launcher, "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("mounting a loop device is for root")


def copy_disk(mounted: Path, image: Path, copy: Path) -> Path:
    """Copies again if the kernel has written to the device meanwhile."""
    device = mounted.stat().st_dev
    statistics = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")

    def copies_undisturbed() -> bool:
        before = statistics.read_text()
        subprocess.run(["cp", "--sparse=always", image, copy], check=True)
        return statistics.read_text() == before

    wait_for("a quiet disk", copies_undisturbed)
    return copy


def cut_at_each_step(member: Member, shim: Shim, image: Path) -> list[Path]:
    mounted = Path(f"/proc/{member.process.pid}/root{member.directory.parent}")
    copies: list[Path] = []
    step = ""
    while step != "end":
        wait_for("a step of a rewrite", lambda: os.waitid(os.P_PID, member.process.pid, os.WSTOPPED | os.WNOHANG))
        step = shim.event().split()[0]
        name = f"cut{len(copies) // 2}-after-{step}"
        copies.append(copy_disk(mounted, image, image.with_name(f"{name}.img")))
        with (mounted / name).open("wb") as other:
            os.fsync(other.fileno())
        copies.append(copy_disk(mounted, image, image.with_name(f"{name}-committed.img")))
        member.process.send_signal(signal.SIGCONT)
    return copies


def check_power_cuts(folder: Path, row: PowerCuts) -> None:
    with Site(folder) as site:
        member, image, model = site.member("member0"), folder / "disk.img", Model(row.store, str(row))
        make_disk(member, image)
        shim = Shim(member, folder)
        site.found(1, row.store, member)
        keys = [PREFIX + b"%02d" % number for number in range(VALUES)]
        with aspen.connect(site.ticket, timeout=WAIT) as node:
            for key in keys:
                model.write(node, {key: VALUE_BYTES})
            revision = model.write(node, {key: None for index, key in enumerate(keys) if index % LIVE_EVERY})
            shim.set("rewrite")
            model.kv(node).compact(revision, timeout=WAIT)
        copies = cut_at_each_step(member, shim, image)
        shim.set("off")
        member.kill()
        for copy in copies:
            put_on_disk(member, copy)
            site.notes = [f"the disk is {copy}"]
            assert not (problems := member.problems()), problems
            with aspen.connect(member.start().ticket, timeout=WAIT) as node:
                model.check_whole(node)
            member.kill()
            copy.unlink()
