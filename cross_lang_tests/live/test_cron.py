"""Compares the ticks of random cron expressions with croniter's. docs/guides/jobs.md lists the differences.

The reference stays at version 7, whose rule for a day field that covers every value aspen has released. 8 changed it.
"""

import random
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import aspen
import pytest
from croniter import CroniterBadDateError, croniter

MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec".split()
WEEKDAYS = "sun mon tue wed thu fri sat".split()
FIELDS = (0, 59, []), (0, 23, []), (1, 31, []), (1, 12, MONTHS), (0, 7, WEEKDAYS)
ZONES = "UTC", "Europe/Berlin", "America/New_York", "Asia/Kathmandu", "Australia/Lord_Howe", "America/Santiago"
TICKS = 5


def random_field(chance, first, last, names):
    def value(number):
        named = number - first < len(names) and chance.random() < 0.3
        return chance.choice([str.upper, str.lower])(names[number - first]) if named else str(number)

    def term():
        low, high = sorted(chance.sample(range(first, last + 1), 2))
        if names == WEEKDAYS and high == 7:
            return str(high)
        step, span = chance.randint(1, last // 2), f"{value(low)}-{value(high)}"
        return chance.choice([value(low), value(high), span, f"{span}/{step}", f"*/{step}", f"{value(low)}/{step}"])

    return "*" if chance.random() < 0.4 else ",".join(term() for _ in range(chance.choice([1, 1, 1, 2, 3])))


def differs_at_a_clock_change(text, zone, ours, theirs):
    if not ours or not theirs or text.split()[1] == "*":
        return False
    first = next(min(pair) for pair in zip(ours, theirs, strict=True) if pair[0] != pair[1])
    before, after = ((first + timedelta(hours=hours)).astimezone(ZoneInfo(zone)) for hours in (-1, 1))
    if before.utcoffset() != after.utcoffset():
        print(f"differs at a clock change: {text!r} in {zone} at {first}")
    return before.utcoffset() != after.utcoffset()


@pytest.mark.parametrize("count", [300, pytest.param(10_000, marks=pytest.mark.long)])
def test_ticks_agree_with_croniter(tmp_path, count):
    chance, different = random.Random(1), []
    with aspen.open(tmp_path) as node:
        for _ in range(count):
            text, zone = " ".join(random_field(chance, *field) for field in FIELDS), chance.choice(ZONES)
            start = datetime(2020, 1, 1, tzinfo=UTC) + timedelta(seconds=chance.randrange(30 * 365 * 86400))
            try:
                reference = croniter(text, start.astimezone(ZoneInfo(zone)))
                theirs = [reference.get_next(datetime).astimezone(UTC) for _ in range(TICKS)]
            except CroniterBadDateError:
                theirs = None
            try:
                ours = node.jobs.cron_ticks(text, TICKS, time_zone=zone, after=start)
            except aspen.InvalidArgument as error:
                assert "matches no date" in str(error)
                ours = None
            if ours != theirs and not differs_at_a_clock_change(text, zone, ours, theirs):
                different.append((text, zone, start, ours, theirs))
    assert not different
