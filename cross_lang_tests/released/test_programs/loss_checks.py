"""A call leaves two references to one list."""

# 0.3: stored
# 0.4: refused
# none: stored

import aspen


@aspen.actor("cart")
class Cart:
    def add(self) -> None:
        self.lines = self.latest = ["tea"]


with aspen.open("data") as node, node.actors.register(Cart):
    try:
        node.actors.get(Cart, "ada").add()
        print("stored")
    except aspen.RemoteError:
        print("refused")
