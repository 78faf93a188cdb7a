"""The failure model of workflows: policies, pauses, cancels, retries, and the ends of a run."""

import asyncio
import math
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, datetime

import aspen
import pytest
from flow_support import run, wait_parked, wait_paused
from support import WAIT, wait_until

ONCE = aspen.StepPolicy(attempts_max=1)


def refuse(*_):
    raise ConnectionError("down")


def wait_ended(job):
    wait_until(lambda: job.info().state in ("succeeded", "failed", "cancelled"))
    return job.info()


def test_a_workers_policy_makes_a_caught_failure_final(host):
    effects = []

    def transfer(_, flow):
        try:
            flow.step("deposit", lambda: refuse(effects.append("deposit")))
        except aspen.StepError as error:
            flow.step("refund", effects.append, "refund")
            flow.sleep(0.01)
            return error.type, error.timed_out

    with host.jobs.workflow("transfer", transfer, step_policy=aspen.StepPolicy(attempts_max=2, backoff=0)):
        assert host.jobs.submit("transfer").result(WAIT) == ["ConnectionError", False]
    assert effects == ["deposit", "deposit", "refund"]


def test_going_on_after_a_failure_without_a_policy_gets_a_warning(host):
    def transfer(_, flow):
        try:
            flow.step("deposit", refuse)
        except ConnectionError:
            flow.step("refund", int)

    with host.jobs.workflow("transfer", transfer):
        job = host.jobs.submit("transfer")
        job.result(WAIT)
    assert any('goes on after the failure of step "deposit"' in line.text for line in job.logs())


def test_steps_children_and_calls_say_what_has_failed(host):
    release = threading.Event()

    @aspen.actor("refuser")
    class Refuser:
        def call(self):
            raise KeyError("x")

    def cause_of(call, *arguments, **options):
        with pytest.raises((aspen.StepError, aspen.RemoteError)) as caught:
            call(*arguments, **options)
        return caught.value.type, caught.value.timed_out

    def ask(_, flow):
        return [
            cause_of(flow.step, "slow", release.wait, policy=aspen.StepPolicy(attempts_max=1, timeout=0.05)),
            cause_of(flow.child, "refusing", attempts_max=1),
            cause_of(flow.child, "slow", attempts_max=1, attempt_timeout=0.05),
            cause_of(flow.actor(Refuser, "a").call),
        ]

    host.actors.register(Refuser)
    with host.jobs.worker("refusing", refuse), host.jobs.worker("slow", lambda _: release.wait(WAIT)):
        assert run(host, ask) == [["", True], ["ConnectionError", False], ["", True], ["KeyError", False]]
        release.set()


@pytest.mark.parametrize("remedy", ["deploy", "cancel", "terminate"])
def test_an_unexpected_error_pauses_the_run(host, remedy):
    effects, broken = [], [True]

    def order(_, flow):
        flow.step("charge", effects.append, "charge", compensate=lambda _: effects.append("refund"))
        return {}["region"] if broken else "shipped"

    with host.jobs.workflow("order", order, on_error="pause"):
        job = host.jobs.submit("order", backoff=0, attempts_max=100)
        assert "its function has raised an unexpected error: KeyError: 'region'" in wait_paused(job)
        assert len(job.failures()) == 2
        if remedy == "deploy":
            broken.clear()
        {"deploy": job.retry, "cancel": job.cancel, "terminate": lambda: job.terminate("stuck")}[remedy]()
        info = wait_ended(job)
    assert effects == (["charge", "refund"] if remedy == "cancel" else ["charge"])
    assert info.state == ("succeeded" if remedy == "deploy" else "cancelled")
    if remedy == "terminate":
        assert info.error == 'it was terminated: stuck; not compensated: step "charge"'
        with pytest.raises(aspen.InvalidArgument, match="it was terminated"):
            job.retry()


@pytest.mark.parametrize("how", ["permanent", "step", "timeout", "wrapped"])
def test_an_expected_error_compensates_instead(host, how):
    effects = []

    def order(_, flow):
        flow.defer("refund", lambda: effects.append("refund"))
        try:
            flow.wait("never", 0.01) if how == "timeout" else flow.step("ship", refuse, policy=ONCE)
        except aspen.StepError as error:
            if how == "step":
                raise
            raise aspen.PermanentError("no") if how == "permanent" else ValueError("no") from error

    with host.jobs.workflow("order", order, on_error="pause"):
        assert wait_ended(host.jobs.submit("order", backoff=0)).state == "failed"
    assert effects == ["refund"]


def test_a_recorded_value_that_no_longer_decodes_pauses(host):
    @dataclass
    class Receipt:
        total: int
        currency: str

    def order(returns):
        return lambda _, flow: (flow.step("charge", lambda: {"total": 5}, returns=returns), flow.wait("packed"))[1]

    with host.jobs.workflow("order", order(dict), strict=True):
        job = host.jobs.submit("order")
        wait_parked(job, ("signal", "packed"))
    with host.jobs.workflow("order", order(Receipt), strict=True):
        job.signal("packed", "yes")
        assert "currency" in wait_paused(job)
    with host.jobs.workflow("order", order(dict), strict=True):
        job.retry()
        assert job.result(WAIT) == "yes"


@pytest.mark.parametrize("kind", ["thread", "coroutine"])
def test_a_cancel_stops_a_step_on_the_handlers_own_thread(host, kind):
    began, ended, effects = threading.Event(), threading.Event(), []

    async def stream():
        began.set()
        try:
            await asyncio.sleep(3600)
        finally:
            ended.set()

    def agent(_, flow):
        flow.defer("close", lambda: effects.append("close"))
        flow.step("model", stream if kind == "coroutine" else lambda: began.set() or ended.wait(WAIT))

    with host.jobs.workflow("agent", agent, step_policy=aspen.StepPolicy(cancel_grace=0)):
        job = host.jobs.submit("agent")
        assert began.wait(WAIT)
        rows = [row for row in host.inspect() if row.name == "step"]
        assert [row.object for row in rows] == ["model"]
        job.cancel()
        assert wait_ended(job).state == "cancelled"
        assert kind == "thread" or ended.wait(WAIT)
        ended.set()
    assert effects == ["close"]


def test_a_step_without_a_limit_finishes_after_a_cancel(host):
    began, effects = threading.Event(), []

    def charge():
        began.set()
        wait_until(lambda: aspen.current_step().cancelled)
        threading.Event().wait(1.2)  # beyond the engine's next look at the step

    def order(_, flow):
        policy = aspen.StepPolicy(cancel_grace=math.inf)
        flow.step("charge", charge, policy=policy, compensate=lambda _: effects.append("refund"))

    with host.jobs.workflow("order", order, step_policy=aspen.StepPolicy(cancel_grace=0)):
        job = host.jobs.submit("order")
        assert began.wait(WAIT)
        job.cancel()
        assert (wait_ended(job).error, effects) == ("it was cancelled", ["refund"])


@pytest.mark.parametrize("fate", ["kept", "retried", "purged"])
def test_one_retry_resumes_a_fan_out_whose_child_has_failed(host, fate):
    up, sent = threading.Event(), []

    def mail(name):
        if name != "ada":
            while not up.is_set() and not aspen.current_job().wait_cancelled(0.01):
                pass
        if not up.is_set():
            raise aspen.PermanentError("down")
        sent.append(name)

    def notify(_, flow):
        return [child.result() for child in [flow.child_of("mail", name) for name in ("ada", "bob", "cy")]]

    with host.jobs.worker("mail", mail, 3), host.jobs.workflow("notify", notify, strict=True):
        job = host.jobs.submit("notify", attempts_max=1)
        wait_ended(job)
        children = [host.jobs.get(info.id) for info in host.jobs.list("mail")]
        assert [wait_ended(child).state for child in children] == ["failed", "cancelled", "cancelled"]
        wait_until(lambda: not any(row.object.startswith("mail/") for row in host.inspect()))
        up.set()
        if fate == "retried":
            children[0].retry()
            children[0].result(WAIT)
        elif fate == "purged":
            wait_until(lambda: host.jobs.purge("mail") >= 0 and not list(host.jobs.list("mail")))
        job.retry()
        job.result(WAIT)
    assert sorted(sent) == ["ada", "bob", "cy"]


def test_a_compensation_has_the_tries_of_its_step(host):
    tries = []

    def refund(_):
        tries.append(1)
        if len(tries) < 5:
            refuse()

    def order(_, flow):
        flow.step("charge", int, compensate=refund, policy=aspen.StepPolicy(attempts_max=5))
        raise aspen.PermanentError("no car")

    with host.jobs.workflow("order", order):
        assert wait_ended(host.jobs.submit("order", backoff=0)).error == "PermanentError: no car"


@pytest.mark.parametrize("closes", [False, True])
def test_signals_that_start_workflows_are_never_lost(host, closes):
    def cart(_, flow):
        items = [flow.wait("add")]
        if closes:
            flow.close_signals()
        try:
            while True:
                items.append(flow.wait("add", None if closes else 0))
        except aspen.DeadlineExceeded:
            return items

    with host.jobs.workflow("cart", cart, 2), ThreadPoolExecutor(4) as pool:
        jobs = pool.map(lambda item: host.jobs.submit("cart", active_id="ada", signal=("add", item)).id, range(60))
        carts = [host.jobs.get(id).result(WAIT) for id in set(jobs)]
    assert sorted(item for items in carts for item in items) == list(range(60))


def test_an_active_id_is_checked_and_closed_signals_have_a_reason(host):
    with pytest.raises(aspen.InvalidArgument, match="give only one"):
        host.jobs.submit("cart", active_id="ada", dedup_id="ada")
    with pytest.raises(aspen.LimitExceeded):
        host.jobs.submit("cart", active_id="ada", signal=("add", "x" * 70_000))
    assert not list(host.jobs.list("cart"))
    with host.jobs.workflow("cart", lambda _, flow: (flow.close_signals(), flow.sleep(3600))):
        job = host.jobs.submit("cart", active_id="ada")
        wait_parked(job, ("sleep", ""))
        with pytest.raises(aspen.InvalidArgument) as refused:
            job.signal("add")
        assert refused.value.reason == "signals_closed"
        with pytest.raises(aspen.DeadlineExceeded):
            host.jobs.submit("cart", active_id="ada", timeout=0.3)
        assert job.terminate()
        assert host.jobs.submit("cart", active_id="ada").id != job.id


def test_the_clock_a_random_number_and_a_uuid_are_recorded(host):
    seen = []

    def draw(_, flow):
        seen.append((flow.now(), flow.random(), flow.uuid()))
        flow.sleep(0.05)

    run(host, draw)
    assert len(seen) > 1
    assert set(seen) == {seen[0]}
    assert abs((datetime.now(UTC) - seen[0][0]).total_seconds()) < 600
    assert 0 <= seen[0][1] < 1
    assert isinstance(seen[0][2], uuid.UUID)


@pytest.mark.parametrize("form", ["argument", "closure", "record"])
def test_steps_that_swap_their_arguments_pause(host, form):
    paid = []

    def payroll(people):
        def pay(_, flow):
            for person in people:
                call = {"closure": (lambda: paid.append(person),), "record": (paid.append, {"name": person})}  # noqa: B023
                flow.step("pay", *call.get(form, (paid.append, person)))
                flow.wait("confirmed")

        return host.jobs.workflow("payroll", pay, strict=True, replay_checks="deep")

    with payroll(["ada", "bob"]):
        job = host.jobs.submit("payroll")
        wait_parked(job, ("signal", "confirmed"))
    with payroll(["bob", "ada"]):
        job.signal("confirmed")
        assert "has the arguments of an earlier one" in wait_paused(job)
    assert len(paid) == 1


def test_an_actors_key_is_the_same_for_a_repeated_call_only(host):
    keys = []

    @aspen.actor("till")
    class Till:
        def pay(self):
            keys.append(aspen.current_actor().key)
            if len(keys) == 1:
                refuse()

    host.actors.register(Till)
    with pytest.raises(aspen.RemoteError):
        host.actors.get(Till, "a", idempotency_key="order-1").pay()
    host.actors.get(Till, "a", idempotency_key="order-1").pay()
    for id in ("a", "a", "b"):
        host.actors.get(Till, id).pay()
    assert keys[0] == keys[1]
    assert len(set(keys)) == 4


def test_a_retry_of_the_workflow_keeps_the_key_of_its_call(host):
    keys = []

    @aspen.actor("retried-till")
    class Till:
        def pay(self):
            keys.append(aspen.current_actor().key)
            if len(keys) == 1:
                refuse()

    host.actors.register(Till)
    with host.jobs.workflow("pay", lambda _, flow: flow.actor(Till, "a").pay()):
        job = host.jobs.submit("pay", attempts_max=1)
        assert wait_ended(job).state == "failed"
        job.retry()
        job.result(WAIT)
    assert keys == [keys[0]] * 2


def test_an_uncaught_asyncio_timeout_fails_the_job(host):
    async def order(_, flow):
        await asyncio.wait_for(flow.wait("never"), 0.01)

    with host.jobs.workflow("order", order, on_error="pause"):
        assert "TimeoutError" in wait_ended(host.jobs.submit("order", backoff=0)).error
