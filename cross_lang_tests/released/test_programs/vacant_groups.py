# A message is published while a reliable queue group has no subscriber.
# 0.3: later
# 0.4: meanwhile
# warns: from when it had no subscriber
import aspen

with aspen.open("data") as node:
    with node.subscribe("orders", group="workers", delivery="reliable") as first:
        node.publish("orders", "before")
        next(first)
        first.ack()
        node.flush(handled=True)
    node.subscribe("other").close()  # so the publisher has seen the first one leave
    node.publish("orders", "meanwhile")
    node.flush()
    with node.subscribe("orders", group="workers", delivery="reliable") as second:
        node.publish("orders", "later")
        print(next(second).data.decode())
