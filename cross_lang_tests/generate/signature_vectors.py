"""signature.json: "Signatures of programs" in docs/reference/wire.md."""

import ed25519
from aspen_wire import domain_hash
from forms import base32
from membership_vectors import key, seed
from messages import Row


def signatures() -> Row:
    signed = domain_hash("aspen/statement/1", b"app/1", b"abc")
    signature = ed25519.sign(seed("node"), signed).hex()
    good = {"node": base32(key("node")), "purpose": "app/1", "data": "abc", "signature": signature}
    return {
        "valid": [good | {"seed": seed("node").hex(), "signed": signed.hex()}],
        "invalid": [
            good | {"node": base32(key("root"))},
            good | {"node": "no id"},
            good | {"purpose": "app/1a", "data": "bc"},
            good | {"data": ""},
            good | {"signature": signature + "00"},
            good | {"signature": ed25519.sign(seed("node"), b"abc").hex()},
        ],
    }
