"""Whose packets members forward, how long a call waits for a silent provider, and faults among mixed releases."""

import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from fault_rows import FAULTS, Fault, Rows, check_row, run_selected
from fault_support import RELEASE, RELEASE_BUILD, FaultWorld, both_ways

EARLY_SECONDS_MAX = 15  # half of the default silence timeout
SHORT_ID = slice(8)
# A released client ends its calls after 2 s of silence, so these rows leave its path to the host alone.
MIXED_NAMES = {"no-fault", "cut-leader-and-follower", "cut-leader-and-host", "cut-leader-and-client", "pause-leader"}
MIXED = [fault._replace(released=("follower", "client")) for fault in FAULTS if fault.name in MIXED_NAMES]

rows = pytest.fixture(run_selected, scope="module", name="rows")


@pytest.fixture
def world(tmp_path: Path) -> Iterator[FaultWorld]:
    with FaultWorld(tmp_path) as made:
        yield made


def attempt(world: FaultWorld, operation: str, **options: object) -> str:
    return str(world.ask("client", "attempt", operation, options))


def test_without_forwarding_a_write_times_out_and_names_the_leader(world: FaultWorld) -> None:
    world.start_all("--forward", "none", "--election", "2s")  # another leader would be in reach
    assert attempt(world, "put") == "ok"
    world.cut(both_ways("client", "leader"))
    error = attempt(world, "put", timeout=5)
    assert error.startswith("DeadlineExceeded"), error
    assert world.ids["leader"][SHORT_ID] in error, error


def test_by_default_a_cut_between_clients_holds_and_is_reported(world: FaultWorld) -> None:
    world.start_all()
    assert [attempt(world, operation) for operation in ("call", "publish", "flush")] == ["ok"] * 3
    assert world.aspen("follower", "doctor").returncode == 0
    world.cut(both_ways("client", "host"))
    deadline = time.monotonic() + EARLY_SECONDS_MAX
    assert attempt(world, "publish") == "ok"
    assert attempt(world, "call", timeout=3).startswith(("DeadlineExceeded", "Unavailable"))
    error = attempt(world, "flush")
    assert error.startswith("Unavailable"), error
    client, host = world.ids["client"][SHORT_ID], world.ids["host"][SHORT_ID]
    while True:
        doctor = world.aspen("follower", "doctor")
        if doctor.returncode != 0 and any(client in line and host in line for line in doctor.stdout.splitlines()):
            break
        assert time.monotonic() < deadline, f"{client} and {host}: exit {doctor.returncode}\n{doctor.stdout}"
        time.sleep(0.5)


@pytest.mark.parametrize(("forward", "peer", "operation"), [("members", "leader", "put"), ("all", "host", "call")])
def test_a_forwarded_path_becomes_direct_again(world: FaultWorld, forward: str, peer: str, operation: str) -> None:
    world.start_all("--forward", forward)
    world.cut(both_ways("client", peer))
    assert attempt(world, operation) == "ok"
    world.wait_for_path("client", peer, "relayed")
    world.heal()
    world.wait_for_path("client", peer, "direct")
    assert attempt(world, operation) == "ok"


@pytest.mark.parametrize(("release", "forwards"), [("0.4", True), ("0.5", False)])
def test_a_gateway_obeys_forward_and_doctor_lists_its_pairs(world: FaultWorld, release: str, forwards: bool) -> None:
    world.start_all("--forward", "members", "--listen-tcp", "0.0.0.0:7080", "--defaults", release)
    world.cut(both_ways("client", "host"))
    assert (attempt(world, "call", timeout=10 if forwards else 3) == "ok") == forwards
    lines = [line for line in world.aspen("follower", "doctor").stdout.splitlines() if "forwards between" in line]
    pair = [world.ids[role][SHORT_ID] for role in ("client", "host")]
    assert any(" and ".join(order) in line for line in lines for order in (pair, pair[::-1])) == forwards, lines


def test_doctor_names_the_stock_socket_buffers_and_a_missing_route(world: FaultWorld) -> None:
    world.start_all()
    assert "net.core.rmem_max" in world.aspen("follower", "doctor").stdout
    world.shell("client", "ip route del default")
    assert "Network is unreachable" in world.aspen("client", "kv", "get", "key", "--timeout", "1s").stderr


def test_the_options_are_checked(world: FaultWorld) -> None:
    world.start_all()
    for seconds in 2, 3600:
        assert attempt(world, "connect", silence_timeout=seconds) == "ok"
    for seconds in 1.9, 3601:
        assert attempt(world, "connect", silence_timeout=seconds).startswith("InvalidArgument")
    for forward in "none", "members", "all":
        assert attempt(world, "connect", forward=forward) == "ok"
    assert attempt(world, "connect", forward="some").startswith("InvalidArgument")


def test_the_silence_timeout_ends_a_call_to_a_paused_provider(world: FaultWorld) -> None:
    world.start_all(silence_timeout=3)
    world.ask("client", "start_slow_call")
    began = time.monotonic()
    world.pause("host")
    error = attempt(world, "slow call")
    assert error.startswith("ConnectionLost"), error
    assert 2 < time.monotonic() - began < EARLY_SECONDS_MAX


def test_a_call_to_a_killed_provider_fails_long_before_its_deadline(world: FaultWorld) -> None:
    world.start_all()
    world.ask("client", "start_slow_call")
    world.kill("host")
    began = time.monotonic()
    error = attempt(world, "slow call")
    assert error.startswith("ConnectionLost"), error
    assert time.monotonic() - began < EARLY_SECONDS_MAX


@pytest.mark.long
@pytest.mark.skipif(
    not (RELEASE_BUILD / "package").exists(), reason=f"run scripts/upgrade_test --build-only --release {RELEASE}"
)
@pytest.mark.parametrize("fault", MIXED, ids=str)
def test_with_a_released_follower_and_client(rows: Rows, fault: Fault) -> None:
    check_row(rows, fault)
