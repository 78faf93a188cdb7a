"""An exit handler that is older than the import of aspen expects the data directory to be at rest, as for a copy."""
# 0.3: closed True
# 0.4: closed False

import atexit

atexit.register(lambda: print("closed", node.closed))

import aspen  # noqa: E402

node: aspen.Node = aspen.open("data")
