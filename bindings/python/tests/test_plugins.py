import aspen
import pytest


def test_a_plugin_is_loaded_called_and_stopped(node):
    with pytest.raises(aspen.Unsupported, match=r"aspen-absent\.so"):
        node.plugins.load("absent")
    assert node.plugins.load("probe", {"fail_in": "stop"}, version="1").version == "1.2.3"
    assert node.plugins.call("probe.echo", {"a": 1}) == {"a": 1}
    with pytest.raises(aspen.DeadlineExceeded):
        node.plugins.call("probe.block", timeout=0.01)

    parts = []
    with pytest.raises(aspen.NotFound, match="plug-in probe, method count"):
        parts.extend(node.plugins.call_stream("probe.count", "then fail"))
    assert parts == [0, 1, 2]

    with pytest.raises(aspen.RemoteError, match="its stop failed"):
        node.plugins.unload("probe")
    assert node.kv.get("probe").value == b"stop"
    assert node.plugins.call("probe.echo", b"raw", load=True) == b"raw"
