#!/usr/bin/env python3
"""What people type into the `aspen` command, and what it prints back.

usage: tools/tests/input_cli_test.py PATH-OF-ASPEN [unittest arguments]
"""

import json
import subprocess
import tempfile
import textwrap
import unittest
from pathlib import Path

from cli_case import ASPEN, SECONDS_MAX, Case, Server, aspen


class CommandLine(Case):
    def test_help(self):
        for words in ([], ["kv"], ["kv", "put"]):
            shown = aspen("help", *words).stdout
            self.assertIn(b"Usage", shown)
            self.assertEqual(shown, aspen(*words, "--help").stdout)

    def test_an_endless_file_is_refused_under_a_memory_cap(self) -> None:
        capped = ["prlimit", "--as=800000000", ASPEN]
        if subprocess.run([*capped, "version"], capture_output=True, check=False).returncode != 0:
            self.skipTest("a sanitizer needs more address space")
        for line in "daemon verify --network 00", "daemon spawn kind name --snapshot":
            command = [*capped, *line.split(), "/dev/zero"]
            done = subprocess.run(command, capture_output=True, timeout=SECONDS_MAX, check=False)
            self.assertGreater(done.returncode, 0)
            self.assertIn(b"/dev/zero has more than", done.stderr)

    def test_suggestions(self):
        for line, meant in [
            ("stauts", "status"),
            ("help memebr list", "member"),
            ("put k v", "kv put"),
            ("kv rm k", "remove"),
            ("kv range --prefx=a", "--prefix"),
            ("--tiket t status", "--ticket"),
            ("node --dri d", "--dir"),
        ]:
            with self.subTest(line):
                self.assert_fails(aspen(*line.split()), 2, f"did you mean `{meant}`?")
        self.assertNotIn(b"did you mean", aspen("frobnicate").stderr)

    def test_bash_completion(self):
        script = """aspen() { "$0" "$@"; }; source <(aspen completion bash)
            COMP_WORDS=(aspen "$@"); COMP_CWORD=$#; _aspen; echo -n "${COMPREPLY[*]}" """
        for line, found in [
            ("-o json member l", b"list lead"),
            ("kv put k --tt", b"--ttl"),
            ("-o ", b"table json"),
        ]:
            command = ["/bin/bash", "-c", script, ASPEN, *line.split(" ")]
            self.assertEqual(
                subprocess.check_output(command, timeout=SECONDS_MAX), found
            )


class WithANode(Case):
    @classmethod
    def setUpClass(cls):
        cls.ticket = json.loads(
            cls.enterClassContext(Server("up", "-o", "json")).ready
        )["ticket"]
        cls.file = Path(cls.enterClassContext(tempfile.TemporaryDirectory())) / "input"

    def run_json(self, *words):
        return self.json_of(
            aspen("--ticket", self.ticket, "--timeout=1m", "-o", "json", *words)
        )

    def test_lines_saved_on_windows(self):
        for encoding in ("utf-8-sig", "utf-16", "utf-16-be"):
            lines = '"é"\r\n2\r\n'.encode(encoding)
            aspen("bus", "emit", encoding, ticket=self.ticket, stdin=lines).check_returncode()
            self.assertEqual(aspen("bus", "read", encoding, ticket=self.ticket).stdout.decode(), '"é"\n2\n')

    def test_a_filter_error_has_its_line(self):
        self.file.write_text('{\r\n  "type": "order",\r\n}', encoding="utf-16")
        self.assert_fails(aspen("bus", "read", "b", "--filter", f"@{self.file}"), 2, "line 3, column 1")

    def test_durations_and_sizes(self):
        self.assertEqual(self.run_json("lease", "grant", "1m30s")["ttl_ns"], 90 * 10**9)
        self.run_json("quota", "set", "q/", "--bytes", "1.5GiB", "--keys", "10k")
        [quota] = self.run_json("quota", "list")
        self.assertEqual((quota["bytes_max"], quota["keys_max"]), (3 << 29, 10_000))
        self.assert_fails(
            aspen("quota", "set", "q/", "--bytes", "0MB"), 2, "at least 1"
        )
        self.assert_fails(
            aspen("bench", "kv", "--seconds", "1m", "--value-bytes", "1KiB"),
            2,
            "nothing to measure",
        )

    def test_put_with_ttl(self):
        lease = self.run_json("kv", "put", "ttl", "v", "--ttl", "1h")["lease"]
        self.assert_fails(
            aspen("kv", "put", "", "v", "--ttl", "1h", ticket=self.ticket),
            1,
            "INVALID_ARGUMENT",
        )
        hourly = [
            row
            for row in self.run_json("lease", "list")["leases"]
            if row["ttl_ns"] == 3600 * 10**9
        ]
        self.assertEqual([(row["lease"], row["keys"]) for row in hourly], [(lease, 1)])
        self.assert_fails(
            aspen("kv", "put", "k", "v", "--ttl", "1h", "--lease", "1"), 2, "excludes"
        )

    def test_member_list_and_cluster_version(self):
        [member] = self.run_json("member", "list")["members"]
        self.assertIn(
            member["node_id"].encode(),
            aspen("member", "list", ticket=self.ticket).stdout,
        )
        self.assertRegex(
            aspen("status", ticket=self.ticket).stdout, rb"cluster version +\d"
        )

    def test_revoke_expands_a_node_id(self):
        [member] = self.run_json("member", "list")["members"]
        full, short = (aspen("ticket", "revoke", member["node_id"][:size], ticket=self.ticket) for size in (52, 8))
        self.assert_fails(short, 1, full.stderr.decode())  # the only member cannot be revoked

    def test_files_as_editors_save_them(self):
        for encoding in ("utf-8-sig", "utf-16", "utf-16-be"):
            self.file.write_text(
                f'"{textwrap.fill(self.ticket.upper())}"\r\n', encoding
            )
            self.json_of(aspen("status", "--ticket", f"@{self.file}", "-o", "json"))
            self.file.write_text(
                '{"then": [{"put": "e", "value": "ü€🌲"}, {"get": "e"}]}\r\n', encoding
            )
            self.assertEqual(
                self.run_json("kv", "txn", f"@{self.file}")["results"][1]["entry"][
                    "value"
                ],
                "ü€🌲",
            )

    def test_json_is_strict_in_every_command(self):
        for words, status in [
            (["kv", "txn"], 2),
            (["dir", "open"], 2),
            (["call", "a.b"], 1),
        ]:
            self.assert_fails(
                aspen(*words, '[{"if": [],\n"if": []}]'),
                status,
                "line 2, column 4",
                "repeated",
            )
            self.assert_fails(aspen(*words, "[" * 100_000), status, "too deeply")

    def test_whole_numbers_in_a_transaction(self):
        self.assertTrue(self.run_json("kv", "txn", '{"if": [{"key": "none", "version": 0.0}]}')["succeeded"])
        self.assert_fails(aspen("kv", "txn", '{"if": [{"key": "none", "version": 0.5}]}'), 2, "not a whole number")

    def test_index_over_mixed_numbers(self):
        self.run_json("index", "create", "p", "i/", "json:")
        for value in ("12.5", "10", "9.5", "20.5"):
            self.run_json("kv", "put", f"i/{value}", value)
        entries = self.run_json("index", "scan", "p", "--start", "5", "--end", "20")[
            "entries"
        ]
        self.assertEqual([entry["indexed"] for entry in entries], [9.5, 10, 12.5])

    def test_errors_never_echo_a_ticket(self):
        lines = [
            "{}",
            "status {}",
            "status --tiket={}",
            "status --ticket @{}",
            "status -o {}",
            "kv get {} -o json",
        ]
        for line in [
            *lines,
            "lease grant {}",
            "kv get --hex {}",
            "verify {}",
            "index create n p {}",
            "call {}",
        ]:
            with self.subTest(line):
                result = aspen(*line.format(self.ticket).split(), ticket=self.ticket)
                self.assertNotEqual(result.returncode, 0)
                self.assertEqual(
                    [
                        part
                        for part in textwrap.wrap(self.ticket, 20)[:-1]
                        if part.encode() in result.stderr
                    ],
                    [],
                )

    def test_control_characters_are_escaped(self):
        self.run_json("kv", "put", "c", "\x9b\x7f\x1b")
        for line in [
            "kv range",
            "kv get c",
            "status {}",
            "verify {}",
            "dir remove {}",
            "index create {} x/ value",
        ]:
            for output in ("json",) if line == "kv get c" else ("table", "json"):
                result = aspen(
                    *line.format("\x1b[2J\x9b\x7f").split(),
                    "-o",
                    output,
                    ticket=self.ticket,
                )
                self.assertRegex(
                    (result.stdout + result.stderr).decode(),
                    r"\A[\n -~\xa0-\U0010ffff]+\Z",
                    line,
                )


if __name__ == "__main__":
    unittest.main()
