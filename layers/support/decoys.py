"""What the default store holds while a layer's tests run in a named store (ASPEN_TEST_STORE).

Whatever a test makes gets a decoy of the same name with other content, and each layer that it uses gets the default
store's server. A layer that strays from its store then gives a wrong answer, changes a decoy or calls such a server.
"""

import base64
import json
import os
import re
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

DECOYS_OF_A_KIND_MAX = 40
SERVERS = {"sql": ("sql", "serve"), "repo": ("repo", "serve"), "mirror": ("mirror", "run", "--no-pull")}
LAYERS_PIN = re.compile(r"(^|/)(forge|ci|fuse|deploy)/")


class Decoys:
    def __init__(self, cluster: Any) -> None:
        self.cluster, self.folder = cluster, Path(tempfile.mkdtemp(prefix="decoys-", dir=cluster.folder))
        self.planted: dict[str, set[str]] = {}
        self.servers: list[Any] = []
        self.paused = False  # while the disk is full
        self.expected = self._state()

    def before(self, words: list[str]) -> None:
        if words[0] in SERVERS:
            self._plant("server", words[0], lambda _: self._serve(*SERVERS[words[0]]))
        elif words[0] == "mount" and "--volume" in words[:-1] and os.access("/dev/fuse", os.W_OK):
            self._plant("volume", words[words.index("--volume") + 1], self._volume)

    def after(self, words: list[str], stdin: bytes) -> None:
        """Requires: the command has succeeded."""
        match [word for at, word in enumerate(words) if "--timeout" not in (word, words[at - 1])]:
            case ["secret", "init", vault, *_]:
                self._plant("vault", vault, self._vault)
            case ["secret", "put", path, *_]:
                self._plant("secret", path, lambda _: self._try("secret", "put", path, stdin=b"decoy"))
            case ["repo", "create", name, *_]:
                self._plant("repository", name, self._repository)
            case ["dns", "set", name, *_] | ["dns", "import", name, *_]:
                self._plant("record", name, lambda _: self._try("dns", "set", name, "TXT", "decoy"))
            case ["doc", "set" | "apply", name, *_]:
                self._plant("document", name, lambda _: self._try("doc", "set", name, "/decoy", "true"))
            case ["kv", "put", key, *_]:
                self._plant("key", key, self._key)
            case ["kv", "txn", "-", *_]:
                for key in [step["put"] for step in json.loads(stdin).get("then", []) if "put" in step][:2]:
                    text = key if isinstance(key, str) else base64.b64decode(key["base64"]).decode(errors="replace")
                    self._plant("key", text.replace("\0", ""), self._key)

    def check(self) -> None:
        for server in self.servers:
            assert server.running(), f"a server of the default store has ended: {server.errors()}"
        found = self._state()
        changed = sorted(str(each) for each in found.items() ^ self.expected.items())
        self.expected = found
        assert not changed, f"the default store was touched: {changed[:10]}"

    def _plant(self, kind: str, name: str, make: Callable[[str], object]) -> None:
        names = self.planted.setdefault(kind, set())
        if self.paused or name in names or len(names) == DECOYS_OF_A_KIND_MAX:
            return
        names.add(name)
        self.check()
        make(name)
        self.expected = self._state()

    def _try(self, *words: object, stdin: bytes = b"") -> None:
        """A test may use a name that only its own settings allow."""
        self.cluster.run(*words, stdin=stdin, store="")

    def _serve(self, *words: object) -> None:
        self.servers.append(self.cluster.start(*words, store=""))
        self.servers[-1].line()

    def _key(self, key: str) -> None:
        if not any(key.startswith(f"{layer}/") for layer in ("mirror", "forge", "secrets", "fuse", "docs", "dns")):
            self._try("kv", "put", key, "decoy")  # those would keep the default store's layer from starting

    def _vault(self, vault: str) -> None:
        key = self.folder / f"{vault}.key"
        if self.cluster.run("secret", "init", vault, "--key-file", key, store="").returncode == 0:
            self._serve("secret", "serve", vault, "--key-file", key)

    def _repository(self, name: str) -> None:
        self._try("repo", "create", name)
        script = """git init -q; git -c user.name=D -c user.email=d@example.org commit -qm decoy --allow-empty
                    git push "$0" HEAD:refs/heads/main"""
        where, environment = tempfile.mkdtemp(dir=self.folder), self.cluster.environment(store="")
        environment |= {"XDG_CACHE_HOME": str(self.folder), "GIT_CONFIG_GLOBAL": "/dev/null"}
        subprocess.run(["sh", "-c", script, f"aspen://{name}"], cwd=where, env=environment, capture_output=True)

    def _volume(self, name: str) -> None:
        if not re.fullmatch(r"\w[\w.-]{0,63}", name):
            return
        where = Path(tempfile.mkdtemp(dir=self.folder))
        mount = self.cluster.start("mount", where, "--volume", name, store="")
        mount.line()
        (where / "decoy").write_bytes(os.urandom(600_000))
        mount.end()

    def _state(self) -> dict[tuple[str, str], object]:
        """The default store's keys, the pins and logs that layers make for it, and the calls of its servers."""

        def ask(*words: str) -> Any:
            return self.cluster.json(*words, "--timeout", "1m", store="")

        state: dict[tuple[str, str], object] = {}
        for entry in ask("kv", "list", "--prefix", "", "--keys-only")["entries"]:
            if not entry["key"].endswith("/vault.changed"):  # an idle keeper writes it
                state["key", entry["key"]] = entry["mod_revision"]
        for blob in ask("blob", "list")["blobs"]:
            for pin in blob["pins"]:
                if "@store=" not in pin and LAYERS_PIN.search(pin):
                    state["pin", f"{pin} {blob['digest']}"] = True
        for log in ask("log", "list")["logs"] if "vault" in self.planted else []:
            if log["name"].endswith("/access"):
                state["log", log["name"]] = log["end"]
        for service, calls in self._calls().items():
            state["calls", service] = calls
        return state

    def _calls(self) -> dict[str, int]:
        calls: dict[str, int] = {}
        lines = self.cluster.ok("metrics", "--timeout", "2s", store="") if self.servers else ""
        for service, count in re.findall(r'^aspen_rpc_served_total\{.*service="([^"]*)".*\} (\d+)', lines, re.M):
            if re.fullmatch("sql|forge/_gate|mirror/source|secrets/.*/keeper", service) and count != "0":
                calls[service] = calls.get(service, 0) + int(count)
        return calls
