"""What real builds need: history, toolchains, reports and large folders. usage: builds_test.py ASPEN"""

import io
import os
import re
import subprocess
import tarfile
import unittest

from ci_case import Repo, TeamCase, steps

SITE = """mkdir -p site/pages site/empty lib; cd site; echo deny >.htaccess; echo run >tool; chmod 4700 tool
    for n in $(seq 300); do echo $n >pages/$n.html; done; ln pages/1.html same; ln -s pages/1.html index.html
    ln -s /etc outside; cd ../lib; echo code >x.so.1; ln -s x.so.1 x.so; mkdir ../few; echo one >../few/.a"""

UNPRIVILEGED = "unshare", "--map-user=1000", "--map-group=1000"
PUBLIC = {
    *("/etc/maven/m2.conf", "/etc/java-9/net.properties", "/etc/php/8/cli/conf.d/json.ini"),
    *("etc/tool", "maven-3/conf/toolchains.xml", "lib/node_modules/npm/index.js", "disk/tool"),
    *("granted/key", "etc/yarnrc"),
}
# A private /etc and /usr/local for the runner, with made-up settings.
HOST = f"""mount -t tmpfs -o mode=755 tmpfs /usr/local; cd /usr/local; cp -a /etc/ld.so.cache .; umask 022
    mount -t tmpfs tmpfs /etc; mv ld.so.cache /etc; mkdir disk; mount -t tmpfs tmpfs disk
    for file in {" ".join(PUBLIC)} /etc/maven/settings.xml /etc/java-9/jmx.password /etc/java-9/own/key /etc/pip.conf \
        /etc/php/8/cli/php.ini ./pip.conf etc/npmrc etc/pip.conf.bak etc/gitconfig etc/key maven-3/conf/settings.xml \
        lib/node_modules/npm/npmrc app/key closed/file closed/etc/npmrc disk/key
    do mkdir -p "${{file%/*}}"; echo "value $file" >"$file"; done; ln -s maven-3 maven
    chmod go= /etc/java-9/jmx.password /etc/java-9/own etc/key app/key closed disk/key granted granted/key
    cd /; exec "$@" """
HOST_CHANGES = """cd /usr/local; test -e granted/key; echo value replaced >etc/new; mv etc/new etc/npmrc; umask 077
    for file in etc/late etc/new app/late /etc/java-9/late; do echo "value $file" >"$file"; done
    mv etc/new etc/key; touch app/changed"""


class Builds(TeamCase):
    def archive(self, repo: Repo, step: str, path: str) -> dict[str, tarfile.TarInfo]:
        done = self.cluster.run("ci", "artifact", repo.name, 1, step, path)
        self.assertEqual(done.returncode, 0, done.stderr)
        with tarfile.open(fileobj=io.BytesIO(done.stdout)) as archive:
            return {member.name: member for member in archive}

    def assert_removal_leaves_nothing(self, repo: Repo) -> None:
        repo.ci("remove", 1)
        self.assertNotIn(
            f"ci/{repo.name}/", self.cluster.ok("blob", "list", "-o", "json")
        )

    def test_a_step_has_the_history_and_its_tags_if_it_asks(self) -> None:
        repo = self.repo()
        self.runner()
        repo.commit()
        repo.git("tag", "-am", "one", "v1")
        repo.git("tag", "light")
        repo.git(
            "tag", "elsewhere", repo.git("commit-tree", "-m", "other", "HEAD^{tree}")
        )
        repo.git("push", "-q", "--tags", f"aspen://{repo.name}", "main")
        script = "git describe --dirty; git tag; git rev-list --count HEAD; git status --short; git tag spoilt"
        commit = repo.push(
            steps(
                a={"run": script, "history": True, "artifacts": ["."]},
                b={"run": "git tag", "history": True, "needs": ["a"]},
                c={"run": "test ! -e .git", "needs": ["a"]},
            )
        )
        repo.wait(1)
        self.assertEqual(
            repo.log(1, "a").split(), [f"v1-1-g{commit[:7]}", "light", "v1", "2"]
        )
        self.assertEqual(repo.log(1, "b").split(), ["light", "v1"])

    def test_a_wait_takes_the_id_of_an_annotated_tag(self) -> None:
        repo = self.repo()
        self.runner()
        repo.commit(steps(a="false"))
        repo.git("tag", "-am", "one", "v1")
        early = self.cluster.start(
            "ci", "wait", repo.name, "--commit", repo.git("rev-parse", "v1")
        )
        repo.git("push", "-q", f"aspen://{repo.name}", "v1")
        self.assertEqual(early.line(), f"run 1 of {repo.name} failed")
        self.assertEqual(repo.verdict(repo.git("rev-parse", "--short=8", "v1")), 3)

    def test_failed_steps_keep_the_artifacts_that_exist(self) -> None:
        repo = self.repo()
        self.runner()
        report = {"artifacts": ["app", "reports/*.xml"]}
        write = "mkdir reports; echo $CI_STEP $CI_ATTEMPT >reports/a.xml; "
        repo.push(
            steps(
                broken={
                    "run": write + "test $CI_ATTEMPT = 3; touch app",
                    "retries": 1,
                    **report,
                },
                incomplete={"run": write, **report},
                slow={
                    "run": write + "echo written; sleep 1000",
                    "timeout": "1s",
                    **report,
                },
            )
        )
        ended = {step["name"]: step for step in repo.wait(1, "failed")["steps"]}
        self.assertEqual(ended["broken"]["error"], "exit status 1")
        self.assertIn("`app` is missing", ended["incomplete"]["error"])
        self.assertIn("timeout", ended["slow"]["error"])
        done = self.cluster.run(
            "ci", "artifact", repo.name, 1, "broken", "reports/a.xml"
        )
        self.assertEqual(
            (done.stdout, b"has not passed" in done.stderr), (b"broken 2\n", True)
        )
        self.assertEqual(
            repo.ci("artifact", 1, "incomplete", "reports/a.xml"), "incomplete 1\n"
        )
        if "written" in repo.log(
            1, "slow"
        ):  # on a busy machine the time can be over sooner
            self.assertEqual(
                repo.ci("artifact", 1, "slow", "reports/a.xml"), "slow 1\n"
            )
        repo.ci("retry", 1)
        repo.wait(1, "failed")
        self.assertEqual(
            repo.ci("artifact", 1, "broken", "reports/a.xml"), "broken 3\n"
        )
        self.assert_removal_leaves_nothing(repo)

    def test_a_folder_with_links_or_many_files_is_one_artifact(self) -> None:
        repo = self.repo()
        self.runner()
        victim = self.cluster.folder / "victim"
        victim.mkdir()
        (repo.path / "site").mkdir()
        (repo.path / "site/pages").symlink_to(victim)
        (repo.path / "site/source").write_text("kept\n")
        check = "cat site/index.html site/.htaccess site/source lib/x.so; test -x site/tool; test -d site/empty"
        build = {"run": "rm -r site; " + SITE, "artifacts": ["site/**/*", "lib", "few"]}
        repo.push(steps(build=build, check={"run": check, "needs": ["build"]}))
        self.assertEqual(
            [each["path"] for each in repo.wait(1)["steps"][0]["artifacts"]],
            ["few/.a", "lib/", "site/"],
        )
        self.assertEqual(repo.log(1, "check").split(), ["1", "deny", "kept", "code"])
        self.assertEqual(list(victim.iterdir()), [])

        # Runners that cannot unpack archives leave the steps of a pipeline that they cannot read.
        (repo.path / "stored.json").write_text(
            self.cluster.ok("kv", "get", f"ci/{repo.name}/pipelines/{1:020}")
        )
        self.assertIn(
            b"format: is unknown",
            self.cluster.run("ci", "check", repo.path / "stored.json").stdout,
        )

        site = self.archive(repo, "build", "site")
        self.assertEqual(len(site), 308)
        self.assertEqual(
            (site["site/outside"].linkname, site["site/tool"].mode), ("/etc", 0o755)
        )
        self.assertEqual(len(self.archive(repo, "build", "site/pages/")), 301)
        self.assertEqual(list(self.archive(repo, "build", "few")), ["few", "few/.a"])
        self.assertLessEqual(
            {"./few/.a", "./lib/x.so", "./site/same"},
            set(self.archive(repo, "build", ".")),
        )
        self.assertEqual(repo.ci("artifact", 1, "build", "site/pages/7.html"), "7\n")
        for path, words in {
            "site/outside/passwd": b"has no artifact",
            "site/../../tmp": b"has no artifact",
            "site/absent": b"has no artifact",
            "site/index.html": b"is a link to `pages/1.html`",
        }.items():
            self.assertIn(
                words,
                self.cluster.run("ci", "artifact", repo.name, 1, "build", path).stderr,
            )
        self.assert_removal_leaves_nothing(repo)

    def test_a_failed_step_keeps_what_is_readable_and_names_the_rest(self) -> None:
        repo = self.repo()
        self.runner(wrapper=UNPRIVILEGED if os.geteuid() == 0 else ())
        write = "mkdir -p r/closed; touch r/a.xml r/b.xml top.xml; chmod 0 r/closed r/b.xml"
        repo.push(
            steps(
                named={"run": f"{write}; false", "artifacts": ["top.xml", "r", "r/b.xml", "r/closed/c"]},
                matched={"run": f"{write}; false", "artifacts": ["**/*.xml"]},
                passing={"run": write, "artifacts": ["**/*.xml"]},
            )
        )
        ended = {step["name"]: step for step in repo.wait(1, "failed")["steps"]}
        self.assertIn("the artifact `r/closed` cannot be read", ended["passing"]["error"])
        for name, step in ended.items():
            self.assertEqual([each["path"] for each in step["artifacts"]], ["r/a.xml", "top.xml"])
            self.assertEqual(re.findall("not kept: `(.*)` cannot", repo.log(1, name)), ["r/b.xml", "r/closed"])
            self.assertNotIn(str(self.cluster.folder), repo.log(1, name))

    def test_a_file_that_a_later_step_has_deleted_does_not_return(self) -> None:
        repo = self.repo()
        self.runner()
        show = "echo d/* e/* f/*"
        write = "mkdir d e f; touch d/old d/same e/old.js e/map f/old; ln -s old d/link; ln -s map e/link"
        repo.push(
            steps(
                first={"run": write, "artifacts": ["d", "e", "f"]},
                beside={"run": "mkdir d; touch d/beside", "artifacts": ["d"]},
                second={
                    "run": "rm d/old d/link e/old.js f/old; touch e/new.js f/new",
                    "needs": ["first"],
                    "artifacts": ["d", "**/*.js", "f/"],
                },
                third={"run": "true", "needs": ["second"], "artifacts": ["d"]},
                direct={"run": show, "needs": ["first", "beside", "second"]},
                indirect={"run": show, "needs": ["first", "third"]},
            )
        )
        repo.wait(1)
        self.assertEqual(repo.log(1, "direct"), "d/beside d/same e/link e/map e/new.js f/new\n")
        self.assertEqual(repo.log(1, "indirect"), "d/same e/link e/map e/old.js f/old\n")

    def files_seen(self, *wrapper: str) -> set[str]:
        """Those of a made-up host that a step can read. The host's files change while the step runs."""
        wrapper = "unshare", "-m", "sh", "-ec", HOST, "host", *wrapper
        if subprocess.run([*wrapper, "true"], capture_output=True).returncode:
            self.skipTest("mounting a tmpfs needs root")
        repo = self.repo()
        grants = "--read=/usr/local/granted:/granted", "--read=/usr/local/etc/yarnrc"
        runner = self.runner(*grants, wrapper=wrapper)
        script = """tar -cf /tmp/a.tar --owner=7 --group=7 .aspen; tar -xf /tmp/a.tar -C /tmp
            test ! -e /usr/local/maven/conf/settings.xml; test ! -e /usr/local/etc/gitconfig
            echo started; until ls /usr/local/app | grep -q changed; do sleep 0.05; done
            grep -rhs ^value /etc /usr/local /granted || true"""
        repo.push(steps(a=script))
        self.addCleanup(self.cluster.run, "ci", "cancel", repo.name, 1)
        repo.await_log(1, "a", "started")
        subprocess.run(["nsenter", "--mount", f"--target={runner.process.pid}", "sh", "-ec", HOST_CHANGES], check=True)
        repo.wait(1)
        return set(re.findall("value (.*)", repo.log(1, "a")))

    def test_toolchains_have_their_settings_but_not_their_credentials(self) -> None:
        self.assertEqual(self.files_seen(), PUBLIC)

    def test_a_root_runner_that_cannot_mount_hides_what_is_private_at_the_start(self) -> None:
        seen = self.files_seen("unshare", "--map-root-user")
        self.assertEqual(seen - {"app/late", "/etc/java-9/late"}, PUBLIC)

    def test_an_ordinary_runner_hides_credentials_and_private_settings(self) -> None:
        its_own = {"app/key", "app/late", "closed/file", "disk/key", "/etc/java-9/late"}
        self.assertEqual(self.files_seen(*UNPRIVILEGED) - its_own, PUBLIC)

    def test_secrets_for_an_unprotected_default_branch_are_announced_or_refused(
        self,
    ) -> None:
        repo, runner = self.repo(), self.runner("--vault=v")
        repo.push(steps(a={"run": 'echo "size ${#KEY}"', "secrets": ["KEY"]}))
        repo.push()
        self.assertEqual([repo.wait(run)["trusted"] for run in (1, 2)], [True, True])
        self.assertEqual(runner.errors().count("refs/heads/main is not protected"), 1)
        runner.end()
        self.runner("--vault=v", "--protected-only")
        repo.push()
        self.assertFalse(repo.wait(3)["trusted"])
        self.assertRegex(repo.log(3, "a"), "secrets are withheld.*\nsize 0\n")
        self.cluster.ok("repo", "protect", repo.name, "main")
        repo.push()
        repo.wait(4)
        self.assertEqual(repo.log(4, "a"), "size 6\n")


if __name__ == "__main__":
    unittest.main()
