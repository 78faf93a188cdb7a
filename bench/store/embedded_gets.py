"""Measures one get at a time from an embedded node, in blocking Python, asyncio, Node and Go. Needs `make build`.

The caller and the engine thread poll, so the result needs two idle cores.
Exits with 1 unless each of the last three reaches half the rate of blocking Python.
"""

import sys

from comparisons.binding_rows import get_row
from measuring.harness import argument_parser, run

if __name__ == "__main__":
    sys.exit(run(argument_parser(__doc__).parse_args(), [get_row()]))
