"""Each executor with a runner killed midway, and stock Nix as the cache's judge. usage: executors_long_test.py ASPEN"""

import json
import os
import shutil
import subprocess
import tempfile
import unittest
import urllib.error
import urllib.request
from pathlib import Path

from ci_case import JUDGES, Repo, alive, descendants, require_sandbox, start_runner, states, steps, used_folders
from layer_case import Cluster, in_store, until

# `slow` waits for long enough to kill its runner. The twins have equal archives.
FLAKE = """{
  outputs = { self }:
    let
      make = name: script: derivation {
        inherit name;
        system = "x86_64-linux";
        builder = "${./bin}/sh";
        args = [ "-c" script ];
      };
      library = make "library" "test ! -e /usr && echo compiled && echo books >$out";
    in {
      packages.x86_64-linux = {
        default = make "app" "echo ${library} >$out";
        slow = make "slow" "echo started; sleep 4; echo made >$out";
        one = make "one" "echo twin >$out";
        two = make "two" "echo twin >$out";
        stamped = make "stamped" "echo ${self.rev} ${toString [ self.revCount self.lastModified ]} >$out";
        split = derivation ((make "split" "echo bin >$bin; echo out >$out").drvAttrs // { outputs = [ "bin" "out" ]; });
      };
    };
}"""
KERNEL = "--emulate", "--kernel", JUDGES / "kernel"


def http(url, data=None):
    """The status and the body. With `data` it is a PUT."""
    request = urllib.request.Request(url, data, method="GET" if data is None else "PUT")
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as reply:
            return reply.status, reply.read()
    except urllib.error.HTTPError as error:
        return error.code, error.read()


class Executors(unittest.TestCase):
    def setUp(self):
        require_sandbox()
        self.cluster = self.enterContext(Cluster(3))
        self.repo = Repo(self.cluster, "shop")
        self.key = self.cluster.folder / "cache.key"

    def nix(self, *words, store=None, stdin=""):
        """Nix with a private store and no settings, substituters or registries of the machine's."""
        home = self.cluster.folder / "nix-home"
        shutil.rmtree(home, ignore_errors=True)  # it remembers narinfos
        home.mkdir()
        (home / "nix.conf").write_text(
            "experimental-features = nix-command flakes\nsubstituters =\nbuild-users-group =\nuse-registries = false\n"
            f"flake-registry = {home}/registry.json\nstore = {store or self.store()}\n"
        )
        environment = {"PATH": os.environ["PATH"], "HOME": str(home), "NIX_CONF_DIR": str(home)}
        command = ["nix", "--option", "substitute", "true", *map(str, words)]
        return subprocess.run(command, input=stdin, env=environment, capture_output=True, text=True, timeout=120)

    def store(self):
        return Path(tempfile.mkdtemp(dir=self.cluster.folder))

    def key_pair(self):
        secret = self.nix("key", "generate-secret", "--key-name", "shop-1").stdout
        return secret, self.nix("key", "convert-secret-to-public", stdin=secret).stdout

    def add_flake(self):
        (self.repo.path / "flake.nix").write_text(FLAKE)
        (self.repo.path / "bin").mkdir()
        shutil.copy("/bin/busybox", self.repo.path / "bin/sh")
        secret, self.public = self.key_pair()
        self.key.write_text(secret)

    def substitute(self, url, path, key):
        store = self.store()
        done = self.nix(
            "build",
            "--no-link",
            "--max-jobs",
            0,
            "--substituters",
            url,
            "--trusted-public-keys",
            key,
            path,
            store=store,
        )
        return done, store

    def test_one_pipeline_on_all_executors_with_a_runner_killed_in_each(self):
        repo, cluster = self.repo, self.cluster
        self.add_flake()
        script = "touch used; echo started; test $CI_ATTEMPT != 1 || sleep 1000; "
        guest = 'cat result host >guest; uname -r; ls /sys/class/net; printf %s "$WORD" >>guest; sleep 1000 &'
        pipeline = steps(
            shell={"run": script + "echo shell >host", "artifacts": ["host"]},
            nix={"executor": "nix", "flake": ".#slow", "needs": ["shell"], "artifacts": ["result"]},
            vm={
                "executor": "vm",
                "run": script + guest,
                "needs": ["shell", "nix"],
                "artifacts": ["guest"],
                "env": {"WORD": "it's $x"},
            },
        )
        repo.push(pipeline)
        options = "--lease=3s", "--nix-key", self.key, *KERNEL
        for step in "shell", "nix", "vm":
            runner = start_runner(cluster, *options)
            repo.await_log(1, step, "started")
            processes = descendants(runner.process.pid)
            self.assertGreater(len(processes), 2)
            runner.kill()
            until(lambda: not any(map(alive, processes)))  # noqa: B023
        start_runner(cluster, *options)
        run = repo.wait(1)
        self.assertEqual([(step["attempt"], step["losses"]) for step in run["steps"]], [(2, 1)] * 3)
        self.assertEqual(repo.ci("artifact", 1, "vm", "guest"), "made\nshell\nit's $x")
        self.assertRegex(repo.log(1, "vm"), r"under emulation\nstarted\n\S+-cloud-amd64\nlo\n$")
        until(lambda: not used_folders(cluster))
        self.assertNotIn(str(cluster.folder), Path("/proc/mounts").read_text())

    def test_a_guest_fails_with_its_status_or_its_console(self):
        runner = start_runner(self.cluster, *KERNEL)
        self.repo.push(steps(a={"executor": "vm", "run": "echo oops >/dev/stderr; ! touch /usr/x; exit 9"}))
        self.assertEqual(self.repo.wait(1, "failed")["steps"][0]["error"], "exit status 9", self.repo.log(1, "a"))
        self.assertRegex(self.repo.log(1, "a"), "oops\n.*Read-only")
        runner.end()

        # Without its modules the guest cannot mount the share.
        broken = self.store()
        shutil.copytree(JUDGES / "kernel/boot", broken / "boot")
        (broken / "lib/modules" / next((JUDGES / "kernel/lib/modules").iterdir()).name).mkdir(parents=True)
        self.repo.ci("retry", 1)
        for option, words in (("--boot-timeout=200ms", "under emulation"), ("--emulate", "Kernel panic")):
            before = self.repo.ci("logs", 1).count(words)
            runner = start_runner(self.cluster, "--kernel", broken, option)
            until(lambda: "could not run it" in runner.errors())  # noqa: B023
            until(lambda: self.repo.ci("logs", 1).count(words) > before)  # noqa: B023
            runner.end()
        self.assertEqual(states(self.cluster.json("ci", "show", "shop", 1)), {"a": "queued"})

    def test_a_guests_processes_get_sigterm_and_the_grace_period(self):
        runner = start_runner(self.cluster, *KERNEL)
        script = """sh -c 'trap "sleep 1; echo drained" TERM; echo started; sleep 600 & wait'; exit"""
        self.repo.push(steps(a={"executor": "vm", "run": script}))
        self.repo.await_log(1, "a", "started")
        runner.end()
        self.assertIn("drained", self.repo.log(1, "a"))

    def test_a_flake_builds_as_in_a_clone(self):
        repo = self.repo
        self.add_flake()
        (repo.path / "app").mkdir()
        (repo.path / "app/flake.nix").write_text(FLAKE.replace("./bin", "../bin"))
        repo.git("commit", "--allow-empty", "-m", "first")
        start_runner(self.cluster)
        stamped = {"executor": "nix", "flake": "./app#stamped", "artifacts": ["result"]}
        split = {"executor": "nix", "flake": ".#split", "artifacts": ["result", "result-bin"]}
        repo.push(steps(stamped=stamped, split=split))
        repo.wait(1)
        self.assertEqual(
            repo.ci("artifact", 1, "stamped", "result").strip(), repo.git("log", "-1", "--format=%H 2 %ct")
        )
        self.assertEqual(repo.ci("artifact", 1, "split", "result-bin"), "bin\n")

    def test_nix_substitutes_from_the_cache_and_refuses_another_key(self):
        repo, cluster = self.repo, self.cluster
        self.add_flake()
        start_runner(cluster, "--nix-key", self.key)
        url = cluster.start("ci", "cache", "shop").line()
        cluster.ok("repo", "edit", "shop", "--branch", "main")
        repo.push(steps(a={"executor": "nix"}), "refs/heads/idea")
        (path,) = repo.wait(1)["steps"][0]["outputs"]
        narinfo = f"{url}/{path[11:43]}.narinfo"
        self.assertEqual(http(narinfo)[0], 404)  # the branch is not trusted
        repo.push()
        repo.wait(2)
        self.assertIn("compiled", repo.log(2, "a"))
        repo.push(ref="refs/heads/idea")
        repo.wait(3)
        self.assertNotIn("compiled", repo.log(3, "a"))

        cluster.leader().kill()
        done, store = self.substitute(url, path, self.public)
        self.assertEqual(done.returncode, 0, done.stderr)
        library = Path(f"{store}{path}").read_text().strip()
        self.assertEqual(Path(f"{store}{library}").read_text(), "books\n")
        done, store = self.substitute(url, path, self.key_pair()[1])
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("not signed by any of the keys", done.stderr)
        self.assertFalse(Path(f"{store}{path}").exists())

    def test_the_first_upload_wins_and_eviction_leaves_no_path_without_its_archive(self):
        repo, cluster = self.repo, self.cluster
        self.add_flake()
        start_runner(cluster, "--nix-key", self.key)
        repo.push(steps(**{name: {"executor": "nix", "flake": f".#{name}"} for name in ("one", "two", "missing")}))
        run = repo.wait(1, "failed")
        self.assertEqual(states(run), {"missing": "failed", "one": "passed", "two": "passed"})
        one, two = (step["outputs"][0] for step in run["steps"][1:])
        upload = cluster.start("ci", "cache", "shop", "--write").line()
        url, name = upload.rpartition("/")[0], f"{one[11:43]}.narinfo"
        first = http(f"{url}/{name}")[1]

        other = first.replace(b"Compression: zstd", b"Compression: none")
        self.assertEqual(http(f"{url}/{name}", other)[0], 403)
        self.assertEqual(http(f"{upload}/{name}", other)[0], 200)
        self.assertEqual(http(f"{url}/{name}")[1], first)
        self.assertEqual(http(f"{upload}/{two[11:43]}.narinfo", first)[0], 400)
        self.assertEqual(http(f"{upload}/../other", b"x")[0], 404)

        store = self.substitute(url, one, self.public)[1]
        self.assertEqual(repo.ci("evict", one), "1 evicted\n")
        cluster.ok("blob", "gc")
        self.assertEqual(http(f"{url}/{name}")[0], 404)
        self.assertEqual(http(f"{upload}/{name}", first)[0], 400)  # without its archive
        self.assertEqual(self.substitute(url, two, self.public)[0].returncode, 0)

        # An archive that has lost its pin hides its path, and copying repairs that.
        for _ in range(2):
            copied = self.nix("copy", "--to", f"{upload}?compression=none", one, store=store)
            self.assertEqual(copied.returncode, 0, copied.stderr)
            self.assertEqual(self.substitute(url, one, self.public)[0].returncode, 0)
            digest = json.loads(cluster.ok("kv", "get", f"ci/shop/nix/{one[11:43]}"))["digest"]
            cluster.ok("blob", "unpin", digest, in_store(f"ci/shop/nix/{one[11:43]}"))
            self.assertEqual(http(f"{url}/{name}")[0], 404)

    def test_endless_nickel_and_an_endless_log_are_cut_off(self):
        start_runner(self.cluster, "--nickel", JUDGES / "nickel")
        (self.repo.path / ".aspen/ci.ncl").write_text("let rec f = fun x => 1 + f (x + 1) in f 0")
        self.repo.push()
        self.assertIn("endless recursion", self.repo.wait(1, "failed")["error"])
        self.repo.push(steps(a="yes | head -c 40000000; echo last"))
        self.repo.wait(2)
        log = self.repo.log(2, "a")
        self.assertLess(len(log), 17 << 20)
        self.assertRegex(log[-70000:], r"(?s)longer than 16 MiB.*last\n$")


if __name__ == "__main__":
    unittest.main()
