"""Folds and models on an embedded node, blocking and with asyncio."""

import json
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import aspen
import pytest


def add(total, record):
    return total + int(record.data)


def append(state, record):
    state.append(int(record.data))


def test_a_fold_sees_writes_and_is_watched(node):
    log, initial = node.event_log("numbers"), []
    with log.fold(append, initial) as fold, log.fold(add, 0) as total:
        assert fold.state() == []
        log.append("1")
        watch = total.watch()
        assert watch.next() == aspen.FoldUpdate(1, 1)
        total.wait(log.append("0"))
        with pytest.raises(aspen.DeadlineExceeded):
            watch.next(timeout=0.02)
        assert fold.query(len, log.append("2")) == 3
        assert watch.next(timeout=30) == aspen.FoldUpdate(3, 3)
        fold.state().clear()
        assert (fold.state(local=True), initial) == ([1, 0, 2], [])
        with pytest.raises(aspen.DeadlineExceeded, match="position 3 of 8"):
            fold.wait(7, timeout=0.02)
    assert list(watch) == []
    with pytest.raises(aspen.Cancelled, match="closed"):
        fold.state()


def test_a_failure_reaches_waiters_readers_and_watches(embedded):
    log = embedded.event_log("numbers")
    fold = log.fold(append, [], checkpoint="c")
    watch = fold.watch()
    watch.next()
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(fold.wait, 2)
        log.append_many(["1", "x", "3"])
        for call in waiting.result, fold.state, lambda: fold.state(0), watch.next, fold.checkpoint:
            with pytest.raises(aspen.RemoteError, match="failed at offset 1: ValueError"):
                call()
    fold.wait(0)
    assert (fold.info().position, "ValueError" in fold.info().failure) == (1, True)

    skipping = log.fold(append, [], skip_errors=True)
    log.append_many(["y", "z", "4", "5", "6"])
    assert (skipping.state(), skipping.info().skipped) == ([1, 3, 4, 5, 6], 3)
    assert skipping.info().skip_reason.startswith("offset 4: ValueError")


def test_a_checkpoint_outlives_the_node_and_the_records(tmp_path):
    def grow(state, record):
        return state + record.data

    options = {"checkpoint": "c", "encode": bytes, "decode": bytes}
    parts = [bytes([n]) * 900_000 for n in range(3)]
    with aspen.open(tmp_path) as node:
        log = node.event_log("parts")
        with log.fold(grow, b"", **options) as fold:
            for part in parts:
                assert log.append(part) + 1 == fold.checkpoint()
        log.append("!")
        log.trim(3)
    with aspen.open(tmp_path) as node:
        log = node.event_log("parts")
        assert log.fold(grow, b"", **options).state() == b"".join(parts) + b"!"
        with pytest.raises(aspen.RemoteError, match='cannot restore checkpoint "c"'):
            log.fold(add, 0, checkpoint="c").state()
        log.delete_checkpoint("c")
        with pytest.raises(aspen.Compacted):
            log.fold(grow, b"", **options).state()
        assert log.fold(grow, b"", start=3).state() == b"!"


def test_checkpoints_are_periodic_and_end_with_their_log(embedded):
    log = embedded.event_log("numbers")
    log.append("5")
    fold = log.fold(add, 0, checkpoint="c", checkpoint_interval=0.01)
    deadline = time.monotonic() + 30
    while fold.info().checkpoint_position != 1:
        assert time.monotonic() < deadline
        time.sleep(0.005)
    log.delete()
    log.append_many(["1", "2"])
    with pytest.raises(aspen.NotFound):
        fold.state()
    assert log.fold(add, 0, checkpoint="c").state() == 3


def test_concurrent_checkpoints_never_mix(embedded):
    def repeat(state, record):
        return record.data * 1_100_000

    log, options = embedded.event_log("letters"), {"checkpoint": "c", "encode": bytes, "decode": bytes}
    folds = [log.fold(repeat, b"", **options) for _ in range(3)]
    with ThreadPoolExecutor() as pool:
        for letter in b"a", b"b":
            log.append(letter)
            list(pool.map(aspen.Fold.checkpoint, folds))
            with log.fold(lambda *_: 1 / 0, b"", **options) as restored:
                assert restored.state() == letter * 1_100_000


def test_a_state_that_json_would_change_is_refused(embedded):
    log = embedded.event_log("numbers")
    with pytest.raises(TypeError, match="JSON would change"):
        log.fold(add, {1: 2}, checkpoint="c")
    log.append("1")
    fold = log.fold(lambda state, record: {record.offset: 1}, {}, checkpoint="c")
    with pytest.raises(aspen.RemoteError, match="cannot encode its state"):
        fold.checkpoint()
    assert fold.state() == {0: 1}


def test_tasks_are_written_queried_and_watched(node):
    with node.tasks() as tasks:
        first = tasks.create("Write docs", tags=["work"])
        watch = tasks.watch(completed=False)
        assert watch.snapshot == [first]
        second = tasks.create("buy tea", id="tea")
        assert watch.next(timeout=30) == aspen.ModelChange("tea", second)
        done = tasks.complete(first.id)
        assert (done.completed, done.created, done.tags) == (True, first.created, ["work"])
        assert watch.next(timeout=30) == aspen.ModelChange(first.id, None)
        assert tasks.query(contains="DOCS") == tasks.query(completed=True) == [done]
        assert tasks.query(created_since=second.created) == tasks.query(reverse=True, limit=1) == [second]
        assert (tasks.count(), tasks.count(ids=[]), tasks.get("tea"), tasks.get("none")) == (2, 0, second, None)
        assert tasks.update(first.id, title="", tags=[])[1:4] == ("", True, [])
        assert tasks.delete("tea") == second
        for call, error in [
            (lambda: tasks.create("again", id=first.id), aspen.AlreadyExists),
            (lambda: tasks.complete("tea"), aspen.NotFound),
            (lambda: tasks.create("x" * 70_000), aspen.LimitExceeded),
            (lambda: tasks.create("x", tags="work"), TypeError),
            (lambda: tasks.query(pinned=True), TypeError),
            (lambda: tasks.watch(limit=1), aspen.InvalidArgument),
        ]:
            with pytest.raises(error):
                call()


def test_memories_are_exported_and_imported(node):
    source, target = node.memories(), node.memories("copy")
    stored = [source.store('é "1"\n', tags=["a", "b"], source="chat", pinned=True), source.store("two", tags=["b"])]
    assert source.query(any_tags=["a", "c"]) == source.query(source="chat", pinned=True) == stored[:1]
    lines = source.export()
    assert json.loads(lines.splitlines()[0])["content"] == 'é "1"\n'
    for bad, message in [(b"{", "line 3: it is not one JSON object"), (lines, "line 3: .* also on line 1")]:
        with pytest.raises(aspen.InvalidArgument, match=message):
            target.import_(lines + bad)
    assert target.count() == 0
    assert target.import_(b"\xef\xbb\xbf" + lines.replace(b"\n", b"\r\n\r\n")) == target.import_(lines) == 2
    assert (target.query(), target.export()) == (stored, lines)


def test_a_model_skips_foreign_records_and_resumes_from_its_checkpoint(embedded):
    log = embedded.event_log("shared")
    with embedded.tasks("shared") as tasks, embedded.memories("shared") as memories:
        log.append_many(["junk", '{"type":"task.create","id":"raw","title":"by hand"}'])
        memories.store("other model")
        assert tasks.import_("".join(f'{{"id":"{n}","title":"t"}}\n' for n in range(1500))) == 1500
        before = tasks.query()
        assert (before[0].title, len(before), tasks.info().skipped, memories.count()) == ("by hand", 1501, 1, 1)
        log.trim(tasks.checkpoint())
    with embedded.tasks("shared") as tasks:
        assert tasks.query(local=True) == before


def test_a_watch_opened_during_writes_misses_nothing(embedded):
    tasks, stop = embedded.tasks(), threading.Event()

    def write():
        while not stop.is_set():
            tasks.create("t")
        tasks.create("last")

    with ThreadPoolExecutor() as pool:
        writing = pool.submit(write)
        watches = [tasks.watch() for _ in range(20)]
        stop.set()
        writing.result()
    expected = tasks.query()
    for watch in watches:
        seen = watch.snapshot
        while not seen or seen[-1].title != "last":
            seen.append(watch.next(timeout=30).item)
        assert seen == expected
