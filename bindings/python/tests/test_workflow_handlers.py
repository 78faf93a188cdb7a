"""`flow.on`, `flow.condition`, `job.request` and failed branches, in both kinds of workflow."""

import asyncio
import time
from concurrent.futures import ThreadPoolExecutor

import aspen
import pytest
from flow_support import wait_parked, wait_paused
from support import WAIT, wait_until


@pytest.fixture
def defaults():
    return "0.5"


@pytest.fixture
def node(tmp_path, defaults):
    with aspen.open(tmp_path, defaults=defaults) as opened:
        yield opened


def check(item):
    if item == "sold out":
        raise aspen.PermanentError("none is left")
    return item


def cart(items, flow):
    def add(item):
        if item == "bug":
            raise KeyError(item)
        if item == "junk":
            raise aspen.PermanentError("no junk")
        items.append(flow.step("check", check, item))
        return len(items)

    flow.on("add", add)
    flow.on("again", lambda _: flow.continue_as_new(items))
    flow.condition(lambda: "last" in items)
    return items


async def async_cart(items, flow):
    async def add(item):
        if item == "bug":
            raise KeyError(item)
        if item == "junk":
            raise aspen.PermanentError("no junk")
        items.append(await flow.step("check", check, item))
        return len(items)

    flow.on("add", add)
    flow.on("again", lambda _: flow.continue_as_new(items))
    await flow.condition(lambda: "last" in items)
    return items


@pytest.fixture(params=[cart, async_cart])
def job(node, request):
    with node.jobs.workflow("cart", request.param, 4):
        yield node.jobs.submit("cart", [])


def test_each_request_gets_its_own_result(job):
    with ThreadPoolExecutor(8) as pool:
        places = list(pool.map(lambda item: job.request("add", item, timeout=WAIT), range(120)))
    job.signal("add", "last")
    items = job.result(WAIT)
    assert [items[place - 1] for place in places] == list(range(120))


def test_a_refusal_leaves_the_run_going(job):
    for item, kind in (("junk", "PermanentError"), ("sold out", "StepError")):
        with pytest.raises(aspen.RemoteError) as refusal:
            job.request("add", item, timeout=WAIT)
        assert refusal.value.type == kind
    job.signal("add", "junk")
    wait_parked(job, ("condition", ""), ("signal", "again"), ("signal", "add"))
    assert job.request("add", "last", timeout=WAIT) == 1
    assert [line.text for line in job.logs()] == ["the handler of the signal add refuses it: PermanentError: no junk"]


def test_a_handlers_bug_pauses_the_run_and_its_end_ends_the_request(job):
    with ThreadPoolExecutor() as pool:
        answer = pool.submit(job.request, "add", "bug", timeout=WAIT)
        assert "the handler of the signal add has failed: KeyError" in wait_paused(job)
        job.cancel()
        assert isinstance(answer.exception(), aspen.Cancelled)


@pytest.mark.parametrize("function", [cart, async_cart])
def test_no_signal_is_lost_at_the_end_or_at_a_new_run(node, function):
    job, items = node.jobs.submit("cart", []), ["a", "b", "last", "c", "d"]
    for item in items:
        job.signal("add", item)
        if item == "a":
            job.signal("again")
    with node.jobs.workflow("cart", function):
        assert job.result(WAIT) == items


def test_a_condition_times_out_and_a_plain_wait_answers_a_request(node):
    def function(_, flow):
        return [flow.condition(lambda: False, 0.05), flow.condition(lambda: True, 0), flow.wait("n", returns=int)]

    with node.jobs.workflow("flow", function):
        job = node.jobs.submit("flow")
        with pytest.raises(aspen.RemoteError, match="int"):
            job.request("n", "seven", timeout=WAIT)
        assert job.request("n", 7, timeout=WAIT) is None
        assert job.result(WAIT) == [False, True, 7]


def test_two_open_waits_for_one_name_pause_the_run(node):
    async def function(_, flow):
        await asyncio.gather(flow.wait("go"), flow.wait("go"))

    with node.jobs.workflow("flow", function):
        assert "flow.on" in wait_paused(node.jobs.submit("flow"))


def forgets(_, flow):
    branch = flow.spawn(lambda _: {}["region"])
    if flow.wait("awaits"):
        with pytest.raises(KeyError):
            branch.result()
    branch.cancel()
    return "done"


async def async_forgets(_, flow):
    async def fail():
        return {}["region"]

    branch = asyncio.create_task(fail())
    if await flow.wait("awaits"):
        with pytest.raises(KeyError):
            await branch
    branch.cancel()
    return "done"


@pytest.mark.parametrize("function", [forgets, async_forgets])
@pytest.mark.parametrize(("defaults", "awaits"), [("0.4", False), ("0.5", False), ("0.5", True)])
def test_a_failed_branch_is_reported_once(node, function, defaults, awaits):
    with node.jobs.workflow("flow", function):
        job = node.jobs.submit("flow")
        wait_parked(job, ("signal", "awaits"))
        wait_until(job.logs)
        job.signal("awaits", awaits)
        if defaults == "0.5" and not awaits:
            assert "a branch has failed, and nothing has awaited it: KeyError" in wait_paused(job)
        else:
            assert job.result(WAIT) == "done"
            assert ["KeyError: 'region'" in line.text for line in job.logs()] == [True]


@pytest.mark.parametrize(("defaults", "pause"), [("0.4", 0), ("0.5", 5.5)])
def test_a_step_that_has_lost_against_a_timer_can_be_awaited_again(node, pause):
    tries = []

    def function(_, flow):
        shipping = flow.step_of("ship", lambda: tries.append(time.sleep(5.7)))
        assert flow.select(shipping=shipping, late=flow.timer(0.01)).name == "late"
        flow.step("remind", time.sleep, pause)
        shipping.result()

    with node.jobs.workflow("flow", function):
        job = node.jobs.submit("flow")
        job.result(WAIT)
    assert len(tries) == 1
    assert not [event for event in job.history() if event.kind == "retry"]
