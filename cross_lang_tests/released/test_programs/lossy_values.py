"""A call leaves a tuple, which would load as a list."""

# 0.3: refused
# 0.4: refused
# none: stored
# warns: ASPEN_DEFAULTS=0.3

import aspen


@aspen.actor("cart")
class Cart:
    def add(self) -> None:
        self.line = ("tea", 1)


with aspen.open("data") as node, node.actors.register(Cart):
    try:
        node.actors.get(Cart, "ada").add()
        print("stored")
    except aspen.RemoteError:
        print("refused")
