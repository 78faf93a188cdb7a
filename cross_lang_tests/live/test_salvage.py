"""A salvage of the rows that list the named stores and logs. test_damage.py has the other kinds of damage."""

import json

import aspen
from damage_rows import spoil
from damage_support import WAIT, Site


def test_a_store_and_a_log_outlast_their_names(tmp_path):
    with Site(tmp_path) as site:
        (member,) = site.found(1, "a-store-whose-name-is-lost")
        with aspen.connect(site.ticket, timeout=WAIT) as node:
            node.store("a-store-whose-name-is-lost").kv.put("key", "kept", timeout=WAIT)
            node.event_log("a-log-whose-name-is-lost").append(b"kept", timeout=WAIT)
            for number in range(12):  # the journal then lacks the first entries
                node.kv.put(f"ballast/{number}", bytes(1 << 20), timeout=WAIT)
        member.stop()
        for table in member.directory.glob("state/*.sst"):
            if b"whose-name-is-lost" in table.read_bytes():
                spoil(table, "missing", 0)

        status, output = site.run("salvage", member.directory, "-o", "json")
        assert status == 0, output
        omitted = json.loads(output.splitlines()[-1])["omitted"]
        names = dict(one["name"].replace('"', "").split() for one in omitted if one["kind"] == "name")
        with aspen.connect(member.start().ticket, timeout=WAIT) as node:
            assert node.store(names["store"]).kv.get("key", timeout=WAIT).value == b"kept"
            assert [record.data for record in node.event_log(names["log"]).read(timeout=WAIT)] == [b"kept"]
        site.wait_until_healthy()
