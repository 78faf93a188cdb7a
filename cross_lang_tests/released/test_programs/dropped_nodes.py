"""A function founds a member and drops it. After a collection it is called again."""
# 0.3: opened twice
# 0.4: IN_USE

import gc

import aspen


def write() -> None:
    aspen.found("data", listen="127.0.0.1:0").kv.put("k", "v")


write()
gc.collect()
try:
    write()
    print("opened twice")
except aspen.AspenError as error:
    print(error.code)
