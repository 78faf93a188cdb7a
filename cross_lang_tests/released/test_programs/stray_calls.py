"""An actor tells another of its kind, whose id belongs to another partition."""

# 0.3: in the sender's store
# 0.4: in its own partition
# warns: ASPEN_DEFAULTS=0.3

import os

import aspen


@aspen.actor("cart")
class Cart:
    def share(self, other: str) -> None:
        aspen.current_actor().tell("cart", other, "take")

    def take(self) -> None:
        self.taken = True
        aspen.current_actor().publish("taken", "")


with aspen.connect(os.environ["ASPEN_TICKET"]) as node, node.subscribe("taken") as taken:
    carts = node.partitions("carts", 2, create=True)
    other = next(name for name in "bcdefghijk" if carts.of(name).name != carts.of("a").name)
    with carts.register_actors(Cart):
        carts.actor(Cart, "a").share(other)
        taken.next(timeout=60)
        try:
            carts.of(other).actors.info(Cart, other)
            print("in its own partition")
        except aspen.NotFound:
            print("in the sender's store")
