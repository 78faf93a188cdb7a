"""A list is of one revision, and a watch can begin there."""

from __future__ import annotations

import asyncio
from collections.abc import Generator
from pathlib import Path

import aspen
import pytest
from aspen import aio

KEYS = [b"k/%02d" % number for number in range(12)]
LARGE = '{"n": 1, "rest": "' + "x" * 500_000 + '"}'  # so that KEYS take two pages


@pytest.mark.parametrize("reverse", [False, True])
def test_ranges_and_scans_do_not_show_later_writes(embedded: aspen.Node, reverse: bool) -> None:
    kv = embedded.kv
    kv.create_index("n", "k/", "json:/n")
    for key in KEYS:
        kv.put(key, LARGE)
    found = kv.scan_index("n", reverse=reverse)
    ranges = [kv.range("k/", reverse=reverse, stale=stale) for stale in (False, True)]
    revisions = [found.revision, *(entries.revision for entries in ranges)]
    changed = kv.batch().delete(KEYS[0]).delete(KEYS[-1]).put("k/new", LARGE).apply().revision
    assert [one.entry.key for one in found] == sorted(KEYS, reverse=reverse)
    for entries in ranges:
        assert [entry.key for entry in entries] == sorted(KEYS, reverse=reverse)
    for revision in revisions:
        with kv.watch("k/", revision=revision + 1) as watch:
            assert [event.revision for event in watch.next(timeout=30).events] == [changed] * 3


def test_only_an_explicit_revision_fails_when_it_is_compacted(embedded: aspen.Node) -> None:
    kv = embedded.kv
    last = max(kv.put(key, LARGE) for key in KEYS)
    kv.put("other", "1")
    lenient, strict = kv.range("k/"), kv.range("k/", revision=last)
    assert next(lenient) == next(strict)
    assert strict.revision == last
    kv.compact(kv.put("other", "2"))
    assert [entry.key for entry in lenient] == KEYS[1:]
    with pytest.raises(aspen.Compacted):
        list(strict)


def test_a_collection_is_watched_from_its_listing(embedded: aspen.Node) -> None:
    colours = embedded.map("colours")
    colours.put("sky", "blue")
    items = colours.items()
    revision = items.revision
    colours.put("grass", "green")
    assert list(items) == [(b"sky", b"blue")]
    with colours.watch(revision=revision + 1) as watch:
        assert next(iter(watch)).key == b"grass"
    with pytest.raises(aspen.InvalidArgument, match="not both"):
        colours.watch(initial=True, revision=revision)


def test_a_list_closes_like_a_generator(embedded: aspen.Node) -> None:
    embedded.kv.put("k", "v")
    entries = embedded.kv.range()
    entries.close()
    assert list(entries) == []
    assert isinstance(entries, Generator)


def test_an_empty_list_has_a_revision_in_asyncio(tmp_path: Path) -> None:
    async def main() -> None:
        async with await aio.open(tmp_path / "n") as node:
            written = await node.kv.put("other", "1")
            entries = node.kv.range("k/")
            with pytest.raises(aspen.InvalidArgument, match="no page"):
                _ = entries.revision
            assert [entry async for entry in entries] == []
            assert entries.revision >= written

    asyncio.run(main())
