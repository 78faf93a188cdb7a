"""Uses the store, a channel, a call and a daemon."""

import aspen


class Shouter(aspen.Daemon):
    def process(self, event):
        return event.data.upper()

    def snapshot(self):
        return b""

    def restore(self, state):
        pass


with aspen.open("data") as node:
    node.kv.put("key", "store")
    print(node.kv.get("key").value.decode())
    with node.subscribe("news") as subscription:
        node.publish("news", "channel")
        print(subscription.next(timeout=30).data.decode())
    node.serve("text", {"lower": lambda text: text.lower()})
    print(node.call("text.lower", "CALL"))
    node.daemons.register("shouter", Shouter)
    print(node.daemons.spawn("shouter", "one").call("daemon").decode())
