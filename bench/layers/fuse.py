"""Compares a volume of `aspen mount` with SeaweedFS's mount. Exits with 1 when a goal is missed.

SeaweedFS is one `weed server` with a filer, one copy and its defaults: it does not sync, encrypt or verify. aspen does
all three, and also runs with three members. bindfs on the local disk shows the cost of FUSE alone. Each measurement
has a new mount, so its caches are empty; the servers' files are in the page cache. One thread makes the calls.

  creates   open, write 4 KiB and close, each time under a new name in one directory
  write     a new file of 128 MiB in calls of 1 MiB, and fsync; in MiB
  read      such a file, compared with what was written; in MiB

Needs root, `make build` and `scripts/setup --bench`.
"""

import http.client
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import cache, partial
from pathlib import Path

from measuring.harness import Goal, Result, Row, System, Trial, argument_parser, program, run
from measuring.member import start_members

ONE, THREE, PEER = "aspen, 1 member", "aspen, 3 members", "SeaweedFS"
FILE_MIB = 128
RANDOM = os.urandom((1 << 20) + FILE_MIB)
Command = Callable[[Path], tuple[list[str], dict[str, str]]]  # that mounts on a path, and its environment


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 90
    while not condition():
        if time.monotonic() > deadline:
            raise SystemExit(f"bench: {what} did not become ready")
        time.sleep(0.1)


@contextmanager
def mounted(command: Command) -> Iterator[Path]:
    with Trial(0) as trial:
        path = Path(tempfile.mkdtemp(prefix="bench-mount-"))
        trial.callback(path.rmdir)
        mount = trial.start(*command(path))
        trial.callback(lambda: subprocess.run(["fusermount3", "-uzq", path], check=False))
        wait_until("the mount", path.is_mount)
        try:
            yield path
        except OSError as error:
            raise mount.failure(f"answered: {error}") from None


def aspen(servers: Trial, build: str, members: int) -> Command:
    ticket = start_members(servers.enter_context(Trial(0)), build, members)[0]
    command, environment = f"{build}/bin/aspen", {"ASPEN_TICKET": ticket}
    health = partial(subprocess.run, [command, "health", "--strict"], env=environment, capture_output=True, check=False)
    wait_until("aspen", lambda: members == 1 or health().returncode == 0)
    return lambda path: ([command, "mount", str(path), "--volume", "bench"], environment)


def filer_stores() -> bool:
    with closing(http.client.HTTPConnection("127.0.0.1", 8888, timeout=30)) as filer:
        try:
            filer.request("PUT", "/probe", RANDOM)
            return filer.getresponse().status == http.client.CREATED
        except OSError:
            return False


def seaweedfs(servers: Trial, peers: str) -> Command:
    weed, folder = program(f"{peers}/seaweedfs/bin/weed", "scripts/setup --bench"), servers.directory
    options = ["-filer", "-ip=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=1024", "-volume.max=32"]
    options.append("-master.peers=none")
    servers.start([weed, "server", f"-dir={folder}", f"-filer.localSocket={folder}/filer.sock", *options])
    wait_until(PEER, filer_stores)
    time.sleep(20)  # a new master adds no volumes for a while, and large writes fail with EIO meanwhile

    def command(path: Path) -> tuple[list[str], dict[str, str]]:
        own = tempfile.mkdtemp(dir=folder)
        return [weed, "mount", "-filer=127.0.0.1:8888", f"-dir={path}", f"-cacheDir={own}", f"-localSocket={own}/s"], {}

    return command


def bindfs(servers: Trial) -> Command:
    folder = tempfile.mkdtemp(dir=servers.directory)
    return lambda path: ([program("/usr/bin/bindfs", "scripts/setup --bench"), "-f", folder, str(path)], {})


def creates(command: Command, trial: Trial) -> Result:
    with mounted(command) as path:
        folder = tempfile.mkdtemp(dir=path)
        times: list[float] = []
        Path(folder, "warm-up").write_bytes(RANDOM[:4096])
        began = last = time.monotonic()
        while last - began < trial.seconds:
            file = os.open(f"{folder}/{len(times)}", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
            os.write(file, RANDOM[:4096])
            os.close(file)
            now = time.monotonic()
            times.append(now - last)
            last = now
    times.sort()
    return Result(len(times) / (last - began), 1e6 * times[len(times) // 2], 1e6 * times[len(times) * 99 // 100])


def block(number: int) -> bytes:
    return RANDOM[number : number + (1 << 20)]


def write(command: Command, trial: Trial) -> Result:
    with mounted(command) as path:
        began = time.monotonic()
        with (path / f"large-{trial.round_number}").open("wb") as file:
            for number in range(FILE_MIB):
                file.write(block(number))
            file.flush()
            os.fsync(file.fileno())
        return Result(FILE_MIB / (time.monotonic() - began))


def read(command: Command, trial: Trial) -> Result:
    name = f"large-{trial.round_number}"
    with mounted(command) as path:
        missing = not (path / name).exists()
    if missing:
        write(command, trial)
    with mounted(command) as path:
        buffer = bytearray(block(0))  # reused, because the page faults of new ones cost as much as the member's work
        began = time.monotonic()
        with (path / name).open("rb", 0) as file:
            for number in range(FILE_MIB):
                if file.readinto(buffer) != len(buffer) or not RANDOM.startswith(buffer, number):
                    raise SystemExit("bench: the file has other bytes than were written")
        return Result(FILE_MIB / (time.monotonic() - began))


def main() -> int:
    arguments = argument_parser(__doc__).parse_args()
    with Trial(0) as servers:
        # A system's servers start at its first measurement and stay, because SeaweedFS is slow to start.
        commands = {
            ONE: cache(partial(aspen, servers, arguments.build, 1)),
            THREE: cache(partial(aspen, servers, arguments.build, 3)),
            PEER: cache(partial(seaweedfs, servers, arguments.peers)),
            "bindfs": cache(partial(bindfs, servers)),
        }

        def measure(load: Callable[[Command, Trial], Result], system: str, trial: Trial) -> Result:
            return load(commands[system](), trial)

        rows = []
        for load, goal in (creates, 1), (write, None), (read, 1):
            systems: dict[str, System] = {system: partial(measure, load, system) for system in commands}
            rows.append(Row(load.__name__, systems, [Goal(PEER, at_least=goal, system=ONE), Goal(PEER, system=THREE)]))
        return run(arguments, rows)


if __name__ == "__main__":
    sys.exit(main())
