"""docs/reference/wire.md section 11: the timeouts and withdrawals of requests."""

from aspen_protocol import FORMS, FRAME, Row, fields, message, require
from aspen_wire import Decoder


def timed_request(d: Decoder) -> Row:
    """A get or a withdrawal, in version 5 of the subprotocol."""

    def get(d: Decoder) -> Row:
        row = fields(d, id="u64", freshness="u64", age_max="u64", body=FRAME)
        timed = d.position < d.end
        timeout = d.limited(2**32 - 1) if timed else 0
        require(timeout > 0 or not timed)
        return {"id": row["id"], "body": row["body"], "timeout": timeout}

    row = message(d, {2: get, 17: lambda d: fields(d, withdraws="u64")})
    del row["kind"]
    return row


FORMS["timed_request"] = timed_request
