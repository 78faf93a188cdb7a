"""The reasons of errors."""

import pickle

import aspen
import pytest
from support import rows, wait_until

CAUSES = {
    "quota": lambda node: (node.kv.set_quota("q/", bytes_max=1), node.kv.put("q/key", "value")),
    "no_provider": lambda node: node.call("nobody.home", b"", timeout=0.5),
    "no_worker": lambda node: node.jobs.submit("unwanted", 1).result(1),
    None: lambda node: node.kv.put("", "value"),
}


def test_reasons_follow_the_fixtures():
    for row in rows("reasons", "errors"):
        assert aspen.errors.make(row["number"], row["message"], "no", False).reason == row["reason"], row


@pytest.mark.parametrize("reason", CAUSES)
def test_real_failures_have_their_reasons(embedded, reason):
    with pytest.raises(aspen.AspenError) as failed:
        CAUSES[reason](embedded)
    assert failed.value.reason == pickle.loads(pickle.dumps(failed.value)).reason == reason


def test_a_handlers_words_are_no_reason(embedded):
    def handler(payload):
        raise RuntimeError('{"error": "no quorum"}')

    with embedded.jobs.worker("bad", handler):
        job = embedded.jobs.submit("bad", 1, backoff=60)
        wait_until(lambda: job.info().state == "delayed")
        with pytest.raises(aspen.DeadlineExceeded, match="no quorum") as failed:
            job.result(1)
    assert failed.value.reason is None


def test_a_programs_subclass_may_have_its_own_reason():
    class Declined(aspen.AspenError):
        def __init__(self, reason):
            self.reason = reason
            super().__init__("declined")

    assert Declined("expired card").reason == "expired card"
