#!/usr/bin/env python3
"""The commands of plug-ins, with those of capi/tests/test_plugin.c. usage: plugin_cli_test.py ASPEN"""

import json
import os
import signal
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from cli_case import ASPEN, Case, Server, aspen

PLUGINS = os.environ["ASPEN_PLUGIN_PATH"] = str(Path(ASPEN).parent.parent / "plugins")


class Plugins(Case):
    def test_help_needs_no_cluster(self):
        text = aspen("help").stdout.decode()
        self.assertRegex(text, r"\nKeys and data:\n  kv ")
        self.assertRegex(text, r"\nPlug-ins:\n(.+\n)*  future +cannot be used.*\n(.+\n)*  probe_args ")
        self.assertNotRegex(text, r"\n  (probe|console|docs|forge|fuse|secrets|git_remote) ")
        self.assertRegex(text, r"\nOther commands:\n  completion .*\n  help .*\n  version .*\n\n")
        self.assertRegex(aspen("help", "probe").stdout.decode(), r"Methods:\n  echo (.*\n)*Settings:\n  fail_in ")

    def test_a_command_owns_its_arguments_and_status(self):
        done = aspen("-o", "csv", "--ticket=t", "probe_args", "a", "--mdns", "b", "--timeout", "1s", "--", "--ticket")
        self.assertEqual((done.returncode, done.stdout.split()), (6, b"probe_args a b -o csv -- --ticket".split()))
        self.assertEqual(aspen("help", "probe_args", "a").stdout.split(), b"probe_args a --help".split())

    def test_a_missing_or_unusable_plugin_is_named(self):
        self.assert_fails(aspen("absent"), 2, "there is no command `absent`", f"aspen-absent.so in {PLUGINS}")
        self.assert_fails(aspen("../plugins/aspen-probe"), 2, "there is no command")
        self.assert_fails(aspen("future", "echo"), 1, "cannot load plug-in future", "rebuild it")

    def test_a_truncated_file_is_named(self):
        with tempfile.TemporaryDirectory() as folder, mock.patch.dict(os.environ, ASPEN_PLUGIN_PATH=folder):
            Path(folder, "aspen-probe.so").write_bytes(Path(PLUGINS, "aspen-probe.so").read_bytes()[:2000])
            self.assertRegex(aspen("help").stdout.decode(), r"probe +cannot be used")
            self.assert_fails(aspen("probe", "echo"), 1, "aspen-probe.so is truncated")

    def test_methods(self):
        with Server("up", "-o", "json") as up:
            probe = ["--ticket", json.loads(up.ready)["ticket"], "probe"]
            self.assertEqual(self.json_of(aspen(*probe, "echo", '{"a": 1}')), {"a": 1})
            self.assert_fails(aspen(*probe, "fail"), 3, "plug-in probe, method fail: nothing is left")
            self.assert_fails(aspen(*probe, "block", "--setting", "fail_in=start"), 1, "cannot load plug-in probe")
            self.assert_fails(aspen(*probe, "block", "--raw", "x", "--timeout", "5s"), 1, "--timeout allows more time")
            with Server(*probe, "count", "--raw") as endless:
                self.assertEqual(endless.ready, b"0\n")
                status, said = endless.end(signal.SIGTERM)
                self.assertEqual(status, 1)
                self.assertIn("CANCELLED", said)


if __name__ == "__main__":
    unittest.main()
