"""An actor sends an event to a daemon that does not exist."""

# 0.3: 0 dead letters
# 0.4: 1 dead letters
# warns: ASPEN_DEFAULTS=0.3

import time

import aspen


@aspen.actor("cart")
class Cart:
    def order(self) -> None:
        aspen.current_actor().send("nobody", "tea")


with aspen.open("data") as node, node.actors.register(Cart):
    node.actors.get(Cart, "ada").order()
    while node.actors.info(Cart, "ada").outputs_pending:
        time.sleep(0.02)
    print(len(list(node.actors.dead_letters("cart"))), "dead letters")
