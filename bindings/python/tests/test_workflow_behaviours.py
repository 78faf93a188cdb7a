"""What users of other workflow engines expect: races, retries, children, signals, calls and compensation."""

import threading
import time
from datetime import timedelta

import aspen
import pytest
from flow_support import events, run, wait_parked, wait_paused
from support import WAIT, wait_until

ONCE = aspen.StepPolicy(attempts_max=1)


@aspen.actor("account")
class Account:
    def __init__(self):
        self.entries = []

    def add(self, amount):
        if amount < 0:
            raise ValueError("negative")
        self.entries.append(amount)
        return sum(self.entries)

    def read(self):
        return self.entries


def refuse(message="down"):
    raise ConnectionError(message)


def test_a_timer_beats_a_signal_that_never_comes_and_the_wait_takes_no_later_one(host):
    def approve(_, flow):
        first = flow.select(approval=flow.signal_of("approval"), late=flow.timer(timedelta(milliseconds=10)))
        flow.set("first", first.name)
        flow.wait("go")
        return flow.wait("approval")

    with host.jobs.workflow("approve", approve, strict=True):
        job = host.jobs.submit("approve", dedup_id="order-7")
        wait_parked(job, ("signal", "go"))
        job.signal("approval", "yes")
        job.signal("go")
        assert host.jobs.find("approve", dedup_id="order-7").result(WAIT) == "yes"
    assert (job.get("first"), job.get("other"), job.waits()) == ("late", None, [])
    assert host.jobs.find("approve", dedup_id="order-8") is None


@pytest.mark.parametrize("seconds", [0.3, 3600])
def test_a_worker_that_comes_late_does_not_change_a_race(host, seconds):
    def race(_, flow):
        return flow.select(signal=flow.signal_of("x"), timer=flow.timer(seconds)).name

    with host.jobs.workflow("race", race, strict=True):
        job = host.jobs.submit("race")
        wait_until(lambda: len(job.waits()) == 2)
    if seconds < 1:
        wait_until(lambda: job.info().state != "delayed")
    if not job.info().finished:
        job.signal("x")
    with host.jobs.workflow("race", race, strict=True):
        assert job.result(WAIT) == ("timer" if seconds < 1 else "signal")


def test_one_timer_bounds_a_loop_of_selects_and_sleeps_overlap(host):
    def collect(_, flow):
        start, items = flow.step("now", time.time), []
        sleeps, end = [flow.timer(0.2) for _ in range(100)], flow.timer(0.3)
        while (first := flow.select(item=flow.signal_of("item"), end=end)).name == "item":
            items.append(first.value)
        assert all(sleep.done() for sleep in sleeps)
        return items, flow.step("now", time.time) - start >= 0.3

    job = host.jobs.submit("collect", attempts_max=1)
    for item in range(3):
        job.signal("item", item)
    with host.jobs.workflow("collect", collect, strict=True):
        assert job.result(WAIT) == [[0, 1, 2], True]


def test_a_race_for_the_first_success_passes_over_failed_steps(host):
    def quote(_, flow):
        asked = {"a": flow.step_of("ask", refuse, policy=ONCE), "b": flow.step_of("ask", lambda: time.sleep(0.1) or 7)}
        while True:
            try:
                return flow.select(**asked)
            except aspen.StepError:
                asked = {name: handle for name, handle in asked.items() if not handle.done()}

    assert run(host, quote) == ["b", 7]


def test_a_step_is_tried_as_its_policy_says_with_one_key_and_its_failure_is_replayed(host):
    tries, caught = [], set()

    def charge(failures):
        tries.append((aspen.current_step().key, aspen.current_step().attempt))
        if aspen.current_step().attempt <= failures:
            refuse(f"try {aspen.current_step().attempt}")
        return "paid"

    def reject():
        tries.append(("", 0))
        raise aspen.PermanentError("no")

    def order(_, flow):
        policy = aspen.StepPolicy(attempts_max=3, backoff=0.001)
        for function, arguments in (charge, [9]), (reject, []):
            with pytest.raises(aspen.StepError) as failure:
                flow.step("charge", function, *arguments, policy=policy)
            caught.add((failure.value.step, str(failure.value), "in refuse" in failure.value.trace))
        return flow.step("charge", charge, 1, policy=policy)

    assert run(host, order) == "paid"
    assert [attempt for _, attempt in tries] == [1, 2, 3, 0, 1, 2]
    assert len({key for key, _ in tries}) == 3
    assert caught == {
        ("charge", 'step "charge" failed after 3 tries: ConnectionError: try 3', True),
        ("charge", 'step "charge" failed: PermanentError: no', False),
    }


def test_an_uncaught_step_error_fails_the_job_and_a_retry_reopens_the_step(host):
    calls = []

    def charge():
        calls.append("charge")
        return "paid" if calls.count("charge") > 1 else refuse()

    def order(_, flow):
        flow.step("reserve", calls.append, "reserve")
        return flow.step("charge", charge, policy=ONCE)

    with host.jobs.workflow("order", order, strict=True):
        job = host.jobs.submit("order")
        with pytest.raises(aspen.RemoteError, match='step "charge" failed: ConnectionError: down'):
            job.result(WAIT)
        job.retry()
        assert job.result(WAIT) == "paid"
    assert calls == ["reserve", "charge", "charge"]


def test_a_long_back_off_holds_no_worker_and_a_neighbour_keeps_its_value(host):
    def order(_, flow):
        flow.step_of("charge", refuse, policy=aspen.StepPolicy(backoff=3600))
        flow.step("pack", lambda: "packed")
        flow.wait("never")

    with host.jobs.workflow("order", order, strict=True):
        job = host.jobs.submit("order")
        wait_parked(job, ("retry", "charge"), ("signal", "never"))
    assert events(job, "retry", "step") in (
        [("charge", "ConnectionError: down"), ("pack", "packed")],
        [("pack", "packed"), ("charge", "ConnectionError: down")],
    )


def test_timeouts_free_the_slot_and_a_late_value_is_dropped(host):
    released, calls = threading.Event(), []

    def hang_once():
        calls.append(1)
        return released.wait(WAIT) and "late" if len(calls) == 1 else "second"

    try:
        policy = aspen.StepPolicy(timeout=0.5, backoff=0)
        assert run(host, lambda _, flow: flow.step("ask", hang_once, policy=policy)) == "second"
        calls.clear()
        with host.jobs.workflow("plain", lambda _, flow: flow.step("ask", hang_once), 1):
            assert host.jobs.submit("plain", attempt_timeout=0.5, backoff=0).result(WAIT) == "second"
    finally:
        released.set()


def test_a_step_can_be_left_or_asked_to_stop(embedded):
    started, ended = threading.Event(), []

    def poll():
        started.set()
        wait_until(lambda: aspen.current_step().cancelled)
        refuse()

    def order(_, flow):
        flow.step_of("left", lambda: ended.append("left"))
        polling = flow.step_of("poll", poll, policy=aspen.StepPolicy(backoff=0))
        flow.step("begin", started.wait, WAIT)
        polling.cancel()
        with pytest.raises(aspen.Cancelled):
            polling.result()
        ended.append("poll")

    run(embedded, order)
    assert sorted(ended) == ["left", "poll"]


def test_each_outcome_of_a_child_reaches_its_branch_and_one_can_be_cancelled(host):
    def work(what):
        if what == "fail" or (what == "retry" and aspen.current_job().attempt == 1):
            refuse()
        if what == "hang":
            aspen.current_job().wait_cancelled(WAIT)
        return what

    def outcome(flow, what, **options):
        try:
            return flow.child("work", what, backoff=0, **options)
        except (aspen.RemoteError, aspen.InvalidArgument) as error:
            return str(error).rpartition(": ")[2]

    def parent(_, flow):
        unserved = flow.child_of("unserved")
        branches = [flow.spawn(outcome, what) for what in ("fail", "retry", "plain")]
        results = [outcome(flow, "hang", attempts_max=1, attempt_timeout=0.2), outcome(flow, "", priority=999)]
        unserved.cancel()
        with pytest.raises(aspen.RemoteError, match="was cancelled"):
            unserved.result()
        return [branch.result() for branch in branches] + results

    with host.jobs.worker("work", work, 4):
        failed, *results, refused = run(host, parent)
    assert (failed, results) == ("down", ["retry", "plain", "it timed out after 0.2 s"])
    assert "priority is 999" in refused


def test_signals_from_a_run_arrive_once_and_one_of_the_wrong_type_is_passed_over(host):
    def receiver(_, flow):
        return [flow.wait("number", returns=int) for _ in range(2)]

    def parent(_, flow):
        child = flow.start("receiver", attempts_max=1)
        for value in (1, "two", 3):
            flow.signal(child, "number", value)
            flow.sleep(0.001)
        numbers = flow.join(child)
        with pytest.raises(aspen.InvalidArgument, match="has ended"):
            flow.signal(child, "number", 4)
        return child, numbers, flow.join(child)

    with host.jobs.workflow("receiver", receiver, strict=True):
        child, *numbers = run(host, parent)
    assert numbers == [[1, 3], [1, 3]]
    assert ["refuses a signal" in line.text for line in host.jobs.get(child).logs()] == [True]


def test_calls_to_an_actor_count_once_keep_their_order_and_wait_for_a_host(host):
    def pay(_, flow):
        account = flow.actor(Account, "ada")
        calls = [flow.spawn(lambda own, n=n: own.actor(Account, "ada").add(n)) for n in (1, 2, 3)]
        with pytest.raises(aspen.RemoteError, match="negative"):
            calls[0].result() and account.add(-1)
        flow.sleep(0.001)
        return [call.result() for call in calls]

    with host.jobs.workflow("pay", pay, strict=True):
        job = host.jobs.submit("pay", attempts_max=1)
        wait_until(lambda: any("no running node has registered" in wait.name for wait in job.waits()))
        host.actors.register(Account)
        assert job.result(WAIT) == [1, 3, 6]
    assert host.actors.get(Account, "ada").read() == [1, 2, 3]


@pytest.mark.parametrize(
    ("change", "named"),
    [
        (lambda flow: flow.sleep(0.001), "a sleep at"),
        (lambda flow: flow.child("echo", "bob"), "another payload"),
        (lambda flow: flow.child("other", "ada"), 'the child of kind "other" at'),
        (lambda flow: flow.start("echo", "ada"), "another kind of command"),
        (lambda flow: flow.actor(Account, "ada").add(1), "the call"),
    ],
)
def test_a_replay_that_issues_another_command_pauses_before_any_effect(embedded, change, named):
    def release(first):
        return lambda _, flow: [first(flow), flow.wait("go")]

    first = release(lambda flow: flow.child("echo", "ada"))
    with embedded.jobs.worker("echo", str), embedded.jobs.workflow("flow", first, strict=True):
        job = embedded.jobs.submit("flow")
        wait_parked(job, ("signal", "go"))
    job.signal("go", 1)
    with embedded.jobs.workflow("flow", release(change), strict=True):
        error = wait_paused(job)
    assert named in error
    assert f"{__file__}:" in error
    assert [info.id.partition("/")[0] for info in embedded.jobs.list()] == ["echo", job.id.partition("/")[0]]
    with embedded.jobs.workflow("flow", first, strict=True):
        job.retry()
        assert job.result(WAIT) == ["ada", 1]


def test_children_have_compensations_and_are_started_by_them(host):
    done = []

    def trip(_, flow):
        flow.defer("note", lambda: done.append("deferred"))
        flow.child("book", "flight", compensate=lambda booking: flow.child("book", f"undo {booking}"))
        flow.step("pay", lambda: 5, compensate=lambda _: (flow.sleep(0.001), flow.step("x", done.append, "refund")))
        flow.child_of("unserved", compensate=done.append)
        flow.step("hotel", refuse, compensate=done.append, policy=ONCE)

    with host.jobs.worker("book", lambda what: done.append(what) or what), pytest.raises(aspen.RemoteError) as failure:
        run(host, trip)
    assert done == ["flight", "refund", "undo flight", "deferred"]
    assert str(failure.value).endswith('; not compensated: the child of kind "unserved", step "hotel"')


def test_a_compensation_that_fails_is_named_with_those_before_it(host):
    def trip(_, flow):
        flow.step("flight", int, compensate=int)
        flow.step("hotel", int, compensate=refuse)
        flow.step("car", int, compensate=int)
        raise aspen.PermanentError("no")

    with pytest.raises(aspen.RemoteError, match='compensation failed.*not compensated: step "flight", step "hotel"$'):
        run(host, trip)


def test_the_compensation_of_a_fallback_is_found(host):
    undone = []

    def order(_, flow):
        try:
            flow.step("primary", refuse)
        except ConnectionError:
            flow.step("fallback", lambda: "b", compensate=undone.append)
        raise aspen.PermanentError("no")

    with pytest.raises(aspen.RemoteError, match="PermanentError: no$"):
        run(host, order)
    assert undone == ["b"]


def test_a_cancellation_ends_a_blocked_run_and_its_descendants(host):
    def tree(depth, flow):
        return flow.select(child=flow.child_of("tree", depth - 1) if depth else flow.timer(3600))

    with host.jobs.workflow("tree", tree, strict=True):
        job = host.jobs.submit("tree", 2)
        wait_until(lambda: [info.state for info in host.jobs.list("tree")] == ["delayed"] * 3)
        job.cancel()
        wait_until(lambda: [info.state for info in host.jobs.list("tree")] == ["cancelled"] * 3)


def test_a_new_run_keeps_signals_values_and_children_and_gets_new_keys(host):
    def count(state, flow):
        keys = [*state["keys"], flow.step("key", lambda: aspen.current_step().key)]
        if "child" in state:
            return len(set(keys)), flow.wait("x"), len(flow.join(state["child"]))
        flow.set("status", "second run")
        flow.continue_as_new({"keys": keys, "child": flow.start("large")})

    job = host.jobs.submit("count", {"keys": []}, attempts_max=1)
    job.signal("x", "kept")
    with host.jobs.worker("large", lambda _: "x" * 200_000), host.jobs.workflow("count", count, strict=True):
        assert job.result(WAIT) == [2, "kept", 200_000]
    assert job.get("status") == "second run"


def test_threads_that_share_a_flow_and_no_name_work_without_a_warning(embedded):
    def order(_, flow):
        inside, values = threading.Event(), []
        thread = threading.Thread(target=lambda: inside.wait() and second(flow, values))
        thread.start()
        return flow.step("first", lambda: inside.set() or wait_until(lambda: values) or values)

    def second(flow, values):
        try:
            values.append(flow.step("second", lambda: 2))
        except BaseException:
            values.append("stopped")

    with embedded.jobs.workflow("loose", order):
        job = embedded.jobs.submit("loose")
        assert job.result(WAIT) == [2]
    assert not job.logs()


def test_ten_thousand_steps_fit_and_more_are_refused_before_they_run(embedded):
    calls = []

    def many(_, flow):
        for step in [flow.step_of("s", int) for _ in range(10_000)]:
            step.result()
        with pytest.raises(aspen.LimitExceeded, match="at most 10000 steps"):
            flow.step("s", calls.append, 1)

    run(embedded, many)
    assert not calls


def test_a_run_in_a_named_store_calls_the_actors_of_that_store(cluster):
    with aspen.connect(cluster.ticket) as node:
        store = node.create_store("billing")
        store.actors.register(Account)
        assert run(store, lambda _, flow: [flow.set("x", 1), flow.actor(Account, "ada").add(5)]) == [None, 5]
        assert not list(node.actors.list())
        assert not list(node.jobs.list())


def test_a_recorded_failure_outlasts_a_worker_that_stops_before_the_job_fails(embedded):
    charges, released = [], threading.Event()

    def order(_, flow):
        flow.step_of("hotel", released.wait, WAIT)
        flow.step("charge", lambda: charges.append(1) or refuse(), policy=ONCE)

    worker = embedded.jobs.workflow("order", order, strict=True)
    job = embedded.jobs.submit("order")
    wait_until(lambda: events(job, "error"))
    assert worker.drain(0.2) == 1
    released.set()
    with embedded.jobs.workflow("order", order, strict=True), pytest.raises(aspen.RemoteError, match='"charge" failed'):
        job.result(WAIT)
    assert charges == [1]


def test_a_value_that_is_too_large_fails_the_job_at_once(embedded):
    calls = []
    with pytest.raises(aspen.RemoteError, match="at most 1048576"):
        run(embedded, lambda _, flow: flow.step("large", lambda: calls.append(1) or bytes(2**20 + 1)), attempts_max=3)
    assert calls == [1]


def test_a_branch_that_raised_is_logged_while_the_run_waits_unless_its_failure_is_recorded(host, caplog):
    def function(_, flow):
        flow.spawn(lambda own: own.step("down", refuse, policy=ONCE))
        flow.spawn(lambda own: own.wait("never", timeout=0))
        flow.spawn(lambda own: own.wait("bad name"))
        flow.wait("go")

    with host.jobs.workflow("branches", function, strict=True):
        wait_parked(host.jobs.submit("branches"), ("signal", "go"))
    logged = {record.exc_info[0] for record in caplog.records if "a branch of job" in record.getMessage()}
    assert logged == {aspen.InvalidArgument}
