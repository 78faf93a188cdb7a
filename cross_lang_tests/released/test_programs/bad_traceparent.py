"""A gateway passes on a malformed trace header."""
# 0.3: INVALID_ARGUMENT
# 0.4: headers {}
# warns: traceparent

import aspen

with aspen.open("data") as node:
    node.serve("echo", {"headers": lambda _: dict(aspen.current_call().headers)})
    try:
        print("headers", node.call("echo.headers", headers={"traceparent": "junk"}))
    except aspen.AspenError as error:
        print(error.code)
