"""A program that has chosen no destination for the log lets a subscription overflow."""
# 0.3: silent
# 0.4: wrote a line

import subprocess
import sys

PROGRAM = """
import aspen, time
with aspen.open("data") as node, node.subscribe("ticks", queue_messages=1) as ticks:
    for _ in range(100):
        node.publish("ticks", "tick")
    node.flush()
    ticks.next()
"""

result = subprocess.run([sys.executable, "-c", PROGRAM], stderr=subprocess.PIPE, check=True)
print("wrote a line" if result.stderr else "silent")
