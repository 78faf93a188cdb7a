"""Every capability keeps working under each lasting fault, and running work survives it.

The faults are in fault_rows.py, and the capabilities in programs/fault_capabilities.py.
`make test` runs a sample, which $ASPEN_FAULT_SEED chooses, and `make test-long` the whole table.
"""

import os
import random

import pytest
from fault_rows import FAULTS, Fault, Rows, check_row, run_selected

SHORT_FAULTS = [fault for fault in FAULTS if fault.name != "no-fault" and fault.seconds <= 20]
SAMPLE = random.Random(os.environ.get("ASPEN_FAULT_SEED", "1")).sample(SHORT_FAULTS, 3)

rows = pytest.fixture(run_selected, scope="module", name="rows")


@pytest.mark.parametrize("fault", SAMPLE, ids=str)
def test_sample(rows: Rows, fault: Fault) -> None:
    check_row(rows, fault)


@pytest.mark.long
@pytest.mark.parametrize("fault", FAULTS, ids=str)
def test_table(rows: Rows, fault: Fault) -> None:
    check_row(rows, fault)
