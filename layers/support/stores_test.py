"""Every route of a layer into a store, with tickets that may not use that store."""

import contextlib
import http.client
import json
import os
import subprocess
import tempfile
import unittest
from collections.abc import Callable
from pathlib import Path

from cli_case import ASPEN
from decoys import Decoys
from layer_case import SECONDS_MAX, Cluster, in_store, until

STORES = "", "red", "blue"
LAYERS = "sql", "secrets", "forge", "mirror", "console"
# What the routes below need, on prefixes that no store's name has.
USUAL = [f"{permission}:" for permission in ("call", "subscribe", "log-read")] + [
    f"{permission}:{prefix}"
    for permission in ("kv-read", "kv-write", "blob-read")
    for prefix in ("app/", "secrets/", "forge/")
]


def content(store: str) -> str:
    return f"of-{store or 'default'}"


def text(done: subprocess.CompletedProcess[bytes]) -> str:
    return (done.stdout + done.stderr).decode(errors="replace")


class Stores(unittest.TestCase):
    """Three stores hold the same names with other content, and each has its own servers."""

    cluster: Cluster
    copy: Cluster
    console: dict[str, str]

    @classmethod
    def setUpClass(cls) -> None:
        if not all((Path(ASPEN).parents[1] / f"lib/aspen-{layer}.so").exists() for layer in LAYERS):
            raise unittest.SkipTest(f"it needs the layers {', '.join(LAYERS)}")
        cls.cluster, cls.copy = (cls.enterClassContext(Cluster(1)) for _ in range(2))
        os.environ.update(XDG_CACHE_HOME=str(cls.cluster.folder), GIT_CONFIG_GLOBAL="/dev/null")
        for store in STORES:
            cls.fill(store)
        cls.copy.ok("store", "create", "green")
        for store in "", "green":
            cls.copy.start("mirror", "run", store=store).line()
        cls.console = json.loads(cls.cluster.start("ui", "--listen=127.0.0.1:0", "-o", "json", store="red").line())

    @classmethod
    def fill(cls, store: str) -> None:
        cluster, key = cls.cluster, cls.cluster.folder / f"{store}.key"
        if store:
            cluster.ok("store", "create", store)
        cluster.ok("kv", "put", "app/1", content(store), store=store)
        cluster.ok("secret", "init", "v", "--key-file", key, store=store)
        keeper = "secret", "serve", "v", "--key-file", key
        for server in keeper, ("sql", "serve"), ("repo", "serve"), ("mirror", "run"):
            cluster.start(*server, store=store).line()
        cluster.ok("secret", "put", f"v/{content(store)}", stdin=b"x", store=store)
        cluster.ok("secret", "put", "v/password", stdin=content(store).encode(), store=store)
        cluster.ok("repo", "create", "app", store=store)
        assert "new branch" in cls.push(cluster.ticket, store, "main")

    @classmethod
    def push(cls, ticket: str, store: str, branch: str) -> str:
        """The URL alone names the store. The commit's text is stored without compression."""
        script = """git init -q; git -c user.name=A -c user.email=a@example.org commit -qm "$0" --allow-empty
                    git -c core.compression=0 push "$1" "HEAD:refs/heads/$2" """
        command = ["sh", "-c", script, content(store), f"aspen://app?store={store}" if store else "aspen://app", branch]
        where, environment = tempfile.mkdtemp(dir=cls.cluster.folder), cls.cluster.environment(ticket, "")
        return text(subprocess.run(command, cwd=where, env=environment, capture_output=True, timeout=SECONDS_MAX))

    def ask(self, route: str, credential: str, **parameters: object) -> str:
        with contextlib.closing(http.client.HTTPConnection(self.console["api"].split("/")[2], timeout=60)) as link:
            link.request("POST", f"/api/v1/{route}", json.dumps(parameters), {"Authorization": f"Bearer {credential}"})
            return link.getresponse().read().decode()

    # Each route gives what the ticket gets of the store, or the refusal.

    def sql_server(self, ticket: str, store: str) -> str:
        query = "select value from kv where key glob 'app/*'"
        return text(self.cluster.run("sql", query, "--federate=always", ticket=ticket, store=store))

    def keeper(self, ticket: str, store: str) -> str:
        return text(self.cluster.run("secret", "get", "v/password", ticket=ticket, store=store))

    def gate(self, ticket: str, store: str) -> str:
        branch = os.urandom(4).hex()
        said = self.push(ticket, store, branch)
        stored = self.cluster.run("kv", "get", f"forge/app/refs/heads/{branch}", store=store).returncode == 0
        return content(store) if stored else said

    def console_route(self, ticket: str, store: str) -> str:
        return self.ask("keys/get", ticket, key="app/1", store=store)

    def blob_by_pin(self, ticket: str, store: str) -> str:
        rows = self.cluster.json("kv", "list", "--prefix", "forge/app/packs/", store=store)["entries"]
        done = self.cluster.run("blob", "get", rows[0]["key"].rpartition("/")[2], ticket=ticket)
        return content(store) if done.stdout.startswith(b"PACK") else text(done)

    def access_log(self, ticket: str, store: str) -> str:
        return text(self.cluster.run("log", "read", in_store("secrets/v/access", store), ticket=ticket))

    def event_channel(self, ticket: str, store: str) -> str:
        reader = self.cluster.start("sub", in_store("forge/app/pushes", store), ticket=ticket)
        self.addCleanup(reader.kill)
        assert reader.process.stdout
        os.set_blocking(reader.process.stdout.fileno(), False)

        def heard() -> str:
            assert reader.process.stdout
            self.push(self.cluster.ticket, store, os.urandom(4).hex())
            return content(store) if reader.process.stdout.read() else "" if reader.running() else reader.errors()

        return until(heard)

    def service(self, name: str, method: str) -> Callable[[str, str], str]:
        """Goes past the layer's client, which would stop at its own first read of the store."""

        def call(ticket: str, store: str) -> str:
            said = text(self.cluster.run("call", f"{in_store(name, store)}.{method}", "{}", ticket=ticket))
            return said if "ticket" in said else content(store)

        return call

    def made(self, *words: str) -> str:
        return self.cluster.ok(*words, store="blue").strip()

    def test_every_route_needs_the_right_to_its_store(self) -> None:
        outsider = self.cluster.restricted(*USUAL)
        confined = self.cluster.restricted(*(in_store(entry, "blue") for entry in USUAL))
        reader = self.made("secret", "ticket", "v", "--read", "")
        writer = self.made("repo", "ticket", "app", "--role", "write")
        mirror = self.made("mirror", "ticket", "--prefix", "app/")
        rows: list[tuple[str, Callable[[str, str], str], str]] = [
            ("SQL server", self.sql_server, confined),
            ("SQL service", self.service("sql", "run1"), confined),
            ("keeper", self.keeper, reader),
            ("keeper's service", self.service("secrets/v/keeper", "call"), reader),
            ("gate", self.gate, writer),
            ("gate's service", self.service("forge/_gate", "push"), writer),
            ("feed", self.service("mirror/source", "pull"), mirror),
            ("console", self.console_route, confined),
            ("blob by pin", self.blob_by_pin, writer),
            ("access log", self.access_log, confined),
            ("event channel", self.event_channel, writer),
        ]
        for name, route, of_blue in rows:
            with self.subTest(name):
                self.assertIn(content(""), route(outsider, ""))
                self.assertIn(content("blue"), route(of_blue, "blue"))
                for ticket, store in (outsider, "red"), (of_blue, "red"), (of_blue, ""):
                    said = route(ticket, store)
                    self.assertNotIn("of-", said, store)
                    self.assertRegex(said, "ticket|no SQL server", store)

    def test_a_server_gives_no_log_of_another_store(self) -> None:
        outsider, log = self.cluster.restricted(*USUAL), in_store("secrets/v/access", "red")
        for query in "select * from records", f"select * from records where log = '{log}'":
            self.assertNotIn("of-red", text(self.cluster.run("sql", query, "--federate=always", ticket=outsider)))
        self.assertIn("of-red", self.cluster.ok("sql", "select * from records", "-o", "json", store="red"))
        self.copy.ok("mirror", "add", "log", "--from", outsider, "--event-log", log, "--into", "stolen")
        self.assertIn("lacks", text(self.copy.run("mirror", "wait", "log", "-o", "json")))

    def test_a_mirror_copies_the_store_of_its_ticket(self) -> None:
        pairs = [(source, target) for source in ("", "red") for target in ("", "green")]
        for source, target in pairs:
            ticket = self.cluster.ok("mirror", "ticket", "--prefix", "app/", "--repo", "app", store=source).strip()
            name = content(source)
            for mirror, kind, of, into in ("keys", "--prefix", "app/", f"{name}/"), ("repo", "--repo", "app", name):
                self.copy.ok("mirror", "add", name + mirror, "--from", ticket, kind, of, "--into", into, store=target)
        for source, target in pairs:
            name = content(source)
            for mirror in "keys", "repo":
                self.copy.ok("mirror", "wait", name + mirror, store=target)
            self.assertEqual(self.copy.ok("kv", "get", f"{name}/1", store=target).strip(), name)
            self.assertIn(name, self.copy.ok("repo", "log", name, store=target))
            pins = [pin for blob in self.copy.json("blob", "list")["blobs"] for pin in blob["pins"]]
            self.assertIn(in_store(f"forge/{name}/packs", target), pins)
        self.assertEqual([pin for pin in pins if pin.count("@store=") > ("green" in pin)], [])

    def test_a_mirror_of_plain_blobs_keeps_their_names(self) -> None:
        def pins() -> list[str]:
            return [pin for blob in self.copy.json("blob", "list")["blobs"] for pin in blob["pins"] if "media/" in pin]

        digest = self.cluster.ok("blob", "put", "--pin", "media/plain", stdin=b"plain").strip()
        self.cluster.ok("blob", "put", "--pin", in_store("media/other", "red"), stdin=b"other")
        ticket = self.made("mirror", "ticket", "--blobs", "media/")
        self.copy.ok("mirror", "add", "media", "--from", ticket, "--blobs", "media/", store="green")
        self.copy.ok("mirror", "wait", "media", store="green")
        self.assertEqual(pins(), ["media/plain"])
        self.cluster.ok("blob", "unpin", digest, "media/plain")
        until(lambda: not pins())

    def test_a_clone_refuses_another_store(self) -> None:
        where, environment = Path(tempfile.mkdtemp(dir=self.cluster.folder)), self.cluster.environment(None, "")
        clone = ["git", "clone", "-q", "aspen://app?store=blue", "."]
        subprocess.run(clone, cwd=where, env=environment, check=True, capture_output=True, timeout=SECONDS_MAX)
        self.cluster.ok("issue", "list", cwd=where, store="blue")
        self.assertIn("a clone of the store `blue`", text(self.cluster.run("issue", "list", cwd=where, store="red")))

    def test_decoys_notice_a_change_and_a_call(self) -> None:
        with Cluster(1) as cluster:
            decoys = Decoys(cluster)
            decoys.before(["sql"])
            put, query = ("kv", "put", "key", "x"), ("sql", "select * from kv", "--federate=always")
            for words, found in (put, "key"), (query, "calls"):
                cluster.ok(*words, store="")
                self.assertRaisesRegex(AssertionError, f"touched: .*'{found}'", decoys.check)

    def test_the_console_names_its_store_and_lists_those_of_the_ticket(self) -> None:
        token, blue = self.console["token"], self.cluster.restricted(in_store("kv-read:app/", "blue"))
        self.assertEqual((self.console["store"], json.loads(self.ask("session", token))["store"]), ("red", "red"))
        self.assertIn("of-red", self.ask("keys/get", token, key="app/1"))
        self.assertIn("of-blue", self.ask("sql/query", token, query="select * from kv limit 1", store="blue"))
        self.assertIn("NOT_FOUND", self.ask("keys/list", token, store="none"))
        self.assertIn("PERMISSION_DENIED", self.ask("keys/get", blue, key="app/1"))
        for credential, names in (token, ["blue", "red"]), (blue, ["blue"]):
            self.assertEqual([each["name"] for each in json.loads(self.ask("stores/list", credential))["items"]], names)


if __name__ == "__main__":
    unittest.main()
