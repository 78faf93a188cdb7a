"""Changed pages of a shared mapping, in a file whose size changes. usage: mappings_test.py ASPEN"""

import mmap
import os
import unittest

from layer_case import until
from mount_case import MountCase


class Mappings(MountCase):
    def setUp(self) -> None:
        self.here, self.there = self.volume() / "f", self.volume() / "f"

    def mapped(self, data: bytes) -> mmap.mmap:
        self.here.write_bytes(data)
        self.file = self.open(self.here)
        return self.enterContext(mmap.mmap(self.file, 0))

    def append_there(self, data: bytes) -> None:
        with self.there.open("ab") as file:
            file.write(data)

    def test_an_append_survives_a_stat(self) -> None:
        for size, record in (5, b"record\n"), (9000, b"record\n" * 1000):
            with self.mapped(b"0" * size) as mapping:
                mapping[:] = b"1" + bytes(size - 1)
                self.append_there(record)
                until(lambda size=size: self.here.stat().st_size > size)
            self.assertEqual(self.there.read_bytes(), b"1" + bytes(size - 1) + record)

    def test_an_append_survives_fallocate(self) -> None:
        with self.mapped(b"0") as mapping:
            mapping[:] = b"1"
            self.append_there(b"record")
            os.posix_fallocate(self.file, 0, 9000)
        self.assertEqual(self.there.read_bytes(), b"1record".ljust(9000, b"\0"))

    def test_a_truncation_stays(self) -> None:
        for noticed in False, True:
            with self.subTest(noticed=noticed):
                with self.mapped(b"x" * 9000) as mapping:
                    mapping[8500] = 1
                    self.there.write_bytes(b"new")
                    if noticed:  # by the mount, but not by its kernel
                        os.setxattr(self.file, "user.name", b"")
                self.assertEqual(self.there.read_bytes(), b"new")

    def test_a_write_after_a_truncation_extends_the_file(self) -> None:
        with self.mapped(b"x" * 9000) as mapping:
            mapping[8500] = 1
            self.there.write_bytes(b"new")
            os.pwrite(self.file, b"later", 8600)
        self.assertEqual(self.there.read_bytes()[8600:], b"later")

    def test_zeros_replace_what_the_file_has_gained(self) -> None:
        def through_a_mapping() -> None:
            os.posix_fallocate(self.file, 0, 4)
            with mmap.mmap(self.file, 4) as mapping:
                mapping[1:] = b"new"

        for grow in lambda: self.append_there(b"new"), lambda: os.pwrite(self.file, b"new", 1), through_a_mapping:
            with self.mapped(b"0") as short:
                short[:] = b"1"
                grow()
                until(lambda: self.here.stat().st_size == 4)
                with mmap.mmap(self.file, 4) as mapping:
                    mapping[2:] = bytes(2)
            self.assertEqual(self.there.read_bytes(), b"1n\0\0")


if __name__ == "__main__":
    unittest.main()
