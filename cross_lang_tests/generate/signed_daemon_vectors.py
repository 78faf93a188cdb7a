"""signed_daemon.json: "Signed daemons" in docs/reference/wire.md.

The daemon is a fork. Its first host makes the outputs of the events 1 to 3, and its second host those of 4 and 5.
"""

from collections.abc import Sequence

import ed25519
from aspen_wire import domain_hash
from daemon_vectors import request
from forms import base32
from membership_vectors import BOTH, CLIENT, NETWORK, NODE, NOW, encode_chain, grant, key, seed
from messages import Fixed, Row, Some, encode, invalid, valid

SUBJECT: Row = {"store": "", "name": "books", "life": 12, "nonce": 2**64 - 1}
PARENT: Row = {"store": "", "name": "template", "life": 3, "nonce": 9}
PARENTAGE: Row = {"message": 2, "parent": PARENT, "position": 7}
TARGET: Row = {"is_channel": True, "name": "ledger"}
ATTESTATION = "aspen/daemon-attestation/1"


def digest(domain: str, statement: Row) -> bytes:
    return bytes(domain_hash(domain, encode(statement | {"signature": b""})))


def signed(domain: str, statement: Row, signer: str) -> Row:
    return statement | {"signature": ed25519.sign(seed(signer), digest(domain, statement))}


def inline(message: Row) -> Row:
    return {name: value for name, value in message.items() if name != "message"}


def identity(subject: Row) -> str:
    return bytes(domain_hash("aspen/daemon-identity/1", encode({"message": 1} | subject))).hex()


def assignment(epoch: int, host: str, inherited: int) -> Row:
    positions: Row = {"first": inherited + 1, "inherited": Some(inherited)}
    return {"message": 1, "epoch": epoch, "host": Fixed(key(host)), **positions}


def attested(claim: Row, subject: Row = SUBJECT, roles: int = BOTH, not_after: int = NOW + 1) -> Row:
    member = Fixed(encode_chain([grant("root", NODE, "member", roles, not_after=not_after)]))
    statement: Row = {"message": 13, "network": Fixed(NETWORK), "subject": subject, "claim": claim, "time": NOW}
    return signed(ATTESTATION, statement | {"member": member}, "member")


def data_of(cause: Row) -> bytes:
    return f"entry {cause['position']}".encode()


def output_hash(cause: Row) -> bytes:
    return bytes(domain_hash("aspen daemon output", encode(cause | {"hash": b""}), data_of(cause)))


def chain(length: int) -> list[Row]:
    causes: list[Row] = []
    for position in range(1, length + 1):
        cause: Row = {"message": 1, "daemon": "books", "life": 12, "position": position, "index": 0, "to": TARGET}
        cause |= {"previous": causes[-1]["hash"] if causes else b"", "parent": b""}
        causes.append(cause | {"hash": output_hash(cause)})
    return causes


def tree(leaves: list[bytes]) -> tuple[bytes, list[list[bytes]]]:
    """The root, and each leaf's path."""
    if len(leaves) == 1:
        return leaves[0], [[]]
    half = (len(leaves) + 1) // 2
    (left, left_paths), (right, right_paths) = tree(leaves[:half]), tree(leaves[half:])
    paths = [[*path, right] for path in left_paths] + [[*path, left] for path in right_paths]
    return domain_hash("aspen/daemon-tree/1", *sorted((left, right))), paths


def sealed(causes: list[Row], attestation: Row, signer: str) -> list[Row]:
    root, paths = tree([output_hash(cause) for cause in causes])
    own = digest(ATTESTATION, attestation)
    signature = ed25519.sign(seed(signer), domain_hash("aspen/daemon-seal/1", own, root))
    return [
        cause | {"seal": {"assignment": own, "path": path, "signature": signature}}
        for cause, path in zip(causes, paths, strict=True)
    ]


def summary(last: Row, attestation: Row, signer: str) -> Row:
    head = {"to": TARGET, "sequence": last["position"], "hash": last["hash"]}
    statement: Row = {"message": 14, "assignment": digest(ATTESTATION, attestation), "heads": [head]}
    return signed("aspen/daemon-summary/1", statement, signer)


def certificate(*attestations: Row, end: Row | None = None) -> Row:
    return {"message": 15, "attestations": list(map(inline, attestations)), "summary": end and Some(inline(end))}


CAUSES = chain(5)
FORK, FIRST, SECOND = attested(PARENTAGE), attested(assignment(1, "first", 0)), attested(assignment(2, "second", 3))
OUTPUTS = sealed(CAUSES[:3], FIRST, "first") + sealed(CAUSES[3:], SECOND, "second")
END = summary(CAUSES[-1], SECOND, "second")
WHOLE = certificate(FORK, FIRST, SECOND, end=END)


def history(name: str, error: str, outputs: Sequence[Row], *certificates: Row, partial: bool = False) -> Row:
    """`error` is a regular expression for the message; empty if the history verifies."""
    return {
        "name": name,
        "network": base32(NETWORK),
        "certificates": [encode(one).hex() for one in certificates or [WHOLE]],
        "causes": [encode(cause).hex() for cause in outputs],
        "data": [data_of(cause).decode() for cause in outputs],
        "partial": partial,
        "error": error,
    }


def histories() -> list[Row]:
    a, b, c, d, e = OUTPUTS
    early_end = summary(CAUSES[2], FIRST, "first")
    short_end = summary(CAUSES[1], SECOND, "second")
    claim = assignment(1, "first", 0)
    other = attested(claim, PARENT)
    return [
        history("whole", "", OUTPUTS),
        history("two certificates", "", OUTPUTS, certificate(FIRST, end=early_end), WHOLE),
        history("a part", "", [c, d], partial=True),
        history("changed data", "output 1 .* changed", [a, b]) | {"data": ["entry 1", "entry 9"]},
        history("changed cause", "output 1 .* changed", [a, b | {"parent": bytes(32)}]),
        history("first dropped", "missing before output 0", [b]),
        history("one dropped", "missing before output 1", [b, d], partial=True),
        history("last dropped", "missing after output 3", [a, b, c, d]),
        history("all dropped", "ledger.* missing", []),
        history("reordered", "output 1 .* out of order", [a, c, b]),
        history("repeated", "output 1 .* repeats output 0", [e, e]),
        history("unsigned", "output 1 .* not signed", [a, CAUSES[1]]),
        history("another key", "output 0 .* forged", sealed(CAUSES[:1], FIRST, "second")),
        history("a former host", "output 0 .* only up to event 3", sealed(CAUSES[3:4], FIRST, "first")),
        history("a later host", "output 0 .* only later", sealed(CAUSES[2:3], SECOND, "second")),
        history("another daemon's host", "another daemon", sealed(CAUSES[:1], other, "first"), certificate(other)),
        history("an old certificate", "output 1 .* no certificate", [c, d], certificate(FIRST)),
        history("another network", "output 0 .* another network", [a]) | {"network": base32(key("other"))},
        history("attested by a client", "forged.* epoch 1", [], certificate(attested(claim, roles=CLIENT))),
        history("attested too late", "forged.* epoch 1", [], certificate(attested(claim, not_after=NOW))),
        history("another parent", "forged.* parent", [], certificate(FORK | {"claim": PARENTAGE | {"position": 8}})),
        history("a changed end", "forged.* last outputs", [], certificate(SECOND, end=END | {"heads": []})),
        history("added by a former host", "output 2 .* forged", [a, b, c], certificate(FIRST, SECOND, end=short_end)),
        history("a former host's end", "may be missing", [a, b, c], certificate(FIRST, SECOND, end=early_end)),
    ]


def signed_daemon() -> Row:
    deep = CAUSES[0] | {"seal": {"assignment": b"", "path": [bytes(32)] * 6, "signature": b""}}
    return {
        "valid": [
            valid("frame", "attest", request({"message": 8, "life": 12, "claim": assignment(2, "second", 3)})),
            valid("frame", "summarize", request({"message": 9, "epoch": 2})),
            valid("signed", "parentage", FORK),
            valid("signed", "summary", END),
            valid("signed", "certificate", certificate(SECOND, end=END)),
            valid("cause", "unsigned", CAUSES[1]),
            valid("cause", "sealed", OUTPUTS[1]),
        ],
        "invalid": [
            invalid("signed", "claim 3", FORK | {"claim": {"message": 3}}, "unknown kind"),
            invalid("cause", "a path of 6", deep, "too long"),
        ],
        "identity": identity(SUBJECT),
        "forked_from": identity(PARENT),
        "last_host": base32(key("second")),
        "histories": histories(),
    }
