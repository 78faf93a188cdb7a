"""A volume before pjdfstest, fsx, git and a virtual machine. Needs `scripts/setup --long`. usage: ... ASPEN"""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from layer_case import Background, until
from mount_case import MIB, MountCase

ROOT = Path(__file__).resolve().parents[3]
JUDGES = ROOT / "build/judges"
SECONDS = 1200
PJDFSTEST = """
[features]
posix_fallocate = {}
utimensat = {}
utime_now = {}
rename_ctime = {}
[settings]
naptime = 0.02
allow_remount = false
expected_failures = []
[dummy_auth]
entries = [["nobody", "nogroup"], ["daemon", "daemon"]]
"""
FSX_WEIGHTS = """
[weights]
close_open = 1
fsync = 1
invalidate = 1
posix_fallocate = 1
posix_fadvise = 1
sendfile = 1
copy_file_range = 1
"""
MODULES = "virtio_ring", "virtio", "virtio_mmio", "fuse", "virtiofs"
FILES, DESCRIPTORS = 200, 100
GUEST = f"""#!/busybox sh
/busybox mkdir -p /bin /share /dev /proc; /busybox --install -s /bin; mount -t proc proc /proc
for module in {" ".join(MODULES)}; do insmod /$module.ko; done
mount -t virtiofs share /share && cd /share
echo "read $(cat from-host)"
mkdir out && seq 100000 >out/new && mv out/new out/numbers && ln -s numbers out/link && sync
set -- many/*; echo "listed $#"
for name in $(seq {FILES}); do
  if read -r text <many/$name; then echo "file $text"; else echo "failed $name"; echo 2 >/proc/sys/vm/drop_caches; fi
done
reboot -f
"""


class Judges(MountCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    @unittest.skipUnless(os.geteuid() == 0, "pjdfstest needs root")
    def test_pjdfstest_passes_what_a_local_disk_passes(self):
        (self.folder / "config.toml").write_text(PJDFSTEST)
        self.folder.chmod(0o755)

        def passed(path):
            command = [JUDGES / "bin/pjdfstest", "-c", self.folder / "config.toml", "-p", path]
            done = subprocess.run(command, capture_output=True, text=True, timeout=SECONDS, cwd=path, check=False)
            print(done.stdout.splitlines()[-1])
            self.assertEqual(done.returncode, 0, re.sub(r"(?m)^.* ok\n", "", done.stdout) + done.stderr)
            return set(re.findall(r"(?m)^(\S+) +ok$", done.stdout))

        on_disk = passed(self.folder)
        self.assertGreater(len(on_disk), 350)
        skipped = {"link::link_count_max"}  # pathconf does not know the LINK_MAX of a FUSE mount
        self.assertEqual(on_disk - skipped - passed(self.volume("--allow-other", seconds=SECONDS).path), set())

    def test_fsx(self):
        mount = self.volume(seconds=SECONDS)
        for size, operations in (256 * 1024, 10_000), (9 * MIB, 1000):
            (self.folder / "fsx.toml").write_text(f"flen = {size}\n{FSX_WEIGHTS}")
            fsx = f"{JUDGES}/bin/fsx -f {self.folder}/fsx.toml -P {self.folder} -S 45 -N {operations} file-{size}"
            self.assertIn("A-OK", self.shell(fsx, mount.path, SECONDS))
            self.assertTrue((mount / f"file-{size}").read_bytes() == (self.volume() / f"file-{size}").read_bytes())

    def test_a_clone_of_this_repository_is_intact_on_another_mount(self):
        self.shell(f"git clone -q --no-local {ROOT} clone", self.volume(seconds=SECONDS).path, SECONDS)
        check = "git fsck --full --strict >&2; git status --short; git ls-files | wc -l"
        files = int(self.shell(check, self.volume(seconds=SECONDS) / "clone", SECONDS))
        print(files, "files")
        self.assertGreater(files, 1000)

    def test_more_chunks_than_fit_a_batch_are_truncated_and_removed(self):
        mount = self.volume(seconds=SECONDS)
        with (mount / "f").open("wb", 0) as file:
            for index in range(560):
                os.pwrite(file.fileno(), b"data", index * 4 * MIB)
        os.truncate(mount / "f", 280 * 4 * MIB + 2)
        self.assertIn(len(self.pins()), range(257, 282))  # the last chunk of each commit needs no blob
        self.assertEqual(sum(key.count("/") == 5 and "/i/" in key for key in self.keys(f"fuse/{self.name}/")), 281)
        with (self.volume() / "f").open("rb", 0) as file:
            self.assertEqual(os.pread(file.fileno(), 10, 280 * 4 * MIB - 1), b"\0da")
        (mount / "f").unlink()
        until(lambda: not self.pins())

    def initramfs(self):
        guest = self.folder / "guest"
        guest.mkdir()
        shutil.copy(shutil.which("busybox"), guest)
        for module in MODULES:
            shutil.copy(next((JUDGES / "kernel").rglob(f"{module}.ko")), guest)
        (guest / "init").write_text(GUEST)
        (guest / "init").chmod(0o755)
        self.shell("find . | cpio --quiet -o -H newc >../initramfs", guest)
        return self.folder / "initramfs"

    @unittest.skipUnless(os.geteuid() == 0, "virtiofsd needs root")
    def test_a_virtual_machine_uses_a_mount_through_virtiofsd(self):
        mount, socket = self.volume(seconds=SECONDS), self.folder / "socket"
        (mount / "from-host").write_text("hello, guest\n")
        (mount / "many").mkdir()
        for name in range(1, FILES + 1):
            (mount / f"many/{name}").write_text(f"{name}\n")
        virtiofsd = shutil.which("virtiofsd", path="/usr/libexec:/usr/lib/qemu")
        options = (
            f"--socket-path={socket}",
            f"--rlimit-nofile={DESCRIPTORS}",
            "-o",
            f"source={mount.path},no_readdirplus",
        )
        self.addCleanup(Background([virtiofsd, *options], os.environ, self.folder / "log").kill)
        until(socket.exists)
        # Under emulation on a busy host, the guest's calibration of its clock can hang.
        khz = int(1000 * float(re.search(r"cpu MHz\s*: (\S+)", Path("/proc/cpuinfo").read_text())[1]))
        machine = f"""qemu-system-x86_64 -M microvm,memory-backend=ram -m 128M -accel tcg -nodefaults
            -no-user-config -no-reboot -display none -nic none -serial stdio -global virtio-mmio.force-legacy=false
            -object memory-backend-memfd,id=ram,share=on,size=128M -chardev socket,id=fs,path={socket}
            -device vhost-user-fs-device,chardev=fs,tag=share -initrd {self.initramfs()}
            -kernel {max((JUDGES / "kernel/boot").glob("vmlinuz-*"))} -append""".split()
        machine.append(f"console=ttyS0 quiet reboot=t panic=-1 tsc=reliable no_timer_check tsc_early_khz={khz}")
        console = subprocess.run(
            machine, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300, check=True
        ).stdout
        self.assertIn("read hello, guest", console)
        self.assertIn(f"listed {FILES}", console)
        self.assertEqual((self.volume() / "out/link").read_text().split(), [str(n) for n in range(1, 100_001)])
        # With too few descriptors, each file is read or gives an error.
        outcomes = re.findall(r"(?m)^(file|failed) (\d+)", console)
        self.assertEqual([int(name) for _, name in outcomes], list(range(1, FILES + 1)))
        self.assertGreater(sum(outcome == "file" for outcome, _ in outcomes), DESCRIPTORS)


if __name__ == "__main__":
    unittest.main()
