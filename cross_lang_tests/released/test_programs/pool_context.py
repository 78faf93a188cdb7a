"""A handler makes a process pool, whose worker reads a header of the call."""
# 0.3: acme
# 0.4: no call
# warns: process pool

import multiprocessing

import aspen


def tenant() -> str:
    try:
        return aspen.current_call().headers["tenant"]
    except RuntimeError:
        return "no call"


def report(_: object) -> str:
    with multiprocessing.get_context("fork").Pool(1) as pool:
        return pool.apply(tenant)


with aspen.open("data") as node:
    node.serve("reports", {"make": report})
    print(node.call("reports.make", headers={"tenant": "acme"}))
