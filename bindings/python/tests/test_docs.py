import aspen
import pytest
from automerge.core import ROOT, Document, ScalarType, extract


def put(local, key, text):
    with local.transaction() as edit:
        edit.put(ROOT, key, ScalarType.Str, text)


def test_a_document_is_set_saved_merged_and_listed(node):
    document = node.docs.open("team/notes")
    with pytest.raises(aspen.NotFound):
        document.json()
    first = document.set("/tasks", [{"title": "é", "done": False}, 2**63, -1.5, None])
    assert document.unset("/tasks/3").changes == 2
    assert document.json() == {"tasks": [{"title": "é", "done": False}, 2**63, -1.5]}

    local = Document.load(document.save())
    put(local, "by", "Ada")
    assert document.apply(local.save()).heads == [head.hex() for head in local.get_heads()]
    assert document.changes(local.get_heads()).data == b""
    copy = node.docs.open("team/copy")
    assert copy.apply(document.changes(first.heads).data).waiting == 2
    assert copy.compact(drop_waiting=True).waiting == 0
    with pytest.raises(aspen.BadRequest, match="cut short"):
        copy.apply(local.save()[:-1])
    assert node.docs.list("team/") == [copy.info(), document.info()]


def test_a_watch_follows_one_document_and_a_handle_refuses_its_successor(node):
    document = node.docs.open("notes")
    with document.watch(json=True) as watch:
        document.set("/n", 1)
        assert watch.next().value == {"n": 1}
        assert document.set("/n", 2).heads == watch.next().heads
        assert document.delete()
        with pytest.raises(aspen.NotFound):
            watch.next()
    node.docs.open("notes").set("/n", 3)
    with pytest.raises(aspen.Fenced):
        document.set("/n", 4)


def test_edits_made_offline_converge(node):
    document, ada, bob = node.docs.open("notes"), Document(), Document()
    document.sync(ada)
    assert node.docs.list() == []
    put(ada, "title", "Tea")
    document.sync(ada)
    document.sync(bob)
    for number in range(50):
        put(ada, "ada", str(number))
        put(bob, "bob", str(number))
    for local in (ada, bob, ada):
        document.sync(local)
    assert extract(ada) == extract(bob) == document.json() == {"title": "Tea", "ada": "49", "bob": "49"}
