"""Other libraries in the same process."""

import datetime

import aspen


def tour():
    """Uses the store, a layer, an App and a workflow. It needs no `assert`, which -OO removes."""
    app = aspen.App()
    app.workflow("flow")(lambda value, flow: flow.step("double", lambda: 2 * value))
    with aspen.open("data") as node, app.start(node):
        node.kv.put("key", "value")
        found = node.jobs.submit("flow", 2).result(30), list(node.sql("select count(*) from kv"))
    if found != (4, [(1,)]):
        raise AssertionError(found)


def beside_others():
    import duckdb
    import grpc
    import pyarrow
    import rocksdict

    rocks = rocksdict.Rdict("rocks")
    rocks["key"] = 1
    with grpc.insecure_channel("unix:absent"):
        tour()
    assert rocks["key"] == duckdb.sql("select 1").fetchall()[0][0] == pyarrow.array([1]).sum().as_py()


def check_freezegun():
    import freezegun

    def round_trip():
        for value in datetime.datetime.now(datetime.UTC), datetime.date.today():
            assert aspen.decode(aspen.encode(value), type(value)) == value

    for _ in range(2):
        with freezegun.freeze_time("2020-01-02"):
            round_trip()
            with aspen.connect() as node, node.jobs.worker("echo", lambda value: value):
                assert node.jobs.submit("echo", 1).result(20) == 1
        round_trip()


def check_mock():
    from unittest import mock

    app = aspen.App()
    with mock.patch.object(app.store.jobs, "submit", autospec=True) as submit, mock.patch.object(app.node.kv, "put"):
        app.store.jobs.submit("kind", 1)
        app.node.kv.put("key", "value")
    submit.assert_called_once_with("kind", 1)
    assert not list(app.node.jobs.list()) and app.node.kv.get("key") is None
    for fake in mock.create_autospec(aspen.Node, instance=True), mock.create_autospec(app.node):
        fake.kv.put("key", "value")
        fake.kv.put.assert_called_once()
