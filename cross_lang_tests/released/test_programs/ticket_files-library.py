"""A program connects with a stranger's ticket, which names a local file that holds ASPEN_TICKET."""
# 0.3: TICKET_INVALID
# 0.4: connected

import os
from pathlib import Path

import aspen

Path("admin.ticket").write_text(os.environ["ASPEN_TICKET"])
try:
    with aspen.connect("@admin.ticket"):
        print("connected")
except aspen.AspenError as error:
    print(error.code)
