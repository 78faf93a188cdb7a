"""sops as a judge, and sizes beyond the store's largest value. usage: judges_long_test.py ASPEN"""

import subprocess
import time
import unittest
from pathlib import Path

from cli_case import ASPEN
from vault_case import MARKER, VaultCase

SOPS = Path(__file__).resolve().parents[3] / "build/judges/sops/bin/sops"
LARGEST_VALUE = 4 << 20


class Judges(VaultCase):
    def test_sops_opens_files_through_the_keeper(self):
        self.assertTrue(SOPS.exists(), "run `scripts/setup --long`")
        v, plain = self.vault, b"db:\n    password: " + MARKER + b"\n"
        (v.folder / "identity").write_text(v.ok("age-identity", "v/sops"))
        (v.folder / "app.yaml").write_bytes(plain)
        variables = {"SOPS_DISABLE_VERSION_CHECK": "1", "SOPS_AGE_KEY_FILE": str(v.folder / "identity")}
        variables["HOME"] = str(v.folder)
        recipient = v.ok("age-identity", "v/sops", "--recipient").strip()
        v.tool_ok(SOPS, "encrypt", "--in-place", "--age", recipient, "app.yaml", **variables)
        self.assertNotIn(MARKER, (v.folder / "app.yaml").read_bytes())
        reader = v.ticket("--decrypt", "sops")
        self.assertEqual(v.tool_ok(SOPS, "decrypt", "app.yaml", ticket=reader, **variables), plain)
        refused = v.tool(SOPS, "decrypt", "app.yaml", ticket=v.ticket("--read", ""), **variables)
        self.assertIn(b"kv-read:secrets/v/decrypt/sops", refused.stderr)

        v.ok("key", "rotate", "v/sops")
        v.tool_ok(SOPS, "rotate", "--in-place", "app.yaml", **variables)
        v.ok("key", "configure", "v/sops", "--min-version", 2)
        self.assertEqual(v.tool_ok(SOPS, "decrypt", "app.yaml", **variables), plain)

    def test_a_crl_outgrows_the_largest_value(self):
        v, expiry = self.vault, int(time.time()) + 3600
        (v.folder / "root.pem").write_text(v.ok("ca", "create", "v/root", "--common-name", "Root"))
        v.ok("role", "put", "v/web", "--ca", "root", "--domain", "a.test")
        for batch in range(120):
            serials = (f"01{expiry:010x}{batch:012x}{number:012x}" for number in range(1000))
            v.ok("revoke", "v/root", "--force", "--timeout", "2m", *serials)
        good, bad = (v.json("issue", "v/web", "a.test") for _ in range(2))
        v.ok("revoke", "v/root", bad["serial"])
        crl = v.json("crl", "v/root", "--timeout", "2m")
        self.assertEqual(crl["count"], 120_001)
        self.assertGreater(len(crl["crl"]) * 3 / 4, LARGEST_VALUE)
        (v.folder / "crl.pem").write_text(crl["crl"])
        verify = "openssl verify -x509_strict -crl_check -CRLfile crl.pem -CAfile root.pem".split()
        v.tool_ok(*verify, stdin=good["certificate"].encode())
        self.assertIn(b"certificate revoked", v.tool(*verify, stdin=bad["certificate"].encode()).stderr)
        v.ok("ca", "remove", "v/root", "--yes", "--timeout", "2m")
        self.assertEqual(self.cluster.ok("kv", "list", "--prefix", "secrets/v/rows/revoked/").strip(), "")

    def test_a_key_history_outgrows_the_largest_value(self):
        program = Path(ASPEN).with_name("layer_secrets_test")
        subprocess.run([program, "--gtest_also_run_disabled_tests", "--gtest_filter=*DISABLED_*"], check=True)


if __name__ == "__main__":
    unittest.main()
