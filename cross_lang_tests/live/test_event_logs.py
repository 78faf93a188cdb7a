"""Event logs, folds and models on a real cluster: a killed leader, permissions, and the command."""

import json
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import aspen
import pytest
from running.demo_support import ASPEN


@pytest.fixture
def node(cluster):
    with aspen.connect(cluster.ticket) as connected:
        yield connected


@pytest.fixture
def log_command(programs):
    def run(*words, status=0, **options):
        options |= {"env": programs.environment, "capture_output": True}
        done = subprocess.run([ASPEN, "log", *words], timeout=60, check=False, **options)
        assert done.returncode == status, done.stderr
        return (done.stderr if status else done.stdout).decode()

    return run


def append(numbers, record):
    numbers.append(int(record.data))


def test_the_command_appends_and_reads(log_command, programs):
    run = log_command
    assert "NOT_FOUND" in run("read", "shell", status=1)
    assert run("append", "shell", "\x1b[2J", "--expect-offset", "0") == "0\n"
    assert "FENCED" in run("append", "shell", "x", "--expect-offset", "0", status=1)
    once = "append", "shell", "--producer", "p", "--sequence", "1"
    assert run(*once, input=b"a\r\n\n") == "1\n2\n"
    assert run(*once, input=b"a\n\nc") == "3\n"
    assert run("append", "shell", "", input=b"not this") == "4\n"
    assert run("read", "shell", "--since", "2020-01-01T00:00:00Z") == "\x1b[2J\na\n\nc\n\n"
    assert run("read", "shell", "--offsets", "--count", "1", "--since", "1h") == "0  \\x1b[2J\n"
    assert json.loads(run("read", "shell", "--from", "3", "--count", "1", "-o", "json"))["data"] == "c"
    assert [run("read", "shell", "--cursor", "c", "--count", "2") for _ in range(2)] == ["\x1b[2J\na\n", "\nc\n"]
    assert json.loads(run("cursor", "shell", "-o", "json"))["cursors"] == [{"cursor": "c", "offset": 4, "lag": 1}]
    for bad in ["--from", "-1"], ["--since", "yesterday"], ["--from", "0", "--cursor", "c"]:
        run("read", "shell", *bad, status=2)

    command = [ASPEN, "log", "read", "shell", "--from", "5", "--follow"]
    follower = subprocess.Popen(command, env=programs.environment, stdout=subprocess.PIPE)
    programs.started.append(follower)
    run("append", "shell", "live")
    assert follower.stdout.readline() == b"live\n"
    follower.send_signal(signal.SIGINT)
    assert follower.wait(60) == 0


def test_the_command_refuses_the_offsets_of_a_deleted_log(log_command):
    run = log_command
    run("append", "again", "old")
    old = str(json.loads(run("read", "again", "-o", "json"))["log_id"])
    run("delete", "again")
    run("append", "again", input=b"a\nb\n")
    new = str(json.loads(run("info", "again", "-o", "json"))["id"])
    for command, *rest in ["read", "--from", "1"], ["cursor", "c", "1"], ["trim", "1"], ["append", "x"]:
        assert "was deleted" in run(command, "again", *rest, "--log-id", old, status=1)
        run(command, "again", *rest, "--log-id", new)
    run("delete", "again")


def test_the_command_manages_logs(log_command):
    run = log_command
    info = json.loads(run("create", "managed", "--records-max", "2", "--age-max", "7d", "-o", "json"))
    assert (info["records_max"], info["age_max_ms"], len(info["nodes"])) == (2, 7 * 86_400_000, 3)
    run("append", "managed", input=b"a\nb\nc\n")
    assert "COMPACTED" in run("read", "managed", "--from", "0", status=1)
    assert json.loads(run("create", "managed", "--records-max", "none", "-o", "json"))["records_max"] is None
    run("create", "managed", "--bytes-max", "0", status=2)
    assert json.loads(run("trim", "managed", "2", "-o", "json"))["first"] == 2
    assert "synced" in run("info", "managed")
    assert "managed" in run("list")
    run("delete", "managed")
    assert "managed" not in run("list")


def test_folds_follow_the_permissions_of_their_log(node):
    def count(total, record):
        return total + 1

    for name in "app/events", "other":
        node.event_log(name).append("a")
    with node.event_log("app/events").fold(count, 100, checkpoint="c") as fold:
        fold.checkpoint()
    with aspen.connect(node.ticket(allow=["log-read:app/"])) as reader:
        fold, tasks = reader.event_log("app/events").fold(count, 0, checkpoint="c"), reader.tasks("app/events")
        assert (fold.state(), tasks.count()) == (101, 0)
        for call in (
            fold.checkpoint,
            lambda: reader.event_log("app/events").delete_checkpoint("c"),
            lambda: tasks.create("x"),
            lambda: reader.event_log("other").fold(count, 0),
            lambda: reader.memories("other"),
        ):
            with pytest.raises(aspen.PermissionDenied):
                call()


def test_folds_and_models_agree_after_the_leader_is_killed(cluster, node):
    log, tasks = node.event_log("numbers"), node.tasks("numbers")
    leader = log.configure().leader
    with aspen.connect(cluster.ticket) as other, ThreadPoolExecutor() as pool:
        fold = other.event_log("numbers").fold(append, [], checkpoint="c", checkpoint_interval=0.02, skip_errors=True)
        watch = other.tasks("numbers").watch()

        def write():
            for number in range(60):
                log.append(str(number), timeout=60)
                tasks.create("t", id=str(number), timeout=60)

        writing = pool.submit(write)
        seen = [watch.next(timeout=60).id for _ in range(10)]
        next(member for member in cluster.nodes if member.id == leader).kill()
        writing.result()
        seen += [watch.next(timeout=60).id for _ in range(50)]
        assert list(map(int, seen)) == fold.state(timeout=60) == list(range(60))
        assert fold.checkpoint(timeout=60) == 120
    assert log.fold(lambda *_: 1 / 0, [], checkpoint="c").state() == list(range(60))
