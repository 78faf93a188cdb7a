"""What runs out with time is collected or announced, in the default store and in a named one."""

import os
import re
import time

import aspen
import pytest


@pytest.fixture
def small(tmp_path):
    with aspen.open(tmp_path, options=aspen.NodeOptions(object_capacity_bytes=2 << 20)) as node:
        yield node


@pytest.fixture(params=["default", "named"])
def place(request, small):
    if request.param == "default":
        return small
    small.create_store("named")
    return small.store("named")


def eventually(condition):
    deadline = time.monotonic() + 90
    while not (found := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.2)
    return found


def values(node, metric):
    return [float(one) for one in re.findall(rf"^aspen_(?:stores_)?{metric}\S*.* (\S+)$", node.metrics(), re.M)]


def warnings(node, check):
    return " ".join(one.detail for one in node.diagnose() if one.check == check and one.verdict != "ok")


def test_a_refreshed_key_has_one_lease(place):
    leases = set()
    for _ in range(5):
        place.kv.put("session", "x", ttl=86400)
        leases.add(place.kv.get("session").lease)
    assert [one.lease for one in place.kv.leases()] == [max(leases)]


def test_gauges_count_all_names_and_a_backlog_has_an_age(small, place):
    began = time.monotonic()
    for number in range(100):
        place.queue(f"q{number}").put("x")
        place.jobs.submit(f"k{number}", "x")
    for module in "queues", "jobs":
        eventually(lambda module=module: sum(values(small, f"{module}_ready")) == 100)
        ages = values(small, f"{module}_oldest_age_seconds")
        assert len(ages) == 65 and 0 < max(ages) < time.monotonic() - began + 0.1


def test_a_limit_is_announced_at_80_percent(small, place):
    queue = place.queue("nearly", items_max=10)
    queue.put_many(["x"] * 7)
    eventually(lambda: values(small, 'limit_used_percent.*"queue_items"') == [70])
    assert not warnings(small, "limits")
    queue.put("x")
    assert re.fullmatch(r"80% of .* items of a queue .*nearly", eventually(lambda: warnings(small, "limits")))


def test_doctor_says_how_long_results_last(small, place):
    with place.jobs.worker("render", len):
        jobs = []
        for number in range(60):
            jobs.append(place.jobs.submit("render", bytes(100_000), dedup_id=str(number)))
            assert jobs[-1].result() == 100_000
        assert place.jobs.submit("render", b"", dedup_id="0").id == jobs[0].id
    assert re.search(r"render last only \d+ s", eventually(lambda: warnings(small, "retention")))


def fits(function, *arguments):
    try:
        function(*arguments)
    except (aspen.LimitExceeded, aspen.QuotaExceeded):
        return False
    return True


@pytest.mark.parametrize(("place", "kinds"), [("default", 1), ("named", 50)], indirect=["place"])
def test_results_of_idle_kinds_give_way(place, kinds):
    for number in range(50):
        place.jobs.submit(f"k{number % kinds}", bytes(20_000)).cancel()
    for _ in range(32):
        eventually(lambda: fits(place.queue("live").put, bytes(50_000)))


@pytest.mark.parametrize("place", ["named"], indirect=True)
def test_a_large_result_gives_way_once_its_dependent_has_ended(small, place):
    small.blobs.configure(capacity_bytes=1_000_000)
    with place.jobs.worker("large", os.urandom):
        jobs = [place.jobs.submit("large", 440_000) for _ in range(2)]
        dependents = [place.jobs.submit("next", 0, after=[one]) for one in jobs]
        results = [one.result() for one in jobs]
    dependents[1].cancel()
    eventually(lambda: fits(small.blobs.put, os.urandom(200_000)))
    assert place.jobs.get(jobs[0].id).result() == results[0]
