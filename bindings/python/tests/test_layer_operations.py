"""What layers build on: pins in batches, the caller's permissions, signatures and the registry by prefix."""

import aspen
import pytest
from in_store import marked
from support import WAIT, rows


@pytest.fixture(scope="module")
def member(tmp_path_factory):
    with aspen.found(tmp_path_factory.mktemp("member") / "data", listen="127.0.0.1:0") as founder:
        yield founder


def holder(member, *allow):
    return aspen.connect(member.ticket(allow=list(allow)))


def test_pins_change_with_the_rest_of_a_batch_or_not_at_all(node):
    digest = node.blobs.put(b"pack", pin=marked("upload"))
    assert not node.kv.batch().check("row", aspen.PRESENT).pin(digest, "row").apply().succeeded
    with pytest.raises(aspen.NotFound, match="no blob 0000"):
        node.kv.batch().put("row", digest).pin(digest, "row").pin("0" * 64).apply()
    assert (node.kv.get("row"), node.blobs.stat(digest).pins) == (None, [marked("upload")])
    node.kv.batch().put("row", digest).pin(digest.upper(), "row").unpin(digest, "upload").apply()
    assert (node.blobs.gc().blobs, node.blobs.stat(digest).pins) == (0, [marked("row")])
    node.kv.transact(lambda txn: (txn.delete("row"), txn.pin(digest, "brief", ttl=1e-9), txn.unpin(digest, "row")))
    assert [node.blobs.gc(grace=3600).blobs, node.blobs.gc().blobs] == [0, 1]


def test_bad_pins_are_refused(embedded):
    digest, batch = embedded.blobs.put(b""), embedded.kv.batch()
    for wrong in (("abc", "a"), (digest, "a b")):
        with pytest.raises(aspen.InvalidArgument):
            embedded.kv.batch().pin(*wrong).apply()
    for number in range(257):
        batch.pin(digest, str(number))
    with pytest.raises(aspen.LimitExceeded, match="256 pins"):
        batch.apply()


def test_a_batch_does_not_revive_a_blob_without_a_pin(embedded):
    digest = embedded.blobs.put(b"released")
    embedded.blobs.unpin(digest)
    with pytest.raises(aspen.NotFound, match="put it again"):
        embedded.kv.batch().put("row", digest).pin(digest).apply()
    assert (embedded.kv.get("row"), embedded.blobs.gc().blobs) == (None, 1)
    assert embedded.kv.batch().delete("row").unpin(digest).apply().succeeded


def test_a_blob_without_a_pin_can_be_pinned_right_after_a_restore(tmp_path):
    with aspen.open(tmp_path / "old") as old:
        digest = old.blobs.put(b"released")
        old.blobs.unpin(digest)
        assert old.blobs.pin(digest, "again").pins == ["again"]
        old.blobs.unpin(digest, "again")
        old.backup(tmp_path / "backup")
    with aspen.open(tmp_path / "new", restore_from=tmp_path / "backup") as new:
        assert new.blobs.pin(digest, "restored").pins == ["restored"]
        assert new.blobs.get(digest) == b"released"


def test_a_batch_needs_the_rights_of_a_pin(member):
    secret, shared = member.blobs.put(b"secret", pin="other/1"), member.blobs.put(b"shared", pin="public/1")
    with holder(member, "blob-write:app/", "blob-read:public/") as app, holder(member, "blob-write:app/") as writer:
        for client, digest, name in ((app, secret, "app/1"), (app, shared, "other/2"), (writer, shared, "app/1")):
            with pytest.raises(aspen.PermissionDenied):
                client.kv.batch().pin(digest, name).apply()
        with pytest.raises(aspen.PermissionDenied):
            app.kv.batch().check("row", aspen.ABSENT).pin(shared).apply()
        with pytest.raises(aspen.PermissionDenied):
            app.kv.batch().unpin(secret, "other/1").apply()
        app.kv.batch().pin(shared).apply()
        writer.kv.batch().pin(writer.blobs.put(b"own", pin="app/own", ttl=60), "app/own").apply()
    pins = [member.blobs.stat(digest).pins for digest in (secret, shared)]
    assert pins == [["other/1"], [marked("app/default"), "public/1"]]


def test_a_handler_sees_the_ticket_of_its_caller(member):
    calls = []

    def unary(permission):
        calls.append(aspen.current_call())
        return [prefix.decode() for prefix in calls[-1].prefixes(permission)]

    def stream(names):
        for name in names:
            yield aspen.current_call().allows("kv-read", name)

    methods = {"unary": unary, "stream": stream}
    with member.serve("s", methods), holder(member, "call", "kv-read:a/", "kv-read:b/") as app:
        assert [app.call("s.unary", one) for one in ("kv-read", "call", "admin")] == [["a/", "b/"], [""], []]
        assert member.call("s.unary", "admin") == [""]
        assert list(app.call_stream("s.stream", ["b/1", "b", ""])) == [True, False, False]
        for wrong, text in (("read", "unknown permission"), ("kv-read:a/", "without a prefix")):
            with pytest.raises(aspen.RemoteError, match=text):
                app.call("s.unary", wrong)
        with pytest.raises(aspen.Cancelled):
            calls[0].allows("kv-read", "a/")


def test_an_exact_permission_allows_its_name_and_no_other(member):
    def may(question):
        return aspen.current_call().allows(*question)

    with member.serve("gate", {"may": may}), holder(member, "call", "publish:=news") as app:
        asked = [("publish", "news"), ("publish", "news2"), ("publish", "new")]
        assert [app.call("gate.may", one) for one in asked] == [True, False, False]


def test_signatures(node):
    assert aspen.verify_signature(node.id, "app/1", b"", node.sign("app/1", b""))
    with pytest.raises(aspen.InvalidArgument, match="purpose"):
        node.sign("", b"")
    with pytest.raises(aspen.LimitExceeded, match="digest"):
        node.sign("app/1", bytes(2**22 + 1))
    for name in ("valid", "invalid"):
        for row in rows("signature", name):
            valid = aspen.verify_signature(row["node"], row["purpose"], row["data"], bytes.fromhex(row["signature"]))
            assert valid == (name == "valid"), row


def test_the_registry_by_prefix(member):
    registry = member.registry
    member.map("dns/").put("a name of", "another kind")
    for service, healthy in (("dns/b", True), ("dns/a", True), ("dns/ab", False), ("dnsx", True)):
        registry.register(service, "h:1", healthy=healthy)
    assert [one.service for one in registry.lookup_prefix()] == ["dns/a", "dns/b", "dnsx"]
    with holder(member, "coordinate:dns/") as app, app.registry.watch_prefix("dns/") as watch:
        assert [watch.next(WAIT) for _ in range(3)] == app.registry.lookup_prefix("dns/", include_unhealthy=True)
        registry.deregister("dnsx", "h:1")
        registry.register("dns/new", "h:2")
        registry.deregister("dns/a", "h:1")
        changes = [aspen.Endpoint("h:2", {}, True, False, "dns/new"), aspen.Endpoint("h:1", {}, False, True, "dns/a")]
        assert [watch.next(WAIT), watch.next(WAIT)] == changes
        for ask in (app.registry.lookup_prefix, app.registry.watch_prefix):
            for prefix in ("", "dns"):
                with pytest.raises(aspen.PermissionDenied):
                    ask(prefix)
