"""`aspen secret`, with age and openssl as the judges. usage: command_test.py ASPEN"""

import base64
import os
import pty
import select
import signal
import ssl
import stat
import subprocess
import unittest

from cli_case import ASPEN
from vault_case import MARKER, VaultCase


class Command(VaultCase):
    def test_versions(self):
        v = self.vault
        self.assertEqual(v.ok("put", "v/a/one", "--cas", 0, stdin=bytes(range(256))), "1\n")
        v.fails("is at version 1, not 0", "put", "v/a/one", "--cas", 0, stdin=MARKER)
        self.assertEqual(v.ok("put", "v/a/one", "second", "--cas", 1), "2\n")
        self.assertEqual(self.cluster.run("secret", "get", "v/a/one", "--version", 1).stdout, bytes(range(256)))
        v.ok("delete", "v/a/one")
        self.assertEqual(v.fails("undelete", "get", "v/a/one").returncode, 3)
        v.ok("destroy", "v/a/one", 1)
        self.assertEqual([one["state"] for one in v.json("versions", "v/a/one")["versions"]], ["destroyed", "deleted"])
        v.ok("undelete", "v/a/one")
        self.assertEqual(v.ok("get", "v/a/one"), "second")
        self.assertEqual(v.ok("list", "v/a/"), "v/a/one\n")
        self.assertEqual(v.ok("vaults"), "v\n")

    def test_errors_name_the_cause_and_quote_no_secret(self):
        v, marker = self.vault, MARKER.decode()
        v.fails("not shown", "put", "v/x", "two", marker)
        v.fails("not shown", "put", "v/x", f"--{marker}")
        v.fails("file after @", "put", "v/x", f"@{marker}")
        v.fails("a name must be", "put", f"v/x {marker}", "y")
        v.fails("a name must be", "get", "v/a/../b")
        v.fails("262144 bytes", "put", "v/x", stdin=MARKER * 8000)
        v.fails("aspen secret init", "get", "absent/x")
        v.fails("aspen:v1:BASE64", "decrypt", "v/k", marker)
        v.fails("never overwritten", "init", "w", "--key-file", v.key)
        v.fails("exists already", "init", "v", "--key-file", v.folder / "unused")
        self.assertFalse((v.folder / "unused").exists())
        self.assertEqual(stat.S_IMODE(v.key.stat().st_mode), 0o600)
        v.fails("not a vault's key", "serve", "v", "--key-file", "-", stdin=MARKER)
        v.fails("checksum", "serve", "v", "--key-file", "-", stdin=v.recovery.read_bytes()[:-3])
        v.fails("expected fingerprint", "get", "v/x", "--fingerprint", "00" * 20)

    def test_init_leaves_no_vault_whose_recovery_key_was_not_written(self):
        v = self.vault
        for output in ">/dev/full", ">&-":
            done = v.tool("sh", "-c", f"aspen secret init lost --timeout 1m --key-file lost.key {output}")
            self.assertIn(b"the new vault was dropped", done.stderr)
            self.assertEqual((done.returncode, v.ok("vaults"), (v.folder / "lost.key").exists()), (1, "v\n", False))

    def type_value(self, keys: bytes) -> int:
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        command, environment = [ASPEN, "secret", "put", "v/typed"], self.cluster.environment()
        with subprocess.Popen(command, stdin=theirs, stdout=theirs, stderr=theirs, env=environment) as put:
            shown = b""
            while b"not shown" not in shown:
                shown += os.read(ours, 100)
            os.write(ours, keys)
        self.assertNotIn(MARKER, os.read(ours, 1000))
        self.assertEqual(select.select([theirs], [], [], 0)[0], [], "the shell would run the rest")
        return put.returncode

    def test_a_terminal_hides_the_value_and_takes_it_whole_or_not_at_all(self) -> None:
        for ending in b"\n", b"\r\n", b"\n\x04", b"\x04\x04", b"x\x7f\n":
            self.assertEqual(self.type_value(MARKER + ending), 0, ending)
            self.assertEqual(self.vault.ok("get", "v/typed"), MARKER.decode())
        for paste in b"a\nb\n", b"a\nb", b"\na\n", b"a\r\n\r\nb\x04", b"a" * 5000 + b"\n", b"\x04":
            self.assertEqual(self.type_value(paste), 2, paste)
        self.assertEqual(self.vault.ok("get", "v/typed"), MARKER.decode())

    def test_exec(self):
        v = self.vault
        v.ok("put", "v/app/db/user", "ada")
        v.ok("put", "v/token", stdin=b"a b\n$c")
        script = 'printf "%s|%s|" "$DB_USER" "$T"; ls /proc/$$/fd | wc -l; exit 7'
        done = self.cluster.run("secret", "exec", "--from", "v/app", "--env", "T=v/token", "--", "sh", "-c", script)
        self.assertEqual((done.returncode, done.stdout.rpartition(b"|")[0]), (7, b"ada|a b\n$c"))
        self.assertLess(int(done.stdout.rpartition(b"|")[2]), 6, "the node's descriptors must not be inherited")
        done = self.cluster.run("secret", "exec", "--env", "T=v/token", "--", "sh", "-c", "kill -PIPE $$")
        self.assertEqual(done.returncode, -signal.SIGPIPE)
        self.assertEqual(v.fails("cannot run", "exec", "--env", "T=v/token", "--", "absent-program").returncode, 127)
        v.ok("put", "v/app/ld_preload", "/tmp/x.so")
        v.fails("does not set LD_PRELOAD", "exec", "--from", "v/app", "--", "true")

    def test_rights_are_per_name_and_every_access_is_logged(self):
        v = self.vault
        v.ok("put", "v/team/a", stdin=MARKER)
        v.ok("put", "v/teamster", "other")
        sealed = v.ok("encrypt", "v/shared", "x")
        ticket = v.ticket("--read", "team/", "--encrypt", "shared")
        before = len(v.accesses())
        self.assertEqual(v.ok("get", "v/team/a", ticket=ticket), MARKER.decode())
        v.fails("lacks kv-read:secrets/v/secret/teamster", "get", "v/teamster", ticket=ticket)
        v.fails("lacks kv-write:secrets/v/secret/team/a", "put", "v/team/a", "y", ticket=ticket)
        self.assertEqual(v.ok("list", "v", ticket=ticket), "v/team/a\n")
        v.ok("encrypt", "v/shared", "x", ticket=ticket)
        v.fails("does not exist", "encrypt", "v/shared2", "x", ticket=ticket)
        v.fails("lacks kv-read:secrets/v/decrypt/shared", "decrypt", "v/shared", sealed, ticket=ticket)
        self.assertEqual(
            [(one["operation"], one["name"], one["result"]) for one in v.accesses()[before:]],
            [
                ("get", "team/a", "OK"),
                ("get", "teamster", "PERMISSION_DENIED"),
                ("put", "team/a", "PERMISSION_DENIED"),
                ("list", "", "OK"),
                ("encrypt", "shared", "OK"),
                ("encrypt", "shared2", "NOT_FOUND"),
                ("decrypt", "shared", "PERMISSION_DENIED"),
            ],
        )
        (logged,) = {one["ticket"] for one in v.accesses()[before:]}
        for named, used in (logged, ticket), (v.accesses()[0]["ticket"], self.cluster.ticket):
            self.assertTrue(named and named in self.cluster.ok("ticket", "inspect", used), named)
        v.fails("PERMISSION_DENIED", "get", "v/team/a", ticket=self.cluster.restricted("kv-read"))
        v.fails("a keeper's ticket needs", "serve", "v", "--key-file", v.key, ticket=ticket)

    def test_transit(self):
        v = self.vault
        old = v.ok("encrypt", "v/k", "--context", "row 1", stdin=MARKER)
        v.fails("another context", "decrypt", "v/k", old)
        self.assertEqual(v.ok("key", "rotate", "v/k"), "2\n")
        new = v.ok("rewrap", "v/k", "--context", "row 1", stdin=old.encode())
        v.ok("key", "configure", "v/k", "--min-version", 2)
        v.fails("retired", "decrypt", "v/k", old, "--context", "row 1")
        self.assertEqual(v.ok("decrypt", "v/k", new, "--context", "row 1"), MARKER.decode())
        key = v.json("data-key", "v/k")
        self.assertEqual(v.json("decrypt", "v/k", key["ciphertext"])["plaintext"], key["plaintext"])
        code = v.ok("hmac", "v/k", "text").strip()
        self.assertEqual(v.ok("verify", "v/k", "text", "--hmac", code), "valid\n")
        self.assertEqual(self.cluster.run("secret", "verify", "v/k", "test", "--hmac", code).returncode, 3)
        v.fails("needs ed25519", "sign", "v/k", "text")

    def test_openssl_verifies_a_signature(self):
        v = self.vault
        signature = v.ok("sign", "v/signer", "release 1").strip()
        self.assertEqual(v.ok("verify", "v/signer", "release 1", "--signature", signature), "valid\n")
        (v.folder / "signature").write_bytes(base64.b64decode(signature.split(":")[2]))
        (v.folder / "public.pem").write_text(v.ok("key", "public", "v/signer"))
        (v.folder / "data").write_text("release 1")
        v.tool_ok(*"openssl pkeyutl -verify -pubin -inkey public.pem -rawin -in data -sigfile signature".split())

    def test_age_opens_files_through_the_keeper(self):
        v = self.vault
        (v.folder / "identity").write_text(v.ok("age-identity", "v/files"))
        recipient = v.ok("age-identity", "v/files", "--recipient").strip()
        writer = v.ticket("--encrypt", "files")
        sealed = v.tool_ok("age", "-r", recipient, stdin=MARKER, ticket=writer)
        v.ok("key", "rotate", "v/files")
        self.assertEqual(v.tool_ok("age", "-d", "-i", "identity", stdin=sealed), MARKER)
        self.assertIn(b"lacks kv-read", v.tool("age", "-d", "-i", "identity", stdin=sealed, ticket=writer).stderr)
        v.tool_ok("age", "-d", "-i", "identity", stdin=sealed, ASPEN_STORE="")  # the identity names its store
        self.assertIn(b"ASPEN_TICKET", v.tool("age", "-d", "-i", "identity", stdin=sealed, ticket="").stderr)
        v.tool_ok("age-keygen", "-o", "native")
        both = v.tool_ok("age", "-e", "-i", "native", "-i", "identity", stdin=b"both")
        self.assertEqual(v.tool_ok("age", "-d", "-i", "identity", stdin=both), b"both")
        self.assertEqual(v.tool_ok("age", "-d", "-i", "identity", "-i", "native", stdin=both, ticket=""), b"both")
        v.fails("plug-in protocol", "age-plugin", "--age-plugin=identity-v1", stdin=b"junk\n")

    def test_the_age_plugin_follows_its_specification(self) -> None:
        v = self.vault
        good, denied = (v.json("age-identity", name) for name in ("v/good", "v/denied"))
        ticket = v.ticket("--encrypt", "good", "--decrypt", "good")

        def replies(machine: str, *stanzas: str) -> list[str]:
            script = "".join(f"-> {each}\n" for each in ("grease x\n", *stanzas, "done\n", *["ok\n"] * 4))
            output = v.ok("age-plugin", f"--age-plugin={machine}-v1", stdin=script.encode(), ticket=ticket)
            return [each[:-1] for each in output.split("-> ")[1:-1]]

        recipient, identity = (f"add-{kind} {good[kind]}\n" for kind in ("recipient", "identity"))
        wrap = "wrap-file-key\n" + "A" * 22
        first, second = replies("recipient", wrap, recipient, wrap)
        for machine, stanzas, expected in (
            ("recipient", [recipient, f"add-recipient {denied['recipient']}\n", wrap], ["error recipient 1"]),
            ("recipient", [recipient, "add-identity junk\n", wrap], ["error identity 0"]),
            ("identity", [identity, "recipient-stanza 0 other\n", first, first, second], ["file-key 0", "file-key 1"]),
            ("identity", [identity, "add-identity junk\n", first], ["error identity 1"]),
            ("identity", [identity, first, "recipient-stanza 0 aspen\n", second], ["error stanza 0 1", "file-key 1"]),
        ):
            self.assertEqual([each.splitlines()[0] for each in replies(machine, *stanzas)], expected)

    def verify(self, root, cas, leaf, *options):
        v = self.vault
        (v.folder / "root.pem").write_text(root)
        (v.folder / "leaf.pem").write_text(leaf)
        (v.folder / "crls.pem").write_text("".join(v.ok("crl", ca) for ca in cas))
        command = "openssl verify -x509_strict -crl_check -CRLfile crls.pem -CAfile root.pem -untrusted leaf.pem"
        done = v.tool(*command.split(), *options, "leaf.pem")
        return (done.stdout + done.stderr).decode()

    def csr(self, subject, *options, key="rsa:2048"):
        command = "openssl", "req", "-new", "-newkey", key, "-nodes", "-keyout", "own.key", "-subj", subject
        return self.vault.tool_ok(*command, *options)

    def test_openssl_accepts_certificates_until_they_are_revoked(self):
        v, cas, everything = self.vault, ["v/root", "v/issuing"], ["-crl_check_all", "-purpose", "sslserver"]
        root = v.ok("ca", "create", "v/root", "--common-name", "Société Root", "--ttl", "10000d")
        v.ok("ca", "create", "v/issuing", "--common-name", "Issuing", "--parent", "root")
        v.fails("may not sign other CAs", "ca", "create", "v/deep", "--common-name", "Deep", "--parent", "v/issuing")
        v.ok("role", "put", "v/web", *"--ca issuing --domain example.test --subdomains --network 10.0.0.0/9".split())
        leaf = v.ok("issue", "v/web", "WWW.example.test", "10.127.0.1", "--key-out", v.folder / "leaf.key")
        names = "-verify_hostname", "www.example.test", "-verify_ip", "10.127.0.1"
        self.assertEqual(self.verify(root, cas, leaf, *everything, *names), "leaf.pem: OK\n")
        self.handshake()
        key = (v.folder / "leaf.key").read_text()
        leaf = v.ok("issue", "v/web", "www.example.test", "10.127.0.1", "--key-out", v.folder / "leaf.key")
        self.assertEqual(self.verify(root, cas, leaf, *everything, *names), "leaf.pem: OK\n")
        self.assertEqual((v.folder / "leaf.key").read_text(), key)
        self.handshake()
        v.fails("not an unencrypted private key", "issue", "v/web", "example.test", "--key-out", v.key)

        serial = v.tool_ok("openssl", "x509", "-in", "leaf.pem", "-noout", "-serial").decode().strip()
        v.fails("no record", "revoke", "v/root", serial)
        v.ok("revoke", "v/issuing", serial)
        self.assertIn("certificate revoked", self.verify(root, cas, leaf))
        self.assertRegex(v.ok("certificates", "v/issuing"), r"www.example.test .* revoked")

        greedy = "-addext", "basicConstraints=critical,CA:TRUE", "-addext", "subjectAltName=DNS:b.example.test"
        second = v.ok("issue", "v/web", "--csr", "-", stdin=self.csr("/CN=a.example.test", *greedy))
        self.assertEqual(self.verify(root, cas, second, *everything, names[0], "b.example.test"), "leaf.pem: OK\n")
        self.assertIn(b"CA:FALSE", v.tool_ok("openssl", "x509", "-in", "leaf.pem", "-noout", "-text"))

        foreign = self.csr("/CN=a.example.test", "-addext", "subjectAltName=DNS:other.test", key="ed25519")
        v.fails("does not allow `other.test`", "issue", "v/web", "--csr", "-", stdin=foreign)
        v.fails("2,048", "issue", "v/web", "--csr", "-", stdin=self.csr("/CN=a.example.test", key="rsa:1024"))
        v.fails("not a CSR", "issue", "v/web", "--csr", "-", stdin=MARKER)
        v.fails("at most 2592000 s", "issue", "v/web", "example.test", "--ttl", "31d", "-o", "json")
        roles = v.ticket("--manage-roles", "")
        v.fails("ca/root", "role", "put", "v/mine", "--ca", "root", "--domain", "test", ticket=roles)

        # Only its parent revokes an intermediate, which then issues nothing, even once the parent is gone.
        serial = v.json("ca", "info", "v/issuing")["serial"]
        v.ok("ca", "create", "v/stranger", "--common-name", "Société Root")
        v.ok("revoke", "v/stranger", serial, "--force")
        v.json("issue", "v/web", "example.test")
        v.ok("revoke", "v/root", serial)
        self.assertIn("certificate revoked", self.verify(root, cas, second, *everything))
        v.ok("ca", "remove", "v/root", "--yes")
        v.fails("`v/issuing` is revoked", "issue", "v/web", "example.test", "-o", "json")

    def handshake(self):
        folder = self.vault.folder
        serving = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        serving.load_cert_chain(folder / "leaf.pem", folder / "leaf.key")
        up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
        trusting = ssl.create_default_context(cafile=folder / "root.pem")
        client = trusting.wrap_bio(down, up, server_hostname="www.example.test")
        for side in client, serving.wrap_bio(up, down, server_side=True):
            with self.assertRaises(ssl.SSLWantReadError):
                side.do_handshake()
        client.do_handshake()

    def test_an_external_root_signs_an_intermediate(self):
        v, usage = self.vault, "keyUsage=critical,keyCertSign,cRLSign"
        (v.folder / "ca.csr").write_text(v.ok("ca", "create", "v/sub", "--common-name", "Sub", "--external"))
        (v.folder / "extensions").write_text(f"basicConstraints=critical,CA:TRUE,pathlen:0\n{usage}\n")
        root = self.csr("/CN=Offline", "-x509", "-addext", usage, key="ed25519")
        (v.folder / "offline.pem").write_bytes(root)
        signed = v.tool_ok(*"openssl x509 -req -in ca.csr -CA offline.pem -CAkey own.key -extfile extensions".split())
        v.fails("not for this CA's key", "ca", "import", "v/sub", "-", stdin=root)
        v.ok("ca", "import", "v/sub", "-", stdin=signed + root)
        v.ok("role", "put", "v/hosts", "--ca", "sub", "--domain", "host.test")
        leaf = v.json("issue", "v/hosts", "host.test")
        self.assertEqual(self.verify(root.decode(), ["v/sub"], leaf["certificate"] + leaf["chain"]), "leaf.pem: OK\n")
        v.ok("issue", "v/hosts", "host.test", "--key-out", v.folder / "own.key")
        with (v.folder / "extensions").open("a") as extensions:
            extensions.write("policyConstraints=critical,requireExplicitPolicy:0\n")
        signed = v.tool_ok(*"openssl x509 -req -in ca.csr -CA offline.pem -CAkey own.key -extfile extensions".split())
        v.fails("requires a certificate policy", "ca", "import", "v/sub", "-", stdin=signed + root)
        v.ok("issue", "v/hosts", "--csr", "-", stdin=self.csr("/CN=host.test", "-sha1"))


if __name__ == "__main__":
    unittest.main()
