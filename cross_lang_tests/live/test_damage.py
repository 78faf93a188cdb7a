"""A bad disk costs only what it has damaged: no answer is wrong or short, and intact data stays reachable.

The rows damage files (damage_rows.py), fail writes and syncs, and cut the power. `make test` runs a sample, which
$ASPEN_DAMAGE_SEED chooses, and `make test-long` the whole table. $ASPEN_TEST_COMMAND names another build's `aspen`.

    pytest -m long cross_lang_tests/live/test_damage.py -k values-bit-1members-default-aged-new
"""

import os
import random
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

import pytest
from damage_failed_calls import FailedCalls, check_failed_calls
from damage_objects import TARGETS, DamagedObject, check_object
from damage_power_cuts import PowerCuts, check_power_cuts
from damage_rows import DAMAGES, Damage
from damage_scenario import check_damage
from damage_support import NAMED

ROWS_AT_ONCE = 4
Row = Damage | DamagedObject | FailedCalls | PowerCuts
TABLE: list[Row] = [
    *(FailedCalls(call, members) for members in (3, 2, 1) for call in ("write", "sync")),
    *(PowerCuts(store) for store in ("", NAMED)),
    *(DamagedObject(target, way) for target in TARGETS for way in ("bit", "block", "cut")),
    *(DamagedObject(target, "block", NAMED) for target in TARGETS if target != "blob"),
    *DAMAGES,
]


def choose_sample(seed: str) -> list[Row]:
    """A sole member that loses values, one that is salvaged, and one for each size of cluster that mends itself."""
    pools = [[row for row in DAMAGES if row.file == "values" and not row.is_mended]]
    pools += [[row for row in DAMAGES if row.age == "crashed"]]
    pools += ([row for row in DAMAGES if row.is_mended and row.members == members] for members in (1, 2, 3))
    return list(map(random.Random(seed).choice, pools))


def check(folder: Path, row: Row) -> None:
    match row:
        case Damage():
            check_damage(folder, row)
        case DamagedObject():
            check_object(folder, row)
        case FailedCalls():
            check_failed_calls(folder, row)
        case PowerCuts():
            check_power_cuts(folder, row)


@pytest.fixture(scope="module")
def outcomes(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[Row, Future]]:
    """Rows mostly wait, so those of all selected tests start ahead of the tests."""
    rows = dict.fromkeys(test.callspec.params["row"] for test in request.session.items if test.path == request.path)
    pool = ThreadPoolExecutor(ROWS_AT_ONCE)
    yield {row: pool.submit(check, tmp_path_factory.mktemp(str(row)), row) for row in rows}
    pool.shutdown(cancel_futures=True)


@pytest.mark.parametrize("row", choose_sample(os.environ.get("ASPEN_DAMAGE_SEED", "1")), ids=str)
def test_sample(outcomes: dict[Row, Future], row: Row) -> None:
    outcomes[row].result()


@pytest.mark.long
@pytest.mark.parametrize("row", TABLE, ids=str)
def test_table(outcomes: dict[Row, Future], row: Row) -> None:
    outcomes[row].result()
