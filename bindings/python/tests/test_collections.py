"""Collections, compared with Python's own, and the service registry."""

import random
import socket
from concurrent.futures import ThreadPoolExecutor
from itertools import compress, islice

import aspen
import pytest
from test_machine import members

BATCH = aspen.LIMITS["COLLECTION_BATCH_ITEMS"]


def test_map_and_set(node):
    prices, tags = node.map("prices"), node.set("prices2")
    prices.update({"b": "2", "": ""})
    with prices.watch() as watch:
        assert (prices.get(""), prices.get("a"), prices.get("b", local=True)) == (b"", None, b"2")
        assert not prices.compare_and_set("", None, "1") and not prices.compare_and_set("a", "", "1")
        assert prices.compare_and_set("a", None, "1") and prices.compare_and_set("b", "2", None)
        assert [(c.kind, c.key, c.value) for c in islice(watch, 2)] == [("put", b"a", b"1"), ("remove", b"b", b"")]
    assert tags.add("y", "x", "x") == 2 and tags.contains("x") and not tags.contains("z")
    assert list(tags.items()) == [b"x", b"y"] and tags.remove("x", "z") == 1
    assert dict(prices.items()) == {b"": b"", b"a": b"1"} and prices.size() == 2


def test_a_list_and_a_watcher_s_copy_match_a_model(node):
    rng, model, copy, items = random.Random(1), [b"a", b"b"], [], node.list("l")
    items.append(*model)
    watch = items.watch(initial=True)
    for step in range(200):
        index, values = rng.randint(-len(model) - 1, len(model)), [b"%d" % rng.randrange(3), b"%d" % step]
        inside = -len(model) <= index < len(model)
        assert items.get(index) == (model[index] if inside else None)
        action = rng.choices(["insert", "pop", "set", "clear"], [10, 12, 4, 1])[0]
        if action == "pop":
            assert items.pop(index) == (model.pop(index) if inside else None)
        elif action == "clear":
            assert items.clear() == len(model)
            model.clear()
        elif action == "insert" and index >= -len(model):
            model[index:index] = values
            assert items.insert(index, *values) == len(model)
        elif inside:
            model[index] = values[0]
            items.set(index, values[0])
        else:
            with pytest.raises(aspen.NotFound, match="out of range"):
                getattr(items, action)(index, "x")
        assert list(items.items()) == model
        while copy != model:
            c = watch.next(30)
            copy[c.index : c.index + (c.kind != "insert")] = [] if c.kind == "remove" else [c.value]


def test_a_priority_queue_and_a_watcher_s_copy_match_a_model(node):
    rng, model, copy, queue = random.Random(2), {}, {}, node.priority_queue("q")
    watch = queue.watch()
    for step in range(100):
        key, ordered = b"%d" % rng.randrange(8), sorted(model.values(), key=lambda item: item.priority)
        first, last = (ordered[0], ordered[-1]) if model else (None, None)
        assert (list(queue.items()), queue.min(), queue.max(), queue.get(key)) == (ordered, first, last, model.get(key))
        if step % 4 == 0:
            popped, expected = (queue.pop_min(), first) if step % 8 else (queue.pop_max(), last)
            assert popped == expected
            model.pop(popped and popped.key, None)
        elif step % 7 == 0:
            assert queue.remove(key) == bool(model.pop(key, None))
        else:
            model.pop(key, None)
            model[key] = aspen.PriorityItem(key, rng.choice([-(2**63), -1, 0, 2**63 - 1]), b"%d" % step)
            queue.push(key, model[key].priority, model[key].value)
        while copy != model:
            c = watch.next(30)
            copy[c.key] = aspen.PriorityItem(c.key, c.priority, c.value)
            if c.kind == "remove":
                del copy[c.key]


def test_cells(node):
    cell, once = node.cell("c"), node.once("o")
    with pytest.raises(aspen.DeadlineExceeded):
        once.wait(timeout=0.02)
    assert once.set("a") and not once.set("b") and once.get() == once.wait() == b"a"
    cell.set("1")
    assert not cell.compare_and_set("2", "3") and cell.compare_and_set("1", None) and cell.get() is None


def test_refusals_change_nothing(embedded):
    items, other = embedded.list("x"), embedded.cell("x")
    for _ in range(3):
        items.append(*["v"] * BATCH)
    for call in (other.get, other.size, other.watch, other.clear, lambda: embedded.registry.register("x", "a")):
        with pytest.raises(aspen.WrongKind, match="list"):
            call()
    for call in (
        lambda: items.append(*["v"] * (BATCH + 1)),
        lambda: items.append(bytes(aspen.LIMITS["COLLECTION_VALUE_BYTES"] + 1)),
        lambda: items.insert(BATCH + 1, "v"),
    ):
        with pytest.raises(aspen.LimitExceeded) as refused:
            call()
        assert refused.value.applied == "no"
    with pytest.raises(aspen.InvalidArgument):
        embedded.map("a b").size()
    assert items.clear() == 3 * BATCH
    assert other.compare_and_set(None, "the name is free again")


def test_a_listing_of_several_pages_is_one_revision(embedded):
    blobs = embedded.map("m" * 255)
    for key in "abcdef":
        blobs.put(key * aspen.LIMITS["COLLECTION_KEY_BYTES"], bytes(aspen.LIMITS["COLLECTION_VALUE_BYTES"]))
    listing = blobs.items()
    next(listing)
    assert blobs.clear() == 6 and len(list(listing)) == 5


def test_closing_ends_waits(embedded):
    watches = [embedded.map("m").watch(), embedded.registry.watch("s")]
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(embedded.once("o").wait)
        reads = [pool.submit(list, watch) for watch in watches]
        embedded.registry.register("other", "a")
        watches[0].close()
        assert reads[0].result(30) == []
        embedded.close()
        assert reads[1].result(30) == [] and isinstance(waiting.exception(30), aspen.Shutdown)


def test_registry(node):
    registry = node.registry
    registry.register("db", "a:1", {"role": "primary"})
    with registry.watch("db") as watch:
        assert [watch.next(30)] == registry.lookup("db") == [aspen.Endpoint("a:1", {"role": "primary"}, True, False)]
        registry.register("db", "a:1", healthy=False)
        assert registry.lookup("db") == []
        assert [watch.next(30)] == registry.lookup("db", include_unhealthy=True, local=True)
        registry.deregister("db", "a:1")
        assert watch.next(30) == aspen.Endpoint("a:1", {}, False, True)
    for address, ttl in (("", 1), ("a:1", 0.001)):
        with pytest.raises(aspen.InvalidArgument):
            registry.register("db", address, ttl=ttl)
    with pytest.raises(aspen.NotFound):
        registry.deregister("db", "a:1")


def test_a_probe_follows_its_endpoint_and_bad_ones_are_refused(embedded):
    registry = embedded.registry
    with socket.create_server(("127.0.0.1", 0)) as listener, registry.watch("db") as watch:
        address = f"127.0.0.1:{listener.getsockname()[1]}"
        for options, cause in [
            ({"probe": f"https://{address}"}, "no TLS"),
            ({"probe": f"http://{address}/a\r\nX: y"}, "printable"),
            ({"probe": "tcp://127.0.0.1"}, "HOST:PORT"),
            ({"probe": "tcp", "probe_interval": 0.01}, "at least 100 ms"),
            ({"probe": "tcp", "healthy": False}, "marked unhealthy"),
            ({"probe_interval": 1}, "needs a probe"),
        ]:
            with pytest.raises(aspen.InvalidArgument, match=cause):
                registry.register("db", address, **options)
        registry.register("db", address, probe="tcp", probe_interval=0.1)
        assert watch.next(30).healthy
        listener.close()
        assert watch.next(30) == aspen.Endpoint(address, {}, False, False)


def test_concurrent_updates_never_remove_an_endpoint(embedded):
    registry = embedded.registry
    with registry.watch("db") as watch, ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda n: registry.register("db", "a", {"n": str(n)}), range(32)))
        assert {watch.next(30).metadata.get("n") for _ in range(32)} == set(map(str, range(32)))


def test_backups_hold_collections(embedded, tmp_path):
    embedded.list("l").append("a", "b")
    embedded.backup(tmp_path / "backup")
    with aspen.open(tmp_path / "restored", restore_from=tmp_path / "backup") as restored:
        assert restored.list("l").pop(0) == b"a" and list(restored.kv.range()) == []


def test_a_cluster_with_contention_permissions_and_lost_members(tmp_path):
    with ThreadPoolExecutor() as pool, members(tmp_path) as nodes:
        with aspen.connect(nodes[0].ticket(allow=["coordinate:app/"])) as client:
            waiting = pool.submit(client.once("app/winner").wait)
            [winner] = compress(nodes, pool.map(lambda node: node.once("app/winner").set(node.id), nodes))
            assert waiting.result(30) == winner.id.encode()
            client.list("app/jobs").append(*map(str, range(30)))
            taken = pool.map(lambda node: int(node.list("app/jobs").pop(0)), nodes * 10)
            assert sorted(taken) == list(range(30))
            for call in (client.map("x").size, client.map("x").clear, lambda: client.registry.lookup("x")):
                with pytest.raises(aspen.PermissionDenied):
                    call()
            client.registry.register("app/db", "a", ttl=600)
            endpoints = nodes[2].registry.watch("app/db")
        assert [endpoints.next(30).removed for _ in range(2)] == [False, True]

        cell = nodes[2].cell("c")
        watch = cell.watch()
        nodes[0].close()
        cell.set("v", timeout=30)
        assert watch.next(30).value == b"v"
        nodes[1].close()
        assert cell.get(local=True) == b"v"
        with pytest.raises(aspen.DeadlineExceeded):
            cell.get(timeout=0.1)
