"""Blobs on an embedded node, blocking and with asyncio."""

import asyncio
import io
import random
import zipfile

import aspen
import pytest
from aspen import aio
from aspen._blobs import _blob_calls

ABC = "6437b3ac38465133ffb63b75273a8db548c558465d79db03fd359c6cd5bd9d85"  # printf abc | b3sum
DATA = random.Random(1).randbytes(2**21 + 5)


def test_every_source_gives_the_same_digest_and_ranges_are_exact(node, monkeypatch):
    monkeypatch.setattr(_blob_calls, "PART_BYTES", 2**20)
    assert {node.blobs.put(source) for source in ("abc", io.BytesIO(b"abc"), [b"a", b"", b"bc"])} == {ABC}
    digest = node.blobs.put(DATA)
    assert node.blobs.get(digest.upper()) == DATA
    ranges = (2**20 - 1, 2), (5, 0), (2**40, 1)
    assert [node.blobs.get(digest, *at) for at in ranges] == [DATA[2**20 - 1 :][:2], b"", b""]
    with node.blobs.open(digest) as reader:
        assert (reader.size, reader.read(3), reader.seek(-7, io.SEEK_END)) == (len(DATA), DATA[:3], len(DATA) - 7)
        assert (reader.read(), reader.read()) == (DATA[-7:], b"")
    with pytest.raises(aspen.InvalidArgument, match="64 hex digits"):
        node.blobs.get("abc")
    with pytest.raises(TypeError, match="'rb'"):
        node.blobs.put(io.StringIO("abc"))


def test_a_blob_lives_while_it_is_pinned_and_a_failed_writer_stores_nothing(node):
    with node.subscribe("new") as subscription:
        node.blobs.put(b"abc", pin="a", channel="new")
        assert subscription.next(timeout=30).data == ABC.encode()
    with pytest.raises(KeyError), node.blobs.create() as writer:
        writer.write(b"lost")
        raise KeyError
    assert list(node.blobs.list()) == [aspen.BlobInfo(ABC, 3, 3, [node.id], ["a"], None)]
    assert node.blobs.pin(ABC, ttl=100).pins == ["a", "default"]
    node.blobs.unpin(ABC, "a")
    assert (node.blobs.gc(), node.blobs.unpin(ABC).pins, node.blobs.gc()) == ((0, 0), [], (1, 3))
    with pytest.raises(aspen.NotFound):
        node.blobs.stat(ABC)
    node.blobs.configure(capacity_bytes=2)
    with pytest.raises(aspen.QuotaExceeded):
        node.blobs.put(b"abc")


def test_outside_storage(node, tmp_path):
    (tmp_path / "file").write_bytes(DATA)
    with node.blobs.serve_files("disk", tmp_path):
        digest = node.blobs.link("disk:file")
        assert (node.blobs.get(digest), node.blobs.stat(digest).location) == (DATA, "disk:file")


def test_readers_are_files(embedded):
    archive = io.BytesIO()
    with zipfile.ZipFile(archive, "w") as files:
        files.writestr("big", DATA)
    with embedded.blobs.create() as writer:
        writer.write(archive.getvalue())
    assert zipfile.ZipFile(embedded.blobs.open(writer.digest)).read("big") == DATA
    assert list(embedded.blobs.open(embedded.blobs.put(DATA))) == list(io.BytesIO(DATA))


def test_asynchronous_sources_and_concurrent_puts(tmp_path):
    async def main():
        async with await aio.open(tmp_path / "node") as node:
            digests = await asyncio.gather(*(node.blobs.put(str(number % 20)) for number in range(40)))
            assert len(set(digests)) == 20
            digest = await node.blobs.put(DATA)
            async with node.blobs.open(digest) as reader:
                assert await node.blobs.put(reader) == digest
            assert b"".join([part async for part in node.blobs.open(digest)]) == DATA

    asyncio.run(main())


def test_erasure_codes_reach_the_engine(node, tmp_path):
    with pytest.raises(aspen.InvalidArgument, match="needs 3 members"):
        node.blobs.put(b"abc", code="2+1")
    with pytest.raises(aspen.InvalidArgument, match="needs 6 members"):
        node.blobs.convert(node.blobs.put(b"abc"), code="4+2")
    assert node.blobs.convert(ABC, replicas=1) == aspen.BlobInfo(ABC, 3, 1, [node.id], ["default"], None, None, ())
    node.backup(tmp_path / "coded", code="2+1")
    assert len(list((tmp_path / "coded").glob("manifest.json.2+1.*"))) == 3
