"""Random rollouts, reverts, and hosts that come, go and fail, against a model.

The model says what each command answers and which release is current. In the end every host must run that release.
The launchers must never have two hosts down at once. sequences_long_test.py runs more seeds.
"""

import os
import random
import shutil
import signal
import unittest
from pathlib import Path

from layer_case import Cluster, until
from programs_test import Shop, sha256

NAMES = "abcde"
# A slow start makes an overlap visible. The file HOST.fault makes one start fail.
START = 'sleep 0.2; if rm "$1/$DEPLOY_HOST.fault" 2>/dev/null; then exit 1; fi'


class Sequence:
    def __init__(self, shop: Shop, seed: int) -> None:
        self.shop, self.random = shop, random.Random(seed)
        self.current = self.release()
        self.previous: Path | None = None  # where a revert leads; without one it is refused
        shop.launch(*NAMES[:3])
        shop.deploy(self.current)
        self.roll_out()

    def release(self, does: str = ":") -> Path:
        return self.shop.release('"$DEPLOY_HOST"', f"{START}; {does}")

    def note(self, event: str) -> None:
        with (self.shop.folder / "events").open("a") as file:
            file.write(event + "\n")

    def any_host(self) -> str:
        return self.random.choice(sorted(self.shop.launchers))

    def absent(self) -> list[str]:
        return [name for name in NAMES if name not in self.shop.launchers]

    def roll_out(self) -> None:
        self.previous, self.current = self.current, self.release()
        self.shop.deploy(self.current)

    def roll_out_a_bad_release(self) -> None:
        self.shop.deploy(self.release(f'[ "$DEPLOY_HOST" != {self.any_host()} ] || exit 1'), state="reverted")
        self.previous = None

    def repeat(self) -> None:
        self.shop.deploy(self.current)

    def revert(self) -> None:
        done = self.shop.cluster.run("deploy", "revert", self.shop.name, "--detach")
        assert (done.returncode == 0) == bool(self.previous), done
        if not self.previous:
            return
        self.current, self.previous = self.previous, None
        self.random.choice([self.leave, self.come, self.kill_launcher, lambda: None])()
        ended = self.shop.cluster.run("deploy", "wait", self.shop.name)
        assert b"is reverted" in ended.stderr, ended

    def leave(self) -> None:
        for name in self.random.sample(sorted(self.shop.launchers), min(2, len(self.shop.launchers) - 1)):
            self.note(f"gone {name}")
            self.shop.launchers.pop(name).end()
            self.note(f"back {name}")
            if self.random.random() < 0.25:
                shutil.rmtree(self.shop.folder / name)

    def come(self) -> None:
        self.shop.launch(*self.absent()[:3])

    def come_and_fail_once(self) -> None:
        for name in self.absent()[-1:]:
            (self.shop.folder / f"{name}.fault").touch()
            self.shop.launch(name)
        self.settle()

    def kill_launcher(self) -> None:
        name = self.any_host()
        self.note(f"gone {name}")
        self.shop.launchers[name].kill()
        orphan = self.shop.hosts()[name]["pid"]
        self.shop.launch(name)
        until(lambda: self.shop.hosts().get(name, {}).get("pid") not in (None, 0, orphan))
        self.note(f"back {name}")

    def settle(self) -> None:
        wanted = dict.fromkeys(self.shop.launchers, (sha256(self.current), ""))
        until(lambda: {name: (host["digest"], host["problem"]) for name, host in self.shop.hosts().items()} == wanted)

    def kill_program(self) -> None:
        self.settle()
        name = self.any_host()
        (self.shop.folder / f"{name}.up").unlink()
        os.kill(self.shop.hosts()[name]["pid"], signal.SIGKILL)
        self.roll_out()

    def run(self, length: int) -> None:
        usual = [self.roll_out, self.revert, self.leave, self.come]
        rare = [
            self.roll_out_a_bad_release,
            self.repeat,
            self.come_and_fail_once,
            self.kill_launcher,
            self.kill_program,
        ]
        for action in [*self.random.choices(usual * 3 + rare, k=length), self.come, self.settle]:
            self.note(f"action {action.__name__}")
            action()

    def check(self) -> None:
        """Between `gone` and `back`, it is the test that stops a host."""
        down: set[str] = set()
        gone: set[str] = set()
        for number, (event, name) in enumerate(map(str.split, (self.shop.folder / "events").read_text().splitlines())):
            if event in ("gone", "back"):
                gone ^= {name}
            down = (down | {name} if event == "stop" else down - {name}) - gone
            assert len(down) <= 1, f"{down} are down together at event {number}"


class Sequences(unittest.TestCase):
    SEEDS, LENGTH = range(1), 6

    def test_hosts_converge_one_at_a_time(self) -> None:
        cluster = self.enterContext(Cluster(1))
        for seed in self.SEEDS:
            with self.subTest(seed=seed):
                shop = Shop(cluster, f"seed{seed}")
                try:
                    sequence = Sequence(shop, seed)
                    sequence.run(self.LENGTH)
                    sequence.check()
                except AssertionError as error:
                    error.add_note(", ".join(shop.take_events()) + "\n" + cluster.ok("deploy", "status", shop.name))
                    raise
                finally:
                    shop.close()


if __name__ == "__main__":
    unittest.main()
