import aspen
import pytest


def test_a_vault_keeps_secrets_encrypts_signs_and_issues(node):
    vault = node.secrets("v")
    made = vault.call("init")
    vault.call("serve", key=made["key"])
    assert (vault.put("a", b"\0\xff", cas=0), vault.put("a", "é")) == (1, 2)
    assert (vault.get("a"), vault.get("a", version=1)) == ("é".encode(), b"\0\xff")
    with pytest.raises(aspen.Fenced):
        vault.put("a", "", cas=0)
    with pytest.raises(aspen.WrongPeer):
        node.secrets("v", fingerprint="00").get("a")
    assert vault.decrypt("k", vault.encrypt("k", b"tea", context="c"), context="c") == b"tea"
    assert [vault.verify("s", data, vault.sign("s", "tea")) for data in ("tea", "sea")] == [True, False]

    root = vault.call("ca_create", name="root", common_name="Root")
    vault.call("role_put", name="web", ca="root", domains=["a.test", "b.test"])
    issued = vault.issue("web", "a.test", alt_names=["b.test"], ttl=60)
    assert issued.chain == root["certificate"]
    assert "PRIVATE KEY" in issued.private_key
    assert "PRIVATE KEY" not in repr(issued)
