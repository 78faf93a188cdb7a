"""With the defaults of 0.5, a slip cannot widen a write. Older defaults warn."""

import gc
import weakref

import aspen
import pytest

SLIPS = {
    "empty prefix": lambda kv: kv.delete_range(""),
    "empty bounds": lambda kv: kv.delete_range(start="", end=""),
    "empty prefix in a batch": lambda kv: kv.batch().delete_range("").apply(),
    "empty prefix in a transaction": lambda kv: kv.transact(lambda tx: tx.delete_range("")),
    "put without a lock": lambda kv: kv.put("key", "lost", fence=None),
    "delete without a lock": lambda kv: kv.delete("key", fence=None),
    "delete_range without a lock": lambda kv: kv.delete_range("k", fence=None),
    "cas without a lock": lambda kv: kv.cas("key", "lost", expect=b"kept", fence=None),
    "batch without a lock": lambda kv: kv.batch().delete("key").apply(fence=None),
    "transact without a lock": lambda kv: kv.transact(lambda tx: tx.delete("key"), fence=None),
}


@pytest.mark.parametrize("release", ["0.4", "0.5"])
def test_slips(tmp_path, release):
    with aspen.open(tmp_path, defaults=release) as node:
        for name, slip in SLIPS.items():
            node.kv.put("key", "kept")
            if release == "0.5":
                with pytest.raises((aspen.InvalidArgument, TypeError), match=r"no bounds|fence is None"):
                    slip(node.kv)
            else:
                slip(node.kv)
            entry = node.kv.get("key")
            assert (entry is not None and entry.value == b"kept") == (release == "0.5"), name
        node.kv.put("key", "kept")
        assert node.kv.delete_range(start=b"\0") == 1


def test_older_defaults_warn_of_a_fence_that_is_none(embedded, warned):
    embedded.kv.put("key", "value")
    assert warned() == []
    embedded.kv.put("key", "value", fence=None)
    assert ["fence is None" in warning for warning in warned()] == [True]


@pytest.mark.parametrize(("release", "error"), [("0.4", aspen.InvalidArgument), ("0.5", aspen.DeadlineExceeded)])
def test_a_write_whose_timeout_has_passed_does_not_begin(tmp_path, release, error):
    with aspen.open(tmp_path, defaults=release) as node:
        for timeout in (0, -1):
            with pytest.raises(error):
                node.kv.put("key", "value", timeout=timeout)
        assert node.kv.get("key") is None


def test_a_cycle_through_unread_items_is_collected(embedded):
    class Owner:
        pass

    owner = Owner()
    owner.subscription = embedded.subscribe("news")
    owner.subscription._source.items.append(owner)
    gone = weakref.ref(owner)
    del owner
    gc.collect()
    assert gone() is None
